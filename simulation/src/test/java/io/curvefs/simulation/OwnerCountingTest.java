package io.curvefs.simulation;

import static io.curvefs.simulation.ScriptedCluster.name;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.meta.usage.OwnerUsage;
import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.simulation.EntryHook.Step;
import io.curvefs.metaserver.simulation.SimulatedRaft.Uncommitted;
import io.curvefs.posix.QuotaOwners;
import io.curvefs.proto.CreateBatch;
import io.curvefs.proto.FileType;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Quota;
import io.curvefs.proto.SetAttributes;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Inodes from before the first quota of an owner are counted exactly, whatever happens meanwhile.
 */
@Tag("extended")
class OwnerCountingTest {
  private static final Quota QUOTA = Quota.newBuilder().setInodesMax(100).build();
  private static final int USERS = 6000;
  private static final int FIRST_UID = 1000;
  private static final int GID = 50;
  private static final int BATCH = 1000;

  private static OwnerUsage usage(ScriptedCluster test) throws Exception {
    return new QuotaClient(test.observer.meta()).countAllOwners(Scenario.LIVENESS_BOUND);
  }

  private static OwnerUsage settled(ScriptedCluster test) throws Exception {
    QuotaClient quotas = new QuotaClient(test.observer.meta());
    test.until(
        "the count ends",
        () -> !quotas.countOwners(List.of(), Scenario.LIVENESS_BOUND).isCounting());
    return usage(test);
  }

  /** Gives each user a file of 10 bytes, named after the user's number. */
  private static InodeId populate(ScriptedCluster test) throws Exception {
    InodeId first = null;
    for (int from = 0; from < USERS; from += BATCH) {
      CreateBatch.Builder batch = CreateBatch.newBuilder().setParent(InodeId.ROOT.value());
      for (int user = from; user < from + BATCH; user++) {
        batch
            .addEntriesBuilder()
            .setName(name("f" + user))
            .getInodeBuilder()
            .setType(FileType.REGULAR)
            .setLength(10)
            .setUid(FIRST_UID + user)
            .setGid(GID);
      }
      InodeId made = test.observer.namespace().batches().create(batch.build());
      first = first == null ? made : first;
    }
    return first;
  }

  private static boolean isCountingStep(LogEntry entry) {
    return entry.getMutation().getEffectsList().stream()
        .anyMatch(effect -> effect.getRecount().hasOwners());
  }

  @Test
  void thousands_of_users_are_counted_through_an_election_a_split_and_a_repair() {
    ScriptedCluster.run(
        3,
        test -> {
          InodeId first = populate(test);
          QuotaClient quotas = new QuotaClient(test.observer.meta());
          RaftGroupId home = test.observer.meta().groupOf(InodeId.ROOT);
          CompletableFuture<Boolean> interrupted =
              test.after(
                  Step.COMMITTED,
                  OwnerCountingTest::isCountingStep,
                  () -> test.raft.depose(home, Uncommitted.LOST));
          assertThat(usage(test).stored()).isEmpty();

          quotas.setForOwner(QuotaOwners.DEFAULT_USER, QUOTA);
          assertThat(usage(test).isCounting()).isTrue();
          test.await(interrupted);
          test.observer
              .namespace()
              .setAttributes(
                  SetAttributes.newBuilder().setInode(first.value()).setUid(FIRST_UID + 1));
          test.observer.namespace().mutator().unlink(InodeId.ROOT, name("f" + (USERS - 1)));

          OwnerUsage counted = settled(test);
          assertThat(counted.stored())
              .as("also root, two groups and the default")
              .hasSize(USERS - 2 + 4);
          assertThat(counted.of(QuotaOwners.user(FIRST_UID + 1)).getBytes()).isEqualTo(20);
          assertThat(counted.of(QuotaOwners.user(FIRST_UID + 1)).getQuota()).isEqualTo(QUOTA);
          assertThat(counted.of(QuotaOwners.group(GID)).getInodes()).isEqualTo(USERS - 1);
          assertThat(counted.of(QuotaOwners.group(GID)).hasQuota()).isFalse();
          assertThat(counted.of(QuotaOwners.user(0)).hasQuota()).isFalse();

          new Splits(test.cluster, test.admin).split(home);
          assertThat(test.cluster.dataGroups()).doesNotContain(home);
          assertThat(usage(test)).isEqualTo(counted);
          test.checkRows();

          quotas.recountOwners();
          assertThat(settled(test)).isEqualTo(counted);
          test.checkRows();
        });
  }

  @Test
  void a_create_is_one_raft_entry_and_nothing_is_counted_without_a_quota() {
    ScriptedCluster.run(
        1,
        test -> {
          List<LogEntry> entries = new ArrayList<>();
          test.raft.addHook(
              (step, group, entry, leader) -> {
                if (step == Step.COMMITTED && entry.hasMutation()) {
                  entries.add(entry);
                }
              });
          test.pause(Duration.ofSeconds(10));
          assertThat(entries).isEmpty();
          new QuotaClient(test.observer.meta()).setForOwner(QuotaOwners.user(7), QUOTA);
          settled(test);
          entries.clear();

          test.observer
              .namespace()
              .mutator()
              .create(ScriptedCluster.entry(InodeId.ROOT, "f", FileType.REGULAR).setUid(7));
          test.pause(Duration.ofSeconds(10));

          assertThat(entries).hasSize(1);
          assertThat(usage(test).of(QuotaOwners.user(7)).getInodes()).isEqualTo(1);
        });
  }
}
