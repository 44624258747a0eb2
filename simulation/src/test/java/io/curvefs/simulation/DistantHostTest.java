package io.curvefs.simulation;

import static io.curvefs.simulation.ScriptedCluster.name;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.HeldFileLocks;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.posix.LockList;
import io.curvefs.proto.BalanceRequest;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.FileType;
import io.curvefs.runtime.simulation.SimulatedProcess;
import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A host behind a long link with jitter holds a session, leases and a lock. */
@Tag("extended")
class DistantHostTest {
  private static final FileLock LOCK =
      FileLock.newBuilder()
          .setOwner(1)
          .setType(FileLock.Type.EXCLUSIVE)
          .setFlock(true)
          .setLast(LockList.END)
          .build();

  private static final class Site {
    final ScriptedCluster test;
    final SimulatedProcess host;
    final NamespaceClient far;
    final MetaClient meta;
    final InodeId file;
    final InodeId locked;
    final HeldFileLocks claim;
    final SessionId session;

    Site(ScriptedCluster test, int roundTripMillis) throws Exception {
      this.test = test;
      file = test.create(InodeId.ROOT, "file", FileType.REGULAR);
      locked = test.create(InodeId.ROOT, "locked", FileType.REGULAR);
      host = test.simulation.newProcess("far", 0);
      test.cluster.network().setDistance(host.name(), Duration.ofMillis(roundTripMillis));
      SimulatedMount mount = test.mount(host, true);
      far = mount.namespace();
      meta = mount.meta();
      session = call(() -> meta.session());
      claim = call(() -> far.locks().first(locked, LOCK).claim());
      lease(file);
    }

    <T> T call(Callable<T> call) throws Exception {
      return test.await(test.start(host, call));
    }

    boolean isLeased(InodeId inode) throws Exception {
      return call(() -> far.leasedAttributes(inode) != null);
    }

    void lease(InodeId inode) throws Exception {
      test.until(
          "the host gets a lease",
          () -> call(() -> far.freshAttributes(inode)) != null && isLeased(inode));
    }

    Duration since(long nanos) {
      return Duration.ofNanos(test.simulation.nanos() - nanos);
    }
  }

  @Test
  void the_session_a_lease_and_a_lock_hold_at_200_ms() {
    ScriptedCluster.run(
        3,
        test -> {
          // The balancer may move a leader after two minutes, which ends its leases.
          test.admin.coordinate(
              CoordinateRequest.newBuilder()
                  .setBalance(BalanceRequest.newBuilder().setKind(BalanceRequest.Kind.PAUSE)));
          Site site = new Site(test, 200);
          for (int sample = 0; sample < 240; sample++) {
            test.pause(Duration.ofMillis(500));
            assertThat(site.isLeased(site.file)).isTrue();
          }
          assertThat(site.call(() -> site.meta.session())).isEqualTo(site.session);
          assertThatThrownBy(() -> test.observer.namespace().locks().first(site.locked, LOCK))
              .isInstanceOfSatisfying(
                  ErrorCodeException.class,
                  e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.EAGAIN));
          assertThat(site.call(() -> site.meta.roundTripSeconds())).isBetween(0.1, 0.3);
        });
  }

  /** The first heartbeat also opens a connection, and 'curvefs doctor' took that for distance. */
  @Test
  void a_slow_first_heartbeat_does_not_count_as_a_round_trip() {
    ScriptedCluster.run(
        3,
        test -> {
          SimulatedProcess host = test.simulation.newProcess("near", 0);
          SimulatedMount mount = test.mount(host, true);
          Callable<Double> roundTrip = () -> mount.meta().roundTripSeconds();
          test.cluster.network().setDistance(host.name(), Duration.ofMillis(200));
          test.pause(Duration.ofSeconds(6));
          assertThat(test.await(test.start(host, roundTrip))).isZero();

          test.cluster.network().setDistance(host.name(), Duration.ofMillis(2));
          test.pause(Duration.ofSeconds(4));
          assertThat(test.await(test.start(host, roundTrip))).isStrictlyBetween(0.0, 0.05);
        });
  }

  /** A transaction waits only 0.3 s for a recall before it retries. */
  @ParameterizedTest
  @ValueSource(ints = {200, 600})
  void its_leases_delay_changes_at_home_by_a_few_round_trips(int roundTripMillis) {
    ScriptedCluster.run(
        3,
        test -> {
          Site site = new Site(test, roundTripMillis);
          InodeId other = InodeId.ROOT;
          for (int i = 0;
              test.observer.meta().groupOf(other).equals(test.observer.meta().groupOf(site.file));
              i++) {
            other = test.create(InodeId.ROOT, "d" + i, FileType.DIRECTORY);
          }
          site.lease(other);
          site.lease(site.file);

          long start = test.simulation.nanos();
          test.observer
              .namespace()
              .mutator()
              .rename(InodeId.ROOT, name("file"), other, name("moved"));

          assertThat(site.since(start)).isLessThan(Duration.ofMillis(5L * roundTripMillis));
          assertThat(site.isLeased(site.file)).isFalse();
        });
  }

  @Test
  void a_cut_link_is_an_outage_and_delays_the_others_once() {
    ScriptedCluster.run(
        3,
        test -> {
          Site site = new Site(test, 200);
          test.isolate(site.host);
          long cut = test.simulation.nanos();
          CompletableFuture<InodeId> created =
              test.start(
                  site.host,
                  () ->
                      site.far
                          .mutator()
                          .create(ScriptedCluster.entry(InodeId.ROOT, "new", FileType.REGULAR))
                          .id());

          ScriptedCluster.chmod(test.observer, site.file, 0600);
          ScriptedCluster.chmod(test.observer, site.locked, 0600);
          test.create(InodeId.ROOT, "home", FileType.REGULAR);
          assertThat(site.since(cut)).isLessThan(Duration.ofSeconds(11));

          test.pause(Duration.ofMinutes(2));
          assertThat(created).isNotDone();
          test.cluster.network().heal();

          InodeId file = test.await(created);
          assertThat(test.observer.namespace().freshAttributes(file).id()).isEqualTo(file);
          assertThat(site.call(() -> site.far.freshAttributes(site.file)).mode() & 0777)
              .isEqualTo(0600);
          assertThat(site.call(() -> site.far.locks().holds(site.claim))).isTrue();
        });
  }
}
