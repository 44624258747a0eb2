package io.curvefs.metaserver.coordinator.table;

import static io.curvefs.metaserver.coordinator.table.CoordinatorStateMachine.done;
import static io.curvefs.metaserver.coordinator.table.CoordinatorStateMachine.nextEpoch;
import static io.curvefs.metaserver.coordinator.table.CoordinatorStateMachine.outcome;

import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.AssignBlockGroups;
import io.curvefs.proto.AssignedBlockGroup;
import io.curvefs.proto.BlockGroup;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.PutVolumes;
import io.curvefs.proto.ReleaseBlockGroups;
import io.curvefs.proto.Volume;
import io.curvefs.proto.VolumeAllocation;
import io.curvefs.proto.VolumeStorage;
import io.curvefs.space.VolumeLayout;
import io.curvefs.space.VolumeNumber;
import io.curvefs.space.VolumeSet;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Applies group 0's log entries that change volumes or assign their block groups to Raft groups. A
 * block group has a single row, so it belongs to at most one Raft group.
 *
 * <p>The rows are an {@code AssignedBlockGroup} for each assigned address, an empty marker for each
 * block group that has grown since its Raft group was told its size, and a {@code VolumeAllocation}
 * for each volume.
 */
public final class VolumeEntryApplier {
  /** Maximum number of block groups in one change. */
  public static final int BLOCK_GROUPS_MAX = 1024;

  /** Maximum number of block groups that one change scans for a free one. */
  static final int SCANNED_MAX = 1 << 16;

  /** Maximum number of rows that one change removes. */
  static final int REMOVED_MAX = 10_000;

  private static final int GROWN_MAX = 1_000_000;

  private VolumeEntryApplier() {}

  static CoordinatorOutcome badVolumes(String problem) {
    return outcome(CoordinatorOutcome.Kind.BAD_VOLUMES, problem);
  }

  static CoordinatorOutcome put(PutVolumes put, CoordinatorTables tables, WriteSet rows) {
    FileSystem fileSystem = tables.fileSystem(put.getFileSystem());
    if (fileSystem == null) {
      return outcome(CoordinatorOutcome.Kind.NOT_FOUND);
    }
    if (!takesVolumes(fileSystem)) {
      return outcome(CoordinatorOutcome.Kind.WRONG_STATE);
    }
    String problem = VolumeRules.problem(fileSystem, put.getVolumesList(), tables.fileSystems());
    if (problem != null) {
      return badVolumes(problem);
    }
    VolumeStorage before = fileSystem.getVolumeStorage();
    String quarantine = VolumeRules.quarantineProblem(before, put.getQuarantineSeconds());
    if (quarantine != null) {
      return badVolumes(quarantine);
    }
    VolumeStorage after =
        before.toBuilder()
            .clearVolumes()
            .addAllVolumes(VolumeRules.merged(before.getVolumesList(), put.getVolumesList()))
            .setQuarantineSeconds(
                Math.max(before.getQuarantineSeconds(), put.getQuarantineSeconds()))
            .build();
    if (after.equals(before)) {
      return done(fileSystem.getId());
    }
    for (Volume volume : before.getVolumesList()) {
      if (!after.getVolumesList().contains(volume)) {
        markGrown(fileSystem, volume, rows);
      }
    }
    CoordinatorStateMachine.put(rows, fileSystem.toBuilder().setVolumeStorage(after));
    nextEpoch(tables, rows);
    return done(fileSystem.getId());
  }

  private static boolean takesVolumes(FileSystem fileSystem) {
    return fileSystem.hasVolumeStorage() && fileSystem.getState() != FileSystem.State.DELETING;
  }

  /**
   * Marks a volume's last block group if it was assigned while partial, so that its Raft group
   * learns of the added blocks with its next request for space. The mark is harmless if the block
   * group has not grown.
   */
  private static void markGrown(FileSystem fileSystem, Volume before, WriteSet rows) {
    if (before.getBlocks() % VolumeLayout.GROUP_BLOCKS == 0) {
      return;
    }
    long last = VolumeRules.address(before.getNumber(), VolumeRules.groups(before) - 1);
    if (rows.get(RowKeys.assignedBlockGroup(fileSystem.getId(), last)) != null) {
      rows.put(RowKeys.grownBlockGroup(fileSystem.getId(), last), new byte[0]);
    }
  }

  public static CoordinatorOutcome assign(
      AssignBlockGroups request, long index, CoordinatorTables tables, WriteSet rows) {
    FileSystem fileSystem = tables.fileSystem(request.getFileSystem());
    if (fileSystem == null) {
      return outcome(CoordinatorOutcome.Kind.NOT_FOUND);
    }
    if (!takesVolumes(fileSystem)) {
      return outcome(CoordinatorOutcome.Kind.WRONG_STATE);
    }
    return new BlockGroupAssignment(fileSystem, request, index, rows).run();
  }

  /** Applies one entry that assigns block groups to a Raft group. */
  private static final class BlockGroupAssignment {
    private final FileSystem fileSystem;
    private final AssignBlockGroups request;
    private final long index;
    private final WriteSet rows;
    private final VolumeSet volumes;
    private final int countMax;
    private final CoordinatorOutcome.Builder assigned = CoordinatorOutcome.newBuilder();

    BlockGroupAssignment(
        FileSystem fileSystem, AssignBlockGroups request, long index, WriteSet rows) {
      this.fileSystem = fileSystem;
      this.request = request;
      this.index = index;
      this.rows = rows;
      this.volumes = VolumeSet.of(request.getVolumesList());
      this.countMax =
          Integer.compareUnsigned(request.getCount(), BLOCK_GROUPS_MAX) < 0
              ? request.getCount()
              : BLOCK_GROUPS_MAX;
    }

