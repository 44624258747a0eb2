package io.curvefs.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.metaserver.simulation.EntryHook;
import io.curvefs.metaserver.state.DataGroupStateMachine;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.SplitKeys;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.GroupSplit;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.PartitionId;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.simulation.SimulatedProcess;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.concurrent.Callable;

/**
 * Checks that each partition stays in exactly one group, and that a split leaves nothing behind.
 */
public record SplitChecker(SimulatedCluster cluster) implements EntryHook {
  private static final ByteString MARKER = ByteString.copyFrom(SplitKeys.foreignRowsMarker());

  /** A workload must tolerate many errors during the faults, but none that a split has caused. */
  public static void requireNoWrongGroup(IOException failure) {
    for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
      // Some callers keep only the message.
      if (RpcErrors.hasCode(cause, ErrorCode.WRONG_GROUP)
          || String.valueOf(cause.getMessage()).contains("has been split meanwhile")) {
        throw new AssertionError("WRONG_GROUP has reached a workload: " + failure, failure);
      }
    }
  }

  /** Returns the partitions that the routing assigns to a group, in the order of their keys. */
  static List<PartitionId> routedTo(CoordinatorTables tables, RaftGroupId group) {
    List<PartitionId> partitions = new ArrayList<>();
    for (FileSystem fileSystem : tables.fileSystems()) {
      for (int i = 0; i < fileSystem.getPartitionGroupsCount(); i++) {
        if (fileSystem.getPartitionGroups(i) == group.value()) {
          partitions.add(partition(fileSystem.getId(), i));
        }
      }
    }
    return partitions;
  }

  private List<PartitionId> storedIn(RaftGroupId group) {
    return cluster.rows(group).scan(RowKeys.partitions(), null, Integer.MAX_VALUE).stream()
        .map(row -> partition(RowKeys.fileSystemOf(row.key()), SplitKeys.partitionOf(row.key())))
        .toList();
  }

  private static PartitionId partition(int fileSystem, int number) {
    return PartitionId.newBuilder().setFileSystem(fileSystem).setPartition(number).build();
  }

  @Override
  public void after(Step step, RaftGroupId group, LogEntry entry, SimulatedProcess leader) {
    if (step != Step.APPLIED) {
      return;
    }
    if (entry.getCoordinator().hasCommitSplit()) {
      checkCommitted(cluster.tables().split(entry.getCoordinator().getCommitSplit()));
    } else if (entry.getRemoveGarbageRows().getKeysList().contains(MARKER)) {
      checkForeignRows(group);
    }
  }

  private void checkCommitted(GroupSplit split) {
    RaftGroupId parent = new RaftGroupId(split.getParent());
    assertThat(DataGroupStateMachine.isSealed(cluster.rows(parent)))
        .as("group %s is sealed when its children replace it", parent)
        .isTrue();
    for (RaftGroupId group : cluster.dataGroups()) {
      if (split.getChildrenList().contains(group.value())) {
        List<PartitionId> stored = storedIn(group);
        List<PartitionId> expected = routedTo(cluster.tables(), group);
        expected.removeIf(partition -> isBeingDeleted(partition) && !stored.contains(partition));
        assertThat(stored).as("the partitions of group %s", group).isEqualTo(expected);
      }
    }
  }

  /** The parent may have dropped the rows of such a partition before it was sealed. */
  private boolean isBeingDeleted(PartitionId partition) {
    return cluster.tables().fileSystems().stream()
        .filter(fileSystem -> fileSystem.getId() == partition.getFileSystem())
        .anyMatch(fileSystem -> fileSystem.getState() == FileSystem.State.DELETING);
  }

  private boolean hasMarker(RaftGroupId group) {
    return cluster.rows(group).get(SplitKeys.foreignRowsMarker()) != null;
  }

  private void checkForeignRows(RaftGroupId group) {
    RowView rows = cluster.rows(group);
    for (byte[] table : hasMarker(group) ? List.<byte[]>of() : SplitKeys.longIndexes()) {
      assertThat(rows.scan(table, null, Integer.MAX_VALUE))
          .filteredOn(row -> SplitKeys.isForeign(rows, row.key()))
          .map(row -> HexFormat.of().formatHex(row.key()))
          .as("the foreign rows of group %s, which has no marker", group)
          .isEmpty();
    }
  }

  /** Waits until all splits have finished completely. Call it after the faults, in the driver. */
  public void awaitSettled() throws Exception {
    if (cluster.tables().splits().isEmpty()) {
      return;
    }
    assertThat(cluster.tables().fileSystems())
        .as("the file systems of a cluster that has split a group")
        .noneMatch(FileSystem::hasVolumeStorage);
    await("the split that has begun is done", () -> cluster.tables().runningSplit() == null);
    await(
        "the retired groups are deleted",
        () ->
            cluster.tables().splits().stream()
                .noneMatch(split -> cluster.hasDirectoryOf(new RaftGroupId(split.getParent()))));
    await(
        "all members run their replicas",
        () ->
            cluster.dataGroups().stream()
                .allMatch(
                    group ->
                        cluster.raft().replicas(group).containsAll(cluster.raft().members(group))));
    await(
        "all foreign rows are deleted",
        () -> cluster.dataGroups().stream().noneMatch(this::hasMarker));
    cluster.dataGroups().forEach(this::checkForeignRows);
    await("each partition is in its group, and in no other", this::arePartitionsInPlace);
  }

  /** This is false for a moment while the cluster gains groups. */
  private boolean arePartitionsInPlace() {
    CoordinatorTables tables = cluster.tables();
    List<RaftGroupId> groups = cluster.dataGroups();
    return groups.stream().allMatch(group -> storedIn(group).equals(routedTo(tables, group)))
        && tables.fileSystems().stream()
            .flatMap(fileSystem -> fileSystem.getPartitionGroupsList().stream())
            .allMatch(group -> groups.contains(new RaftGroupId(group)));
  }

  private void await(String expectation, Callable<Boolean> condition) throws Exception {
    Scenario.await(cluster.simulation(), expectation, condition);
  }
}
