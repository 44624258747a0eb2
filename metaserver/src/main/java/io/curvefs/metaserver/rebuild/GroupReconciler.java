package io.curvefs.metaserver.rebuild;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.hold.HoldTable;
import io.curvefs.metaserver.rebuild.RebuildReport.FileSystemRepairs;
import io.curvefs.metaserver.rebuild.RebuildReport.GroupSource;
import io.curvefs.metaserver.state.InodeNumbering;
import io.curvefs.metaserver.store.HoldKeys;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.BackupReferences;
import io.curvefs.proto.Cluster;
import io.curvefs.proto.CreatePartition;
import io.curvefs.proto.DropFileSystem;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FinishTransaction;
import io.curvefs.proto.GroupIndex;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.ObjectHold;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.PreparedTransaction;
import io.curvefs.proto.Timestamp;
import io.curvefs.proto.TransactionId;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Turns replicas that lag by different amounts into a state that a cluster could have had at one
 * instant. Unless it is salvaged, each replica is consistent in itself, so only what spans groups
 * needs a repair.
 *
 * @param coordinator the rows of group 0, which receive its changes
 * @param groups the data groups, by id
 */
record GroupReconciler(WriteSet coordinator, Map<Integer, RebuiltGroup> groups, WallClock clock) {
  /** Session ids follow the clock, but a burst of mounts may have run ahead of it. */
  private static final int SESSIONS_SKIPPED = 1 << 16;

  /** Receives each path that the salvage of a group has affected. */
  @FunctionalInterface
  interface LossListener {
    void onLoss(String fileSystem, String path, FileLoss loss);
  }

  /**
   * Handles held backups that are more recent than a group's replica. Call it first.
   *
   * <p>The group's log continues after the backup's index, because garbage below that index is not
   * retained. The file system forgets that an automatic backup is its own, so the cluster finds it
   * as a later history and does not replace it.
   *
   * @return the names of the file systems with such an automatic backup
   */
  List<String> yieldToLaterBackups() {
    Map<Integer, Long> gaps = new TreeMap<>();
    List<String> behind = new ArrayList<>();
    for (FileSystem fileSystem : fileSystems()) {
      boolean isBehind = false;
      for (ObjectHold hold : fileSystem.getHolds().getHoldsList()) {
        byte[] key = HoldKeys.backupReferences(fileSystem.getId(), hold.getId());
        BackupReferences backup = coordinator.get(key, BackupReferences.parser());
        for (GroupIndex view : backup == null ? List.<GroupIndex>of() : backup.getAppliedList()) {
          RebuiltGroup group = groups.get(view.getGroup());
          if (group != null && view.getIndex() > group.appliedIndex()) {
            gaps.merge(group.id(), view.getIndex() - group.appliedIndex(), Math::max);
            isBehind |= hold.getKind() == ObjectHold.Kind.AUTOMATIC_BACKUP;
          }
        }
      }
      if (isBehind) {
        FileSystem.Builder changed = fileSystem.toBuilder();
        changed.getBucketBackupBuilder().clearName().clearStarted();
        coordinator.put(RowKeys.fileSystem(fileSystem.getId()), changed);
        behind.add(fileSystem.getName());
      }
    }
    groups.values().forEach(group -> group.skipEntries(gaps.getOrDefault(group.id(), 0L)));
    return behind;
  }

  private List<FileSystem> fileSystems() {
    List<FileSystem> all = new ArrayList<>();
    coordinator.forEachRow(RowKeys.fileSystems(), row -> all.add(row.parse(FileSystem.parser())));
    return all;
  }

  /** Finishes transactions, and moves the counters past the ids that lost replicas assigned. */
  void finishTransactionsAndSkipIds() {
    Cluster.Builder cluster = cluster();
    int session =
        Math.max(cluster.getNextSession(), clock.idSeconds() + cluster.getSessionIdOffset());
    for (RebuiltGroup group : groups.values()) {
      group.rows().forEachRow(RowKeys.prepared(), row -> finish(group, row));
      group.deleteAll(RowKeys.lock(new byte[0])); // only those of lost transactions are left
      Row newest = group.rows().lower(RowKeys.sessions(), RowKeys.session(Integer.MAX_VALUE));
      session = Math.max(session, newest == null ? 0 : RowKeys.numberOf(newest.key()));
    }
    coordinator.put(RowKeys.cluster(), cluster.setNextSession(session + SESSIONS_SKIPPED));
  }

  /**
   * Makes the salvaged groups consistent in themselves. Every file system gets a hold, because a
   * lost row may refer to any of its objects or blocks. Call it after the transactions are
   * finished.
   */
  void repairSalvaged(ScratchRows scratch) {
    for (FileSystem fileSystem : fileSystems()) {
      if (fileSystem.getState() == FileSystem.State.ACTIVE
          && groups.values().stream()
              .anyMatch(
                  group ->
                      group.isSalvaged()
                          && fileSystem.getPartitionGroupsList().contains(group.id()))) {
        new SalvageRepair(fileSystem, groups, new FileLosses(fileSystem.getId(), scratch), clock)
            .run();
        if (fileSystem.hasVolumeStorage()) {
          new VolumeSpaceRepair(fileSystem, coordinator, groups, scratch).run();
        }
        HoldTable.placeForSalvage(fileSystem, clock, coordinator);
      }
    }
  }

