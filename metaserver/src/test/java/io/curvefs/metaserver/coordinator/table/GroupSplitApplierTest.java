package io.curvefs.metaserver.coordinator.table;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.hold.BackupSliceFilter;
import io.curvefs.metaserver.store.HoldKeys;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.metaserver.testing.MemoryRows;
import io.curvefs.proto.AddPartitions;
import io.curvefs.proto.BackupReferences;
import io.curvefs.proto.BeginMove;
import io.curvefs.proto.BeginSplit;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.CoordinatorOutcome.Kind;
import io.curvefs.proto.CreateFileSystem;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FormCluster;
import io.curvefs.proto.FormGroups;
import io.curvefs.proto.GroupIndex;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.HoldChange;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.OpenSession;
import io.curvefs.proto.PartitionId;
import io.curvefs.proto.PlaceHold;
import io.curvefs.proto.ServerInfo;
import io.curvefs.proto.Session;
import io.curvefs.proto.VolumeStorage;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** When a split may begin, what waits for it, and what its commit changes. */
class GroupSplitApplierTest {
  private static final FileSystem TRAIN =
      FileSystem.newBuilder()
          .setId(1)
          .setName("train")
          .setState(FileSystem.State.ACTIVE)
          .addAllPartitionGroups(List.of(1, 2, 1, 2, 1))
          .build();

  private final WriteSet rows = new WriteSet(new MemoryRows());
  private final CoordinatorTables tables = new CoordinatorTables(rows);

  @BeforeEach
  void formCluster() {
    FormCluster.Builder form = FormCluster.newBuilder().addGroups(group(1)).addGroups(group(2));
    assertThat(kindOf(change().setFormCluster(form))).isEqualTo(Kind.DONE);
    for (int id = 1; id <= 4; id++) {
      rows.put(RowKeys.server(id), ServerInfo.newBuilder().setId(id));
    }
    rows.put(RowKeys.fileSystem(1), TRAIN.toBuilder());
    rows.put(RowKeys.cluster(), tables.cluster().toBuilder().setNextFileSystem(2));
  }

  private static GroupInfo group(int id) {
    return GroupInfo.newBuilder().setId(id).addAllServers(List.of(1, 2, 3)).build();
  }

  private static CoordinatorChange.Builder change() {
    return CoordinatorChange.newBuilder();
  }

  private CoordinatorOutcome apply(CoordinatorChange.Builder change) {
    return new CoordinatorStateMachine()
        .apply(LogEntry.newBuilder().setCoordinator(change).build(), 1, rows);
  }

  private Kind kindOf(CoordinatorChange.Builder change) {
    return apply(change).getKind();
  }

  private CoordinatorChange.Builder begin(int parent, int... moved) {
    BeginSplit.Builder begin =
        BeginSplit.newBuilder().setParent(parent).setNextSession(tables.cluster().getNextSession());
    for (int partition : moved) {
      begin.addMoved(PartitionId.newBuilder().setFileSystem(1).setPartition(partition));
    }
    return change().setBeginSplit(begin);
  }

  private static CoordinatorChange.Builder open(boolean followsSplits) {
    Session.Builder session = Session.newBuilder().setFileSystem(1).setFollowsSplits(followsSplits);
    return change().setOpenSession(OpenSession.newBuilder().setSession(session));
  }

  private static CoordinatorChange.Builder placeHold() {
    return change()
        .setChangeHolds(
            HoldChange.newBuilder().setFileSystem(1).setPlace(PlaceHold.getDefaultInstance()));
  }

  private static CoordinatorChange.Builder move(int group) {
    return change().setBeginMove(BeginMove.newBuilder().setGroup(group).setRemove(3).setAdd(4));
  }

  private static List<CoordinatorChange.Builder> changesThatName(int group) {
    FileSystem.Builder other = FileSystem.newBuilder().setName("other").addPartitionGroups(group);
    return List.of(
        change().setCreateFileSystem(CreateFileSystem.newBuilder().setFileSystem(other)),
        change()
            .setAddPartitions(
                AddPartitions.newBuilder().setFileSystem(1).setFirst(5).addGroups(group)),
        change().setFormGroups(FormGroups.newBuilder().addGroups(group(group))));
  }

