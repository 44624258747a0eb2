package io.curvefs.metaserver.rebuild;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.state.InlineBlockRows;
import io.curvefs.metaserver.state.InodeIndexes;
import io.curvefs.metaserver.state.SharedSliceIndex;
import io.curvefs.metaserver.store.OwnerQuotaKeys;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.metaserver.store.SalvageKeys;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Garbage;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Partition;
import io.curvefs.proto.QueuedUpload;
import io.curvefs.proto.SnapshotMark;
import io.curvefs.runtime.time.WallClock;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/**
 * Makes the rows of a file system consistent within each group, after some groups have lost rows.
 * {@link NamespaceRepair} then makes them consistent between the groups.
 *
 * <p>Invariant: <b>a file that keeps its name has no hole in place of lost data.</b> Its inode
 * records how many bytes its chunks have, which reveals a lost chunk.
 */
record SalvageRepair(
    FileSystem fileSystem, Map<Integer, RebuiltGroup> groups, FileLosses losses, WallClock clock) {
  /** Only root may enter a directory whose permissions are unknown. */
  private static final int RECREATED_MODE = 0700;

  private static final long ROOT = InodeId.ROOT.value();

  private int id() {
    return fileSystem.getId();
  }

  void run() {
    for (RebuiltGroup group : groups.values()) {
      if (group.isSalvaged()) {
        dropForeignRows(group);
        repairFiles(group);
        repairUploadQueue(group);
      }
    }
    groups.values().forEach(this::markSnapshots);
    // The groups' shares of a quota only add up as a whole, so all of them are counted again.
    long[] nextInodes = inodesAfterNames();
    groups.values().forEach(group -> index(group, nextInodes));
  }

  /** An outdated row may be one that a split has given to another group. */
  private void dropForeignRows(RebuiltGroup group) {
    if (!isIn(group, ROOT)) {
      group.deleteAll(OwnerQuotaKeys.limits(id()));
    }
    for (int partition = 0; partition < fileSystem.getPartitionGroupsCount(); partition++) {
      if (fileSystem.getPartitionGroups(partition) != group.id()) {
        group.deleteAll(RowKeys.partition(id(), partition));
      }
    }
    for (byte[] table :
        List.of(
            RowKeys.inodes(id()),
            RowKeys.dentries(id()),
            RowKeys.chunks(id()),
            RowKeys.xattrs(id()),
            RowKeys.inlineBlocks(id()))) {
      group
          .rows()
          .forEachRow(
              table,
              row -> {
                if (!isIn(group, RowKeys.inodeOf(row.key()))) {
                  group.change(rows -> rows.delete(row.key()));
                }
              });
    }
  }

  private boolean isIn(RebuiltGroup group, long inode) {
    int partition = new InodeId(inode).partition();
    return partition < fileSystem.getPartitionGroupsCount()
        && fileSystem.getPartitionGroups(partition) == group.id();
  }

  private void repairFiles(RebuiltGroup group) {
    RowView rows = group.rows();
    rows.forEachRow(RowKeys.inodes(id()), row -> repair(group, row.parse(Inode.parser())));
    if (isIn(group, ROOT)) {
      recreateIfLost(group, ROOT);
    }
    rows.forEachRow(
        RowKeys.dentries(id()), row -> recreateIfLost(group, RowKeys.inodeOf(row.key())));
    rows.forEachRow(
        RowKeys.xattrs(id()),
        row -> {
          if (!exists(group, RowKeys.inodeOf(row.key()))) {
            group.change(changes -> changes.delete(row.key()));
          }
        });
    rows.forEachRow(
        RowKeys.chunks(id()),
        row -> {
          long inode = RowKeys.inodeOf(row.key());
          if (!exists(group, inode) && !isDeleted(group, inode)) {
            byte[] key = RowKeys.garbage(id(), inode, group.skipEntries(1));
            group.change(changes -> changes.put(key, Garbage.newBuilder().setWholeInode(true)));
          }
        });
  }

  private boolean exists(RebuiltGroup group, long inode) {
    return group.rows().get(RowKeys.inode(id(), inode)) != null;
  }

  /** Whether a file's chunks are queued for the garbage collector. */
  private boolean isDeleted(RebuiltGroup group, long inode) {
    Row last =
        group
            .rows()
            .lower(RowKeys.garbageOf(id(), inode), RowKeys.garbage(id(), inode, Long.MAX_VALUE));
    return last != null && last.parse(Garbage.parser()).getWholeInode();
  }

  private void repair(RebuiltGroup group, Inode stored) {
    long inode = stored.getId();
    if (isDeleted(group, inode)) {
      group.deleteAll(RowKeys.inode(id(), inode));
      return;
    }
    noteDoubt(group, inode);
    Inode.Builder repaired = stored.toBuilder();
    if (stored.getType() == FileType.DIRECTORY && stored.getNlink() == 0) {
      group.deleteAll(RowKeys.dentries(id(), inode));
    } else if (stored.getType() == FileType.DIRECTORY) {
      countEntries(group, repaired);
      if (repaired.getEntries() < stored.getEntries()) {
        losses.add(inode, FileLoss.LOST_NAMES);
      }
    } else if (stored.getType() == FileType.REGULAR) {
      checkChunks(group, repaired);
    }
    if (!repaired.build().equals(stored)) {
      group.change(rows -> rows.put(RowKeys.inode(id(), inode), repaired));
    }
  }

  private void noteDoubt(RebuiltGroup group, long inode) {
    if (group.rows().get(SalvageKeys.doubtful(id(), inode)) != null) {
      losses.add(inode, FileLoss.DOUBTFUL);
    }
  }

  private void countEntries(RebuiltGroup group, Inode.Builder directory) {
    directory.setEntries(0).setNlink(2);
    group
        .rows()
        .forEachRow(
            RowKeys.dentries(id(), directory.getId()),
            row -> {
              boolean isDirectory = row.parse(Dentry.parser()).getType() == FileType.DIRECTORY;
              directory
                  .setEntries(directory.getEntries() + 1)
                  .setNlink(directory.getNlink() + (isDirectory ? 1 : 0));
            });
  }

  private void checkChunks(RebuiltGroup group, Inode.Builder file) {
    long[] allocated = {0};
    group
        .rows()
        .forEachRow(
            RowKeys.chunks(id(), file.getId()),
            row -> allocated[0] += InodeIndexes.allocatedBytes(row.parse(Chunk.parser())));
    if (allocated[0] != file.getAllocated()) {
      losses.add(file.getId(), FileLoss.INCOMPLETE);
      file.setAllocated(allocated[0]);
      if (file.hasTrashed()) { // it must not be restored under its name
        file.clearTrashed().setNlink(1);
      }
      if (file.getExtras().hasSnapshot()) { // it must be removable from its new place
        file.getExtrasBuilder().clearSnapshot();
      }
    }
  }

  private void recreateIfLost(RebuiltGroup group, long directory) {
    if (!exists(group, directory)) {
      Inode.Builder inode = NamespaceRepair.newDirectory(directory, RECREATED_MODE, clock);
      countEntries(group, inode);
      group.change(rows -> rows.put(RowKeys.inode(id(), directory), inode));
      losses.add(directory, FileLoss.LOST_ATTRIBUTES);
      noteDoubt(group, directory);
    }
  }

  /** A snapshot could not be deleted if a recreated directory in it lacked the mark. */
  private void markSnapshots(RebuiltGroup group) {
    group
        .rows()
        .forEachRow(
            RowKeys.inodes(id()),
            row -> {
              Inode inode = row.parse(Inode.parser());
              if (inode.getType() == FileType.DIRECTORY && inode.getExtras().hasSnapshot()) {
                markSubdirectories(group, inode.getId());
              }
            });
  }

  private void markSubdirectories(RebuiltGroup group, long directory) {
    group
        .rows()
        .forEachRow(
            RowKeys.dentries(id(), directory),
            row -> {
              Dentry entry = row.parse(Dentry.parser());
              if (entry.getType() == FileType.DIRECTORY
                  && losses.get(entry.getChild()).contains(FileLoss.LOST_ATTRIBUTES)) {
                mark(entry.getChild());
              }
            });
  }

  private void mark(long recreated) {
    int partition = new InodeId(recreated).partition();
    RebuiltGroup group =
        Objects.requireNonNull(groups.get(fileSystem.getPartitionGroups(partition)));
    byte[] key = RowKeys.inode(id(), recreated);
    Inode.Builder inode = Objects.requireNonNull(group.rows().get(key, Inode.parser())).toBuilder();
    if (!inode.getExtras().hasSnapshot()) {
      inode.getExtrasBuilder().setSnapshot(SnapshotMark.getDefaultInstance());
      group.change(rows -> rows.put(key, inode));
      markSubdirectories(group, recreated);
    }
  }

  /** Queues each inline block again, and notes the files whose queued blocks are gone. */
  private void repairUploadQueue(RebuiltGroup group) {
    InlineBlockRows blocks = new InlineBlockRows(group.rows(), id());
    group
        .rows()
        .forEachRow(
            RowKeys.uploadQueue(id()),
            row -> {
              QueuedUpload upload = row.parse(QueuedUpload.parser());
              if (blocks.block(upload.getInode(), upload.getSlice()) == null
                  && blocks.isReferenced(upload)
                  && !losses.get(upload.getInode()).contains(FileLoss.INCOMPLETE)) {
                losses.add(upload.getInode(), FileLoss.UNREADABLE);
              }
            });
    group.deleteAll(RowKeys.uploadQueue(id()));
    group.deleteAll(RowKeys.uploadQueueStart(id()));
    group
        .rows()
        .forEachRow(
            RowKeys.inlineBlocks(id()),
            row -> {
              long index = group.skipEntries(1);
              group.change(rows -> InlineBlockRows.requeue(rows, id(), row, index));
            });
  }

  /** Returns for each partition the inode number after the greatest that a name refers to. */
  private long[] inodesAfterNames() {
    long[] next = new long[fileSystem.getPartitionGroupsCount()];
    Arrays.setAll(next, partition -> ((long) partition << InodeId.PARTITION_SHIFT) + 1);
    for (RebuiltGroup group : groups.values()) {
      group
          .rows()
          .forEachRow(
              RowKeys.dentries(id()),
              row -> {
                InodeId child = new InodeId(row.parse(Dentry.parser()).getChild());
                if (child.partition() < next.length) {
                  next[child.partition()] = Math.max(next[child.partition()], child.value() + 1);
                }
              });
    }
    return next;
  }

  private void index(RebuiltGroup group, long[] nextInodes) {
    InodeIndexes.tables(id()).forEach(group::deleteAll);
    for (int partition = 0; partition < nextInodes.length; partition++) {
      if (fileSystem.getPartitionGroups(partition) == group.id()) {
        byte[] key = RowKeys.partition(id(), partition);
        Partition stored =
            Objects.requireNonNullElse(
                group.rows().get(key, Partition.parser()), Partition.getDefaultInstance());
        Partition.Builder empty =
            stored.toBuilder()
                .setNextInode(Math.max(stored.getNextInode(), nextInodes[partition]))
                .clearInodes()
                .clearBytes()
                .clearTrashedInodes()
                .clearTrashedBytes();
        group.change(rows -> rows.put(key, empty));
      }
    }
    group
        .rows()
        .forEachRow(
            RowKeys.inodes(id()),
            row -> {
              if (isIn(group, RowKeys.inodeOf(row.key()))) { // otherwise the rebuild fails later
                group.change(rows -> InodeIndexes.add(rows, id(), row.parse(Inode.parser())));
              }
            });
    group
        .rows()
        .forEachRow(
            RowKeys.chunks(id()),
            row -> {
              Chunk chunk = row.parse(Chunk.parser());
              if (chunk.getShared()) {
                group.change(
                    rows -> SharedSliceIndex.add(rows, id(), RowKeys.inodeOf(row.key()), chunk));
              }
            });
  }
}