    CoordinatorOutcome run() {
      request.getReassignList().stream().limit(BLOCK_GROUPS_MAX).forEach(this::reassign);
      int most = assigned.getBlockGroupsCount() + countMax;
      for (RowView.Row mark :
          rows.scan(RowKeys.grownBlockGroups(fileSystem.getId()), null, GROWN_MAX)) {
        if (assigned.getBlockGroupsCount() < most) {
          assignGrown(RowKeys.addressOf(mark.key()));
        }
      }
      int scanned = 0;
      for (Volume volume : fileSystem.getVolumeStorage().getVolumesList()) {
        if (isWanted(volume)) {
          scanned += assignFree(volume, most, SCANNED_MAX - scanned);
        }
      }
      if (assigned.getBlockGroupsCount() == 0 && scanned >= SCANNED_MAX) {
        assigned.setKind(CoordinatorOutcome.Kind.MORE);
      }
      return assigned.build();
    }

    private boolean isWanted(Volume volume) {
      return volume.getPoolSet().equals(request.getPoolSet())
          && volumes.includes(new VolumeNumber(volume.getNumber()));
    }

    private void reassign(long address) {
      Volume volume = volumeOf(address);
      if (volume != null && isOwn(address)) {
        assignBlockGroup(volume, address);
      }
    }

    private void assignGrown(long address) {
      Volume volume = volumeOf(address);
      if (volume != null && isOwn(address) && isWanted(volume)) {
        assignBlockGroup(volume, address);
      }
    }

    private boolean isOwn(long address) {
      AssignedBlockGroup row = assigned(rows, fileSystem.getId(), address);
      return row != null && row.getGroup() == request.getGroup();
    }

    private @Nullable Volume volumeOf(long address) {
      return fileSystem.getVolumeStorage().getVolumesList().stream()
          .filter(volume -> volume.getNumber() == VolumeRules.numberOf(address))
          .findFirst()
          .orElse(null);
    }

    /** Assigns free block groups of the volume and returns the number scanned. */
    private int assignFree(Volume volume, int most, int scannedMax) {
      byte[] key = RowKeys.volumeAllotment(fileSystem.getId(), volume.getNumber());
      long first = freeFrom(rows, key);
      long group = first;
      while (group < VolumeRules.groups(volume)
          && assigned.getBlockGroupsCount() < most
          && group - first < scannedMax) {
        long address = VolumeRules.address(volume.getNumber(), group);
        if (rows.get(RowKeys.assignedBlockGroup(fileSystem.getId(), address)) == null) {
          assignBlockGroup(volume, address);
        }
        group++;
      }
      if (group != first) {
        putFreeFrom(rows, key, group);
      }
      return (int) (group - first);
    }

    private void assignBlockGroup(Volume volume, long address) {
      int blocks = VolumeRules.groupBlocks(volume, VolumeRules.groupOf(address));
      rows.put(
          RowKeys.assignedBlockGroup(fileSystem.getId(), address),
          AssignedBlockGroup.newBuilder()
              .setGroup(request.getGroup())
              .setBlocks(blocks)
              .setAssignmentIndex(index));
      byte[] mark = RowKeys.grownBlockGroup(fileSystem.getId(), address);
      if (rows.get(mark) != null) {
        rows.delete(mark);
      }
      assigned.addBlockGroups(
          BlockGroup.newBuilder()
              .setAddress(address)
              .setBlocks(blocks)
              .setPoolSet(volume.getPoolSet())
              .setAssignmentIndex(index));
    }
  }

  static CoordinatorOutcome release(ReleaseBlockGroups release, WriteSet rows) {
    int fileSystem = release.getFileSystem();
    for (long address : release.getAddressesList()) {
      AssignedBlockGroup row = assigned(rows, fileSystem, address);
      if (row == null
          || row.getGroup() != release.getGroup()
          || (release.getAssignmentIndexMax() != 0
              && Long.compareUnsigned(row.getAssignmentIndex(), release.getAssignmentIndexMax())
                  > 0)) {
        continue;
      }
      rows.delete(RowKeys.assignedBlockGroup(fileSystem, address));
      rows.delete(RowKeys.grownBlockGroup(fileSystem, address));
      byte[] key = RowKeys.volumeAllotment(fileSystem, VolumeRules.numberOf(address));
      if (VolumeRules.groupOf(address) < freeFrom(rows, key)) {
        putFreeFrom(rows, key, VolumeRules.groupOf(address));
      }
    }
    return done(0);
  }

  /** Removes a batch of a file system's block group rows, and returns whether none is left. */
  static boolean removeBatch(int fileSystem, WriteSet rows) {
    int left = REMOVED_MAX;
    for (byte[] table : RowKeys.volumeTablesOf(fileSystem)) {
      List<RowView.Row> found = rows.scan(table, null, left);
      found.forEach(row -> rows.delete(row.key()));
      left -= found.size();
      if (left == 0) {
        return false;
      }
    }
    return true;
  }

  private static @Nullable AssignedBlockGroup assigned(RowView rows, int fileSystem, long address) {
    return rows.get(RowKeys.assignedBlockGroup(fileSystem, address), AssignedBlockGroup.parser());
  }

  private static long freeFrom(RowView rows, byte[] key) {
    byte[] value = rows.get(key);
    return value == null ? 0 : RowView.parse(value, VolumeAllocation.parser()).getFreeFrom();
  }

  private static void putFreeFrom(WriteSet rows, byte[] key, long group) {
    rows.put(key, VolumeAllocation.newBuilder().setFreeFrom(group));
  }
}
