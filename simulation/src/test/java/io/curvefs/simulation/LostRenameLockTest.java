package io.curvefs.simulation;

import static io.curvefs.simulation.ScriptedCluster.name;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.simulation.EntryHook.Step;
import io.curvefs.metaserver.simulation.SimulatedRaft.Uncommitted;
import io.curvefs.proto.FileType;
import io.curvefs.proto.LogEntry;
import io.curvefs.runtime.simulation.SimulatedProcess;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

/** A leader is deposed while it checks that the move of a directory creates no cycle. */
class LostRenameLockTest {
  private static final Duration DISTANCE = Duration.ofSeconds(1);

  @Test
  void a_rename_succeeds_although_its_old_driver_sees_a_loop() {
    ScriptedCluster.run(
        3,
        test -> {
          InodeId upper = createInOtherGroup(test, "upper");
          InodeId lower = createInOtherGroup(test, "lower");
          test.create(InodeId.ROOT, "moved", FileType.DIRECTORY);
          var mutator = test.observer.namespace().mutator();
          mutator.rename(InodeId.ROOT, name("lower"), upper, name("lower"));
          test.pause(Duration.ofSeconds(1));
          SimulatedProcess driver = leaderOf(test, InodeId.ROOT);
          replaceLeader(test, lower, driver);
          String participant = leaderOf(test, lower).name();
          SimulatedMount mount = test.mount(test.simulation.driver(), false);
          test.pause(Duration.ofSeconds(2));

          // The driver stalls during its read of "lower", whose parent is still "upper".
          CompletableFuture<Boolean> locked =
              test.after(
                  Step.COMMITTED,
                  LostRenameLockTest::takesRenameLock,
                  () -> test.cluster.network().setDistance(participant, DISTANCE));
          CompletableFuture<Boolean> renamed =
              test.start(
                  test.simulation.driver(),
                  () -> {
                    mount
                        .namespace()
                        .mutator()
                        .rename(InodeId.ROOT, name("moved"), lower, name("moved"));
                    return true;
                  });
          test.await(locked);
          test.pause(Duration.ofMillis(40));
          test.cluster.network().setDistance(participant, Duration.ZERO);
          replaceLeader(test, InodeId.ROOT, driver);
          test.create(InodeId.ROOT, "finds the new leader", FileType.REGULAR);
          driver.suspend();
          test.pause(DISTANCE);
          mutator.rename(upper, name("lower"), InodeId.ROOT, name("lower"));
          mutator.rename(InodeId.ROOT, name("upper"), lower, name("upper"));
          driver.resume();

          assertThat(test.await(renamed)).isTrue();
          test.pause(Duration.ofSeconds(5));
          test.checkRows();
        });
  }

  private static boolean takesRenameLock(LogEntry entry) {
    return entry.hasPrepare() && entry.getPrepare().getEffects(0).hasHoldRenameLock();
  }

  /** Creates a directory in the root, but not in the root's group. */
  private static InodeId createInOtherGroup(ScriptedCluster test, String name) throws Exception {
    for (int i = 0; ; i++) {
      InodeId created = test.create(InodeId.ROOT, name + i, FileType.DIRECTORY);
      if (!groupOf(test, created).equals(groupOf(test, InodeId.ROOT))) {
        var mutator = test.observer.namespace().mutator();
        mutator.rename(InodeId.ROOT, name(name + i), InodeId.ROOT, name(name));
        return created;
      }
    }
  }

  private static void replaceLeader(ScriptedCluster test, InodeId inode, SimulatedProcess unwanted)
      throws Exception {
    while (leaderOf(test, inode).equals(unwanted)) {
      test.raft.depose(groupOf(test, inode), Uncommitted.LOST);
    }
  }

  private static SimulatedProcess leaderOf(ScriptedCluster test, InodeId inode) throws Exception {
    RaftGroupId group = groupOf(test, inode);
    test.until("an election ends", () -> test.raft.leader(group).isPresent());
    return test.raft.leader(group).orElseThrow();
  }

  private static RaftGroupId groupOf(ScriptedCluster test, InodeId inode) throws Exception {
    return test.observer.meta().groupOf(inode);
  }
}
