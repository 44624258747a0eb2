package io.curvefs.simulation;

import static io.curvefs.simulation.ScriptedCluster.name;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.simulation.EntryHook.Step;
import io.curvefs.metaserver.simulation.SimulatedRaft.Uncommitted;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Quota;
import io.curvefs.runtime.simulation.SimulatedNetwork;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** A request with a directory's former quotas arrives after the one with its current quotas. */
@Tag("extended")
class LateQuotaUpdateTest {
  private static final Duration DELAY_MAX = Duration.ofSeconds(20);
  private static final int ROUNDS = 12;

  @Test
  void a_subdirectory_in_another_group_stays_charged_to_a_quota() {
    ScriptedCluster.run(
        3,
        test -> {
          InodeId top = test.create(InodeId.ROOT, "top", FileType.DIRECTORY);
          InodeId child = top;
          int count = 0;
          while (test.observer.meta().groupOf(child).equals(test.observer.meta().groupOf(top))) {
            child = test.create(InodeId.ROOT, "d" + ++count, FileType.DIRECTORY);
          }
          test.observer
              .namespace()
              .mutator()
              .rename(InodeId.ROOT, name("d" + count), top, name("child"));
          Quota quota = Quota.newBuilder().setInodesMax(100).build();
          setAndRecount(test, top, quota);
          for (int round = 0; round < ROUNDS; round++) {
            test.cluster.network().setFaults(new SimulatedNetwork.Faults(0, 0, 1, DELAY_MAX));
            setAndRecount(test, top, null);
            test.cluster.network().heal();
            setAndRecount(test, top, quota);
            if (round % 2 == 0) {
              test.cluster.dataGroups().forEach(group -> test.raft.depose(group, Uncommitted.LOST));
            }
            test.pause(DELAY_MAX);

            assertThat(test.observer.namespace().freshAttributes(child).extras().getTreesList())
                .as("the quotas in round %d", round)
                .containsExactly(top.value());
          }
        });
  }

  @Test
  void a_directory_whose_rename_finishes_after_the_recount_is_charged_to_the_new_quota() {
    ScriptedCluster.run(
        3,
        test -> {
          var meta = test.observer.meta();
          var mutator = test.observer.namespace().mutator();
          InodeId top = test.create(InodeId.ROOT, "top", FileType.DIRECTORY);
          InodeId child = top;
          int count = 0;
          while (meta.groupOf(child).equals(meta.groupOf(top))) {
            child = test.create(InodeId.ROOT, "d" + ++count, FileType.DIRECTORY);
          }
          mutator.rename(InodeId.ROOT, name("d" + count), top, name("old"));
          test.pause(DELAY_MAX);
          RaftGroupId childGroup = meta.groupOf(child);
          long finishNanos = test.simulation.nanos() + DELAY_MAX.toNanos();
          test.raft.addHook(
              (step, group, entry, leader) -> {
                if (step == Step.APPENDED
                    && entry.hasFinish()
                    && group.equals(childGroup)
                    && test.simulation.nanos() < finishNanos) {
                  test.raft.depose(group, Uncommitted.LOST);
                }
              });
          var decided =
              test.after(Step.APPLIED, entry -> entry.getMutation().hasDecision(), () -> {});
          var renamed =
              test.start(
                  test.simulation.driver(),
                  () -> {
                    mutator.rename(top, name("old"), top, name("new"));
                    return true;
                  });
          test.await(decided);

          setAndRecount(test, top, Quota.newBuilder().setInodesMax(100).build());
          test.await(renamed);

          assertThat(test.observer.namespace().freshAttributes(child).extras().getTreesList())
              .containsExactly(top.value());
        });
  }

  private static void setAndRecount(ScriptedCluster test, InodeId top, Quota quota)
      throws Exception {
    var quotas = new QuotaClient(test.observer.meta());
    quotas.set(top, quota);
    test.until(
        "the recount ends", () -> !quotas.count(List.of(), Scenario.LIVENESS_BOUND).isRecounting());
  }
}
