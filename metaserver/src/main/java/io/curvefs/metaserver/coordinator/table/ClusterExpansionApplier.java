package io.curvefs.metaserver.coordinator.table;

import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.AddPartitions;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FormGroups;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.OpenPartitions;

/** Applies the log entries that add Raft groups and partitions. Deterministic and stateless. */
final class ClusterExpansionApplier {
  private ClusterExpansionApplier() {}

  static CoordinatorOutcome form(FormGroups form, CoordinatorTables tables, WriteSet rows) {
    ReplicaMoveApplier.recordCoordinators(tables, rows);
    boolean isNew = false;
    for (GroupInfo group : form.getGroupsList()) {
      if (tables.membersOf(group.getId()).isEmpty()
          && group.getServersList().stream().allMatch(id -> tables.server(id) != null)) {
        rows.put(RowKeys.group(group.getId()), group.toByteArray());
        isNew = true;
      }
    }
    if (isNew) {
      CoordinatorStateMachine.nextEpoch(tables, rows);
    }
    return CoordinatorStateMachine.done(0);
  }

  static CoordinatorOutcome add(AddPartitions add, CoordinatorTables tables, WriteSet rows) {
    FileSystem fileSystem = tables.fileSystem(add.getFileSystem());
    if (fileSystem == null || fileSystem.getState() != FileSystem.State.ACTIVE) {
      return CoordinatorStateMachine.outcome(CoordinatorOutcome.Kind.WRONG_STATE);
    }
    if (fileSystem.getPartitionGroupsCount() == add.getFirst()) { // otherwise this is a retry
      int open = fileSystem.getOpenPartitions();
      CoordinatorStateMachine.put(
          rows,
          fileSystem.toBuilder()
              .addAllPartitionGroups(add.getGroupsList())
              .setOpenPartitions(open == 0 ? add.getFirst() : open)
              .setPartitionsEpoch(CoordinatorStateMachine.nextEpoch(tables, rows)));
    }
    return CoordinatorStateMachine.done(fileSystem.getId());
  }

  /**
   * Opens added partitions for new directories. The routing epoch is unchanged: mounts do not need
   * this, and metaservers receive it in heartbeat responses.
   */
  static CoordinatorOutcome open(OpenPartitions open, CoordinatorTables tables, WriteSet rows) {
    FileSystem fileSystem = tables.fileSystem(open.getFileSystem());
    if (fileSystem != null && fileSystem.getPartitionGroupsCount() == open.getPartitions()) {
      CoordinatorStateMachine.put(
          rows, fileSystem.toBuilder().clearOpenPartitions().clearPartitionsEpoch());
    }
    return CoordinatorStateMachine.done(open.getFileSystem());
  }
}
