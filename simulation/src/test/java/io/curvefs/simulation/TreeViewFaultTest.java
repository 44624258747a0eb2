package io.curvefs.simulation;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.meta.bulk.TreeView;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.backup.MetadataSnapshot;
import io.curvefs.proto.BackupHold;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.ReplicaMove;
import io.curvefs.proto.Routing;
import java.io.IOException;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Views across timeouts, outages and replica moves. */
@Tag("extended")
class TreeViewFaultTest {
  private final Set<String> reasons = new HashSet<>();

  /** Runs a script on five servers, of which the last two have no replicas yet. */
  private static void run(ScriptedCluster.Script script) {
    ScriptedCluster.run(
        3,
        test -> {
          for (int i = 0; i < 2; i++) {
            test.cluster.addServer().start();
            test.until("the server joins", test.cluster::isReady);
          }
          chmod(test, 0700);
          script.run(test);
        });
  }

  private TreeView open(ScriptedCluster test) throws IOException {
    return TreeView.open(test.observer.meta(), () -> {}, reasons::add);
  }

  private static void chmod(ScriptedCluster test, int mode) throws IOException {
    ScriptedCluster.chmod(test.observer, InodeId.ROOT, mode);
  }

  private static int rootGroup(ScriptedCluster test) throws IOException {
    return test.observer.meta().groupOf(InodeId.ROOT).value();
  }

  private static int modeIn(TreeView view) throws IOException {
    return view.contents(List.of(InodeId.ROOT), false).get(0).getInode().getMode();
  }

  private static <T> CompletableFuture<T> start(ScriptedCluster test, Callable<T> call) {
    return test.start(test.simulation.driver(), call);
  }

  private static void move(ScriptedCluster test, int group, int from, int to) throws Exception {
    CoordinateRequest.Builder request = CoordinateRequest.newBuilder();
    request.getMoveReplicaBuilder().setGroup(group).setFrom(from).setTo(to);
    ReplicaMove move = test.admin.coordinate(request).getMove();
    request.getMoveReplicaBuilder().setEpoch(move.getEpoch());
    while (move.getState() == ReplicaMove.State.RUNNING) {
      test.pause(Duration.ofMillis(200));
      move = test.admin.coordinate(request).getMove();
    }
    assertThat(move.getState()).as(move.getProblem()).isEqualTo(ReplicaMove.State.DONE);
  }

  /** Gives a group its majority on servers 4 and 5, and kills these. */
  private static void beginOutage(ScriptedCluster test, int group) throws Exception {
    move(test, group, 1, 4);
    move(test, group, 2, 5);
    test.cluster.servers().subList(3, 5).forEach(server -> server.process().kill());
  }

  private static void endOutage(ScriptedCluster test) {
    test.cluster.servers().forEach(Machine::start);
  }

  @Test
  void an_idle_view_outlasts_its_leases_and_an_outage_of_the_coordinator() {
    run(
        test -> {
          try (TreeView view = open(test)) {
            chmod(test, 0755);
            // An unrenewed hold expires after 60 s, and rows after 120 s.
            test.pause(Duration.ofSeconds(85));
            beginOutage(test, 0);
            CompletableFuture<TreeView> next = start(test, () -> open(test));
            CompletableFuture<Integer> finished =
                start(
                    test,
                    () -> {
                      view.finish();
                      return modeIn(view);
                    });
            test.pause(Duration.ofSeconds(40));
            endOutage(test);

            assertThat(test.await(finished)).isEqualTo(0700);
            test.await(next).close();
            assertThat(reasons).anyMatch(reason -> reason.contains("coordinator is unavailable"));
          }
        });
  }

  @Test
  void a_group_without_a_leader_delays_a_view_but_not_the_writers_of_other_groups() {
    run(
        test -> {
          beginOutage(test, 3 - rootGroup(test));
          CompletableFuture<TreeView> opening = start(test, () -> open(test));
          CompletableFuture<?> unprobed = start(test, () -> takeWithoutProbes(test.admin));
          long slowest = 0;
          while (!unprobed.isDone()) {
            long begun = test.simulation.nanos();
            chmod(test, 0711);
            slowest = Math.max(slowest, test.simulation.nanos() - begun);
            test.pause(Duration.ofMillis(200));
          }
          endOutage(test);

          // Each attempt waits 5 s for the missing leader.
          assertThat(Duration.ofNanos(slowest)).isLessThan(Duration.ofSeconds(4));
          assertThatThrownBy(() -> test.await(unprobed))
              .hasCauseInstanceOf(ErrorCodeException.class);
          try (TreeView view = test.await(opening)) {
            assertThat(modeIn(view)).isEqualTo(0711);
          }
          assertThat(reasons).anyMatch(reason -> reason.contains("has no leader"));
        });
  }

  /** As if a leader were lost between its probe and the pause, in every attempt. */
  private static MetadataSnapshot takeWithoutProbes(AdminClient admin) throws IOException {
    MetadataSnapshot.Source real = new MetadataSnapshot.Source(admin.transport(), admin.leaders());
    AtomicInteger reads = new AtomicInteger();
    return MetadataSnapshot.take(
        new MetadataSnapshot.Source(
            real.rpc(),
            real.leaders(),
            timeout ->
                reads.getAndIncrement() == 0
                    ? Routing.getDefaultInstance()
                    : real.routing().read(timeout),
            real.exitHooks()),
        BackupHold.Purpose.SNAPSHOT);
  }

  @Test
  void a_view_that_is_read_while_its_replica_moves_is_correct_until_it_is_lost() {
    run(
        test -> {
          try (TreeView view = open(test)) {
            chmod(test, 0755);
            CompletableFuture<?> reader =
                start(
                    test,
                    () -> {
                      while (true) {
                        assertThat(modeIn(view)).isEqualTo(0700);
                        test.pause(Duration.ofMillis(50));
                      }
                    });
            move(test, rootGroup(test), 1, 4);
            move(test, rootGroup(test), 2, 5);
            move(test, rootGroup(test), 3, 1);

            assertThatThrownBy(() -> test.await(reader))
                .cause()
                .isInstanceOfSatisfying(
                    ErrorCodeException.class,
                    e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.VIEW_LOST));
          }
          try (TreeView view = open(test)) {
            assertThat(modeIn(view)).isEqualTo(0755);
          }
        });
  }
}
