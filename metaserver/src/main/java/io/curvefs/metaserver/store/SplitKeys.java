package io.curvefs.metaserver.store;

import io.curvefs.id.InodeId;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;

/** The part of {@link RowKeys} for splitting a Raft group. */
public final class SplitKeys {
  /** The tables whose keys start with the file system and the inode that the row belongs to. */
  private static final byte[] BY_INODE = {
    RowKeys.INODE,
    RowKeys.DENTRY,
    RowKeys.CHUNK,
    RowKeys.INLINE_BLOCK,
    RowKeys.XATTR,
    RowKeys.FILE_LOCKS,
    RowKeys.RECOUNT,
    RowKeys.GARBAGE,
    RowKeys.PENDING_TRUNCATION,
    RowKeys.ORPHAN,
    RowKeys.TRASH_USAGE
  };

  /** The indexes that can be long, and whose keys end with the inode. */
  private static final byte[] LONG_INDEXES = {
    RowKeys.SHARED_SLICE, RowKeys.TRASHED_NAME, RowKeys.TRASHED_TIME, RowKeys.TRASH_DEADLINE
  };

  private SplitKeys() {}

  /** Key of the {@code SealGroup} of a data group that is being split. */
  public static byte[] seal() {
    return new byte[] {RowKeys.SEAL};
  }

  public static byte[] ancestors() {
    return new byte[] {RowKeys.ANCESTORS};
  }

  /** Key of the marker that a group may still have {@linkplain #isForeign foreign} rows. */
  public static byte[] foreignRowsMarker() {
    return new byte[] {RowKeys.FOREIGN_ROWS};
  }

  /** Key of the coordinator's {@code GroupSplit}. */
  public static byte[] split(int parent) {
    return RowKeys.table(RowKeys.SPLIT, parent);
  }

  public static byte[] splits() {
    return new byte[] {RowKeys.SPLIT};
  }

  /** Returns the number in the key of a partition's own row. */
  public static int partitionOf(byte[] partitionKey) {
    return ByteBuffer.wrap(partitionKey).getInt(1 + 4);
  }

  /** Returns the rows of a partition's inodes in all tables that are ordered by inode. */
  public static List<KeyRange> rangesOf(int fileSystem, int partition) {
    long first = (long) partition << InodeId.PARTITION_SHIFT;
    long end = first + (1L << InodeId.PARTITION_SHIFT);
    List<KeyRange> ranges = new ArrayList<>();
    for (byte table : BY_INODE) {
      ranges.add(
          new KeyRange(
              RowKeys.key(table, fileSystem, first, 0).array(),
              RowKeys.key(table, fileSystem, end, 0).array()));
    }
    return ranges;
  }

  /** Returns the prefixes of the tables that can have {@linkplain #isForeign foreign} rows. */
  public static List<byte[]> longIndexes() {
    List<byte[]> prefixes = new ArrayList<>();
    for (byte table : LONG_INDEXES) {
      prefixes.add(new byte[] {table});
    }
    return prefixes;
  }

  /** Whether a row is an index entry that a split has left behind, for another group's inode. */
  public static boolean isForeign(RowView rows, byte[] key) {
    for (byte table : LONG_INDEXES) {
      if (key[0] == table) {
        InodeId inode = new InodeId(ByteBuffer.wrap(key).getLong(key.length - Long.BYTES));
        return rows.get(RowKeys.partition(RowKeys.fileSystemOf(key), inode.partition())) == null;
      }
    }
    return false;
  }
}
