package io.curvefs.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.metaserver.simulation.SimulatedRaft.Uncommitted;
import io.curvefs.proto.FileType;
import io.curvefs.runtime.simulation.SimulatedProcess;
import java.time.Duration;
import java.util.concurrent.Callable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A mount holds a lease and is partitioned from the cluster, so it receives no recall. */
@Tag("extended")
class SilentLeaseHolderTest {
  /** The protocol tolerates a clock that is up to 10 % slow. */
  private static final int SLOW_CLOCK_PPM = -50_000;

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void a_mutation_waits_until_the_lease_has_expired_and_no_longer(boolean leaderChanges) {
    ScriptedCluster.run(
        3,
        test -> {
          InodeId file = test.create(InodeId.ROOT, "file", FileType.REGULAR);
          SimulatedProcess host = test.simulation.newProcess("holder", SLOW_CLOCK_PPM);
          NamespaceClient holder = test.mount(host, true).namespace();
          Callable<Boolean> isLeased = () -> holder.leasedAttributes(file) != null;
          test.until(
              "the mount gets a lease",
              () ->
                  test.await(
                      test.start(
                          host,
                          () ->
                              holder.freshAttributes(file).id().equals(file) && isLeased.call())));
          test.isolate(host);
          if (leaderChanges) {
            test.raft.depose(test.observer.meta().groupOf(file), Uncommitted.LOST);
          }
          long start = test.simulation.nanos();

          ScriptedCluster.chmod(test.observer, file, 0600);

          assertThat(test.await(test.start(host, isLeased))).isFalse();
          assertThat(Duration.ofNanos(test.simulation.nanos() - start))
              .isLessThan(LeasePeriods.DEFAULT.metadata().plusSeconds(2));
        });
  }
}
