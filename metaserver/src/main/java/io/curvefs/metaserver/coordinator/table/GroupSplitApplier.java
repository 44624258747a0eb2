package io.curvefs.metaserver.coordinator.table;

import io.curvefs.metaserver.state.ChildRows;
import io.curvefs.metaserver.store.HoldKeys;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.SplitKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.BackupReferences;
import io.curvefs.proto.BeginSplit;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.GroupIndex;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.GroupSplit;
import io.curvefs.proto.PartitionId;
import io.curvefs.proto.Session;
import io.curvefs.proto.Timestamp;
import io.curvefs.slice.HoldStates;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Applies the log entries that begin and commit a split, and keeps other changes from overlapping
 * one. Deterministic and stateless.
 */
public final class GroupSplitApplier {
  /** A compaction's slice id has room for no higher number of a group. */
  private static final int GROUP_MAX = (1 << 14) - 1;

  private GroupSplitApplier() {}

  /**
   * Whether a change must be refused, because a split is running or has outdated the groups that it
   * names.
   */
  static boolean conflictsWith(CoordinatorChange change, CoordinatorTables tables) {
    if (change.getChangeHolds().hasPlace()) {
      return tables.runningSplit() != null;
    }
    if (!change.hasCreateFileSystem() && !change.hasAddPartitions() && !change.hasFormGroups()) {
      return false;
    }
    return tables.runningSplit() != null
        || Stream.of(
                change.getCreateFileSystem().getFileSystem().getPartitionGroupsList(),
                change.getAddPartitions().getGroupsList(),
                change.getFormGroups().getGroupsList().stream().map(GroupInfo::getId).toList())
            .flatMap(List::stream)
            .anyMatch(group -> tables.split(group) != null);
  }

  /** Whether a session may be opened. Only entries in the logs of earlier releases fail this. */
  static boolean admits(Session session, CoordinatorTables tables) {
    return session.getFollowsSplits() || tables.splits().isEmpty();
  }

  /** Returns why the tables allow no split of a group now, with the fix, or null if they do. */
  public static @Nullable String obstacle(int group, CoordinatorTables tables) {
    GroupSplit running = tables.runningSplit();
    if (running != null) {
      return "group %d is being split: wait until that has finished".formatted(running.getParent());
    }
    if (group == 0 || tables.membersOf(group).isEmpty()) {
      return "there is no data group %d: 'curvefs balance status' lists the groups"
          .formatted(group);
    }
    if (lastGroup(tables) + 2 > GROUP_MAX) {
      return "the cluster has used up its numbers for groups";
    }
    if (tables.runningMoves().stream().anyMatch(move -> move.getGroup() == group)) {
      return "a replica of group %d is moving: wait until it has arrived".formatted(group);
    }
    for (FileSystem fileSystem : tables.fileSystems()) {
      String name = fileSystem.getName();
      if (fileSystem.getState() != FileSystem.State.ACTIVE) {
        return "file system '%s' is being created or deleted: wait until that has finished"
            .formatted(name);
      }
      if (fileSystem.hasVolumeStorage() && fileSystem.getPartitionGroupsList().contains(group)) {
        return "file system '%s' is on volumes, and a group with a partition on volumes stays whole"
            .formatted(name);
      }
      if (HoldStates.salvage(fileSystem.getHolds()).isPresent()) {
        return HoldStates.explainSalvage(name);
      }
      if (HoldStates.suspendsCollection(fileSystem.getHolds())) {
        return "a backup or snapshot of '%s' is being taken: wait until it has finished"
            .formatted(name);
      }
    }
    return null;
  }

  private static int lastGroup(CoordinatorTables tables) {
    return tables.groups().stream().mapToInt(GroupInfo::getId).max().orElse(0);
  }