  @Test
  void the_routing_changes_only_at_the_commit_and_repeated_entries_change_nothing() {
    long epoch = tables.routing().getEpoch();
    assertThat(kindOf(begin(1, 2))).isEqualTo(Kind.DONE);
    assertThat(kindOf(begin(1, 4))).isEqualTo(Kind.DONE);
    assertThat(tables.routing().getSplitsList()).isEmpty();
    assertThat(tables.fileSystem(1)).isEqualTo(TRAIN);

    assertThat(kindOf(change().setCommitSplit(1))).isEqualTo(Kind.DONE);
    assertThat(kindOf(change().setCommitSplit(1))).isEqualTo(Kind.DONE);
    assertThat(kindOf(begin(1, 4))).isEqualTo(Kind.DONE);

    assertThat(tables.groups()).containsExactly(group(2), group(3), group(4));
    assertThat(tables.fileSystem(1).getPartitionGroupsList()).containsExactly(3, 2, 4, 2, 3);
    assertThat(tables.routing().getEpoch()).isEqualTo(epoch + 1);
    assertThat(tables.routing().getSplitsList()).hasSize(1);
    assertThat(tables.runningSplit()).isNull();
  }

  @Test
  void a_backup_includes_the_same_entries_of_the_children_as_of_the_parent() {
    byte[] key = HoldKeys.backupReferences(1, 1);
    rows.put(
        key,
        BackupReferences.newBuilder().addApplied(GroupIndex.newBuilder().setGroup(1).setIndex(50)));

    assertThat(kindOf(begin(1, 2))).isEqualTo(Kind.DONE);
    assertThat(kindOf(change().setCommitSplit(1))).isEqualTo(Kind.DONE);

    BackupSliceFilter backup = new BackupSliceFilter(rows.get(key, BackupReferences.parser()));
    for (int child : List.of(3, 4)) {
      assertThat(backup.includesEntry(new RaftGroupId(child), 50)).isTrue();
      assertThat(backup.includesEntry(new RaftGroupId(child), 51)).isFalse();
    }
  }

  @Test
  void each_half_needs_a_partition_of_the_parent() {
    for (CoordinatorChange.Builder wrong : List.of(begin(1), begin(1, 0, 2, 4), begin(1, 1))) {
      assertThat(apply(wrong).getDetail()).contains("each half of group 1");
    }
    assertThat(tables.splits()).isEmpty();
  }

  @Test
  void volumes_pin_only_the_groups_that_have_their_partitions() {
    rows.put(
        RowKeys.fileSystem(2),
        TRAIN.toBuilder()
            .setId(2)
            .setName("fast")
            .setVolumeStorage(VolumeStorage.getDefaultInstance())
            .clearPartitionGroups()
            .addPartitionGroups(2));

    assertThat(apply(begin(2, 1)).getDetail()).contains("'fast' is on volumes");
    assertThat(kindOf(begin(1, 2))).isEqualTo(Kind.DONE);
  }

  @Test
  void a_split_waits_for_a_move_of_its_group_and_for_an_open_hold() {
    assertThat(kindOf(move(2))).isEqualTo(Kind.DONE);
    assertThat(apply(begin(2, 1)).getDetail()).contains("a replica of group 2 is moving");
    assertThat(kindOf(placeHold())).isEqualTo(Kind.DONE);
    assertThat(apply(begin(1, 2)).getDetail()).contains("a backup or snapshot of 'train'");

    HoldChange.Builder cancel = HoldChange.newBuilder().setFileSystem(1).setCancel(1);
    assertThat(kindOf(change().setChangeHolds(cancel))).isEqualTo(Kind.DONE);

    assertThat(kindOf(begin(1, 2))).isEqualTo(Kind.DONE);
  }

  @Test
  void other_changes_wait_for_a_split_and_never_name_its_parent() {
    assertThat(kindOf(begin(1, 2))).isEqualTo(Kind.DONE);
    assertThat(apply(begin(2, 1)).getDetail()).contains("group 1 is being split");
    assertThat(kindOf(move(1))).isEqualTo(Kind.CANNOT_MOVE);
    assertThat(kindOf(placeHold())).isEqualTo(Kind.SPLITTING);
    assertThat(changesThatName(2)).map(this::kindOf).containsOnly(Kind.SPLITTING);

    assertThat(kindOf(change().setCommitSplit(1))).isEqualTo(Kind.DONE);

    assertThat(changesThatName(1)).map(this::kindOf).containsOnly(Kind.SPLITTING);
    assertThat(changesThatName(2)).map(this::kindOf).containsOnly(Kind.DONE);
    assertThat(kindOf(placeHold())).isEqualTo(Kind.DONE);
  }

  @Test
  void an_older_mount_and_a_split_exclude_each_other() {
    CoordinatorChange.Builder checkedEarlier = begin(1, 2);
    assertThat(kindOf(open(false))).isEqualTo(Kind.DONE);
    assertThat(kindOf(checkedEarlier)).isEqualTo(Kind.SPLITTING);

    // The proposer has seen this session, and knows that its worker was upgraded.
    assertThat(kindOf(begin(1, 2))).isEqualTo(Kind.DONE);

    assertThat(kindOf(open(false))).isEqualTo(Kind.CLIENT_TOO_OLD);
    assertThat(kindOf(open(true))).isEqualTo(Kind.DONE);
  }
}
