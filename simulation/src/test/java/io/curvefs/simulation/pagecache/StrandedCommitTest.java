package io.curvefs.simulation.pagecache;

import static io.curvefs.simulation.pagecache.ScriptedHosts.filled;
import static io.curvefs.simulation.pagecache.ScriptedHosts.writeAndSync;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;

import com.google.protobuf.MessageLite;
import io.curvefs.client.pagecache.PageCacheContract.Flags;
import io.curvefs.proto.MutateRequest;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.pagecache.ScriptedHosts.Host;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A host returns from a partition, and does not yet know the outcome of its last commit. */
@Tag("extended")
class StrandedCommitTest {
  private static final int PAGE = 4096;

  @ParameterizedTest
  @CsvSource({"false,true", "true,true", "false,false", "true,false"})
  void a_new_reader_gets_its_hosts_write_unless_another_host_has_replaced_it(
      boolean hasLeases, boolean isReplaced) {
    ScriptedHosts.run(
        hosts -> {
          Host host = hosts.add(SimulatedMount.options(hasLeases, Scenario.LIVENESS_BOUND));
          Descriptor stalled = hosts.fill(host, 2);
          stalled.pwrite(0, filled(2, PAGE));
          hosts.cluster.isolate(host.mount().process());
          assertThatIOException().isThrownBy(stalled::fsync);
          hosts.cluster.pause(Duration.ofMinutes(1));
          if (isReplaced) {
            replaceFirstPage(hosts);
          }
          CompletableFuture<Boolean> sent = new CompletableFuture<>();
          host.mount().traffic().holdRequests(StrandedCommitTest::isCommit, sent);
          hosts.cluster.heal();
          var unused = host.mount().process().completeOnTimeout(sent, true, Duration.ofSeconds(30));

          assertThat(host.open(hosts.file, Flags.O_RDONLY).pread(0, PAGE))
              .isEqualTo(filled(isReplaced ? 3 : 2, PAGE));
          assertThat(sent.isDone())
              .as("whether the reader has waited for the commit")
              .isEqualTo(isReplaced);
        });
  }

  @Test
  void a_new_reader_gets_an_error_if_the_outcome_stays_unknown() {
    ScriptedHosts.run(
        hosts -> {
          Host host = hosts.add(SimulatedMount.options(false, Scenario.LIVENESS_BOUND));
          Descriptor stalled = hosts.fill(host, 2);
          stalled.pwrite(0, filled(2, PAGE));
          hosts.cluster.isolate(host.mount().process());
          assertThatIOException().isThrownBy(stalled::fsync);
          hosts.cluster.pause(Duration.ofMinutes(1));
          replaceFirstPage(hosts);
          host.mount().traffic().loseRequests(StrandedCommitTest::isCommit);
          hosts.cluster.heal();

          assertThatIOException()
              .isThrownBy(() -> host.open(hosts.file, Flags.O_RDONLY).pread(0, PAGE))
              .withMessageContaining("outcome of a commit");
        });
  }

  private static boolean isCommit(MessageLite request) {
    return request instanceof MutateRequest mutate && mutate.hasCommit();
  }

  private static void replaceFirstPage(ScriptedHosts hosts) throws Exception {
    try (Descriptor successor = hosts.add().open(hosts.file, Flags.O_RDWR)) {
      writeAndSync(successor, 0, filled(3, PAGE));
    }
  }
}