  /** Makes the partitions skip the inode numbers that lost replicas may have assigned. */
  void skipInodeNumbers(List<GroupSource> sources) {
    for (GroupSource source : sources) {
      RebuiltGroup group = groups.get(source.group());
      if (group != null) {
        Timestamp known =
            group.isSalvaged() ? null : source.lastChange(); // its counters may be older
        WallClock saved = () -> Objects.requireNonNullElse(known, Timestamp.getDefaultInstance());
        group.change(rows -> InodeNumbering.markRolledBack(rows, saved.idSeconds()));
      }
    }
    for (FileSystem fileSystem : fileSystems()) {
      coordinator.put(
          RowKeys.fileSystem(fileSystem.getId()),
          fileSystem.toBuilder().setHasEarlierHistory(true).setRestoredMillis(clock.millis()));
    }
  }

  private Cluster.Builder cluster() {
    return Objects.requireNonNull(coordinator.get(RowKeys.cluster(), Cluster.parser())).toBuilder();
  }

  /** A home that has already forgotten its decision leaves half a change for the repairs. */
  private void finish(RebuiltGroup group, Row prepared) {
    TransactionId id = prepared.parse(PreparedTransaction.parser()).getId();
    RebuiltGroup home = groups.get(id.getHomeGroup());
    boolean commit = home != null && home.rows().get(RowKeys.decision(id)) != null;
    FinishTransaction.Builder finish = FinishTransaction.newBuilder().setId(id);
    try {
      group.apply(LogEntry.newBuilder().setFinish(finish.setCommit(commit)));
    } catch (IllegalStateException e) {
      if (!group.isSalvaged()) {
        throw e;
      }
      group.apply(LogEntry.newBuilder().setFinish(finish.setCommit(false))); // it needs a lost row
    }
  }

  /**
   * Drops the rows of file systems that the coordinator does not know, and returns their number.
   */
  int dropUnknownFileSystems() {
    SortedSet<Integer> unknown = new TreeSet<>();
    for (RebuiltGroup group : groups.values()) {
      group
          .rows()
          .forEachRow(RowKeys.partitions(), row -> unknown.add(RowKeys.fileSystemOf(row.key())));
    }
    unknown.removeIf(id -> coordinator.get(RowKeys.fileSystem(id)) != null);
    for (int id : unknown) {
      groups.values().forEach(group -> drop(group, id));
      Cluster.Builder cluster = cluster();
      coordinator.put(
          RowKeys.cluster(),
          cluster.setNextFileSystem(Math.max(cluster.getNextFileSystem(), id + 1)));
    }
    return unknown.size();
  }

  private static void drop(RebuiltGroup group, int fileSystem) {
    ByteString after = ByteString.EMPTY;
    Outcome outcome;
    do {
      DropFileSystem.Builder step =
          DropFileSystem.newBuilder().setFileSystem(fileSystem).setAfter(after);
      outcome = group.apply(LogEntry.newBuilder().setDropFileSystem(step));
      after = outcome.getDropped();
    } while (outcome.getKind() == Outcome.Kind.MORE);
  }

  /**
   * Repairs the active file systems. The coordinator finishes creating or deleting the others.
   *
   * @param progress receives the number of rows read so far in the current file system
   * @param listener null unless a group is salvaged
   */
  List<FileSystemRepairs> repairFileSystems(
      ScratchRows scratch, LongConsumer progress, @Nullable LossListener listener)
      throws IOException {
    List<FileSystemRepairs> repairs = new ArrayList<>();
    for (FileSystem fileSystem : fileSystems()) {
      if (fileSystem.getState() == FileSystem.State.ACTIVE) {
        matchPartitions(fileSystem);
        repairs.add(
            new NamespaceRepair(fileSystem, groups, scratch, clock, progress, listener).run());
        new SharedObjectRepair(fileSystem.getId(), groups.values(), scratch).run();
      }
    }
    return repairs;
  }

  private void matchPartitions(FileSystem fileSystem) throws IOException {
    int count = fileSystem.getPartitionGroupsCount();
    for (RebuiltGroup group : groups.values()) {
      for (int index = 0; index < count; index++) {
        if (fileSystem.getPartitionGroups(index) == group.id()) {
          CreatePartition.Builder create =
              CreatePartition.newBuilder()
                  .setFileSystem(fileSystem.getId())
                  .setPartition(index)
                  .setPendingWrites(fileSystem.getWriteBack() != FileSystem.WriteBack.UNUSED);
          group.apply(LogEntry.newBuilder().setCreatePartition(create));
        }
      }
      byte[] lastKnown = RowKeys.inode(fileSystem.getId(), (long) count << InodeId.PARTITION_SHIFT);
      if (!group.rows().scan(RowKeys.inodes(fileSystem.getId()), lastKnown, 1).isEmpty()) {
        throw new IOException(
            ("the replica of group 0 is older than partitions of '%s' in group %d: add a newer"
                    + " replica with --from, or recover from a backup")
                .formatted(fileSystem.getName(), group.id()));
      }
    }
  }
}
