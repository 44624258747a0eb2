package io.curvefs.metaserver.state;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.store.OwnerQuotaKeys;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Partition;
import java.util.List;
import java.util.Objects;

/**
 * Computes the rows that only index or count a file system's inodes and chunks, for a group that
 * has lost rows. The appliers keep the same rows current.
 */
public final class InodeIndexes {
  private static final byte[] EMPTY_VALUE = new byte[0];

  private InodeIndexes() {}

  /** Returns the prefixes of the tables that must be empty before the first {@link #add}. */
  public static List<byte[]> tables(int fileSystem) {
    return List.of(
        RowKeys.orphans(fileSystem),
        RowKeys.trashedNames(fileSystem),
        RowKeys.trashedTimes(fileSystem),
        RowKeys.trashDeadlines(fileSystem),
        RowKeys.trashUsages(fileSystem),
        RowKeys.pendingWrites(fileSystem),
        RowKeys.pendingTruncations(fileSystem),
        RowKeys.quotaUses(fileSystem),
        OwnerQuotaKeys.uses(fileSystem),
        RowKeys.sharedSlices(fileSystem));
  }

  /** Indexes an inode, and adds it to the counters of its quotas and of its partition. */
  public static void add(WriteSet rows, int fileSystem, Inode inode) {
    long id = inode.getId();
    byte[] key = RowKeys.partition(fileSystem, new InodeId(id).partition());
    Partition partition = Objects.requireNonNull(rows.get(key, Partition.parser()));
    rows.put(
        key,
        partition.toBuilder()
            .setInodes(partition.getInodes() + 1)
            .setBytes(partition.getBytes() + InodeRowUpdater.partitionBytesOf(inode))
            .setNextInode(Math.max(partition.getNextInode(), id + 1)));
    QuotaRows.count(rows, fileSystem, inode, 1);
    if (OwnerQuotaRows.isCounted(partition, id)) {
      OwnerQuotaRows.change(rows, fileSystem, null, inode);
    }
    PendingWriteRows.add(rows, fileSystem, inode);
    if (inode.getPendingTruncationsCount() > 0) {
      rows.put(RowKeys.pendingTruncation(fileSystem, id), EMPTY_VALUE);
    }
    if (inode.hasTrashed()) {
      InodeRowUpdater inodes = new InodeRowUpdater(rows, fileSystem, inode.getCtime(), 0, 0);
      try {
        new TrashTable(rows, fileSystem, inodes).index(inode.toBuilder());
      } catch (StalePlanException e) {
        throw new IllegalStateException("the partition was just there", e);
      }
    } else if (inode.getNlink() == 0) {
      rows.put(RowKeys.orphan(fileSystem, id), EMPTY_VALUE);
    }
  }

  /** Returns a chunk's part of {@code Inode.allocated}. */
  public static long allocatedBytes(Chunk chunk) {
    return ChunkTable.allocated(chunk);
  }
}