  static CoordinatorOutcome begin(
      BeginSplit begin, Timestamp time, CoordinatorTables tables, WriteSet rows) {
    int parent = begin.getParent();
    if (tables.split(parent) != null) { // a retry
      return CoordinatorStateMachine.done(parent);
    }
    String problem = obstacle(parent, tables);
    if (problem == null) {
      problem = problemWithHalves(begin, tables);
    }
    if (problem != null) {
      return CoordinatorStateMachine.outcome(CoordinatorOutcome.Kind.CANNOT_SPLIT, problem);
    }
    if (tables.sessions().stream()
        .anyMatch(one -> one.getId() >= begin.getNextSession() && !one.getFollowsSplits())) {
      return CoordinatorStateMachine.outcome(CoordinatorOutcome.Kind.SPLITTING);
    }
    int last = lastGroup(tables);
    rows.put(
        SplitKeys.split(parent),
        GroupSplit.newBuilder()
            .setParent(parent)
            .addChildren(last + 1)
            .addChildren(last + 2)
            .addAllMoved(begin.getMovedList())
            .setBegun(time));
    return CoordinatorStateMachine.done(parent);
  }

  private static @Nullable String problemWithHalves(BeginSplit begin, CoordinatorTables tables) {
    List<PartitionId> all = new ArrayList<>();
    for (FileSystem fileSystem : tables.fileSystems()) {
      for (int i = 0; i < fileSystem.getPartitionGroupsCount(); i++) {
        if (fileSystem.getPartitionGroups(i) == begin.getParent()) {
          all.add(
              PartitionId.newBuilder().setFileSystem(fileSystem.getId()).setPartition(i).build());
        }
      }
    }
    Set<PartitionId> moved = Set.copyOf(begin.getMovedList());
    return !moved.isEmpty() && moved.size() < all.size() && all.containsAll(moved)
        ? null
        : "each half of group %d needs some of its %d partitions"
            .formatted(begin.getParent(), all.size());
  }

  /** Replaces the parent by its children. A duplicate entry has no effect. */
  public static CoordinatorOutcome commit(int parent, CoordinatorTables tables, WriteSet rows) {
    GroupSplit split = tables.split(parent);
    if (split == null || split.getDone()) {
      return CoordinatorStateMachine.done(parent);
    }
    List<Integer> members = tables.membersOf(parent);
    for (int child : split.getChildrenList()) {
      rows.put(RowKeys.group(child), GroupInfo.newBuilder().setId(child).addAllServers(members));
    }
    rows.delete(RowKeys.group(parent));
    rows.delete(RowKeys.replicaMove(parent));
    for (FileSystem fileSystem : tables.fileSystems()) {
      FileSystem.Builder changed = fileSystem.toBuilder();
      for (int i = 0; i < fileSystem.getPartitionGroupsCount(); i++) {
        if (fileSystem.getPartitionGroups(i) == parent) {
          changed.setPartitionGroups(i, ChildRows.childFor(split, fileSystem.getId(), i));
        }
      }
      CoordinatorStateMachine.put(rows, changed);
      rows.forEachRow(
          HoldKeys.backupReferences(fileSystem.getId()),
          row -> rows.put(row.key(), inherited(row.parse(BackupReferences.parser()), split)));
    }
    rows.put(SplitKeys.split(parent), split.toBuilder().setDone(true).clearMoved());
    CoordinatorStateMachine.nextEpoch(tables, rows);
    return CoordinatorStateMachine.done(parent);
  }

  /** The children continue the parent's log, so a backup includes the same entries of each. */
  private static BackupReferences.Builder inherited(BackupReferences backup, GroupSplit split) {
    List<GroupIndex> applied = new ArrayList<>();
    for (GroupIndex one : backup.getAppliedList()) {
      if (one.getGroup() == split.getParent()) {
        split.getChildrenList().forEach(id -> applied.add(one.toBuilder().setGroup(id).build()));
      } else {
        applied.add(one);
      }
    }
    applied.sort(Comparator.comparingInt(GroupIndex::getGroup));
    return backup.toBuilder().clearApplied().addAllApplied(applied);
  }
}
