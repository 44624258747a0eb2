package io.curvefs.metaserver.state;

import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.ChunkOrBuilder;
import io.curvefs.proto.GetSharedSlices;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.Slice;
import io.curvefs.slice.ReferencedObjectSet;
import java.nio.ByteBuffer;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.LongPredicate;
import org.jspecify.annotations.Nullable;

/**
 * An index, by slice, of the objects that a group's shared chunks reference. Needed because an
 * object that one file has released may still be used by another. Invariant: there is one row for
 * each slice of each shared chunk.
 */
public final class SharedSliceIndex {
  private static final int ROWS_PER_SCAN = 64;

  private SharedSliceIndex() {}

  /** Returns the keys of a chunk's index rows. */
  public static List<byte[]> keysOf(int fileSystem, long inode, ChunkOrBuilder chunk) {
    return slicesOf(chunk).stream()
        .map(slice -> RowKeys.sharedSlice(fileSystem, slice.getId(), inode))
        .toList();
  }

  private static List<Slice> slicesOf(ChunkOrBuilder chunk) {
    return chunk.getShared()
        ? ReferencedObjectSet.of(chunk.getExtentsList()).toSlices()
        : List.of();
  }

  /** Adds the index rows of a chunk that had none. */
  public static void add(WriteSet rows, int fileSystem, long inode, ChunkOrBuilder chunk) {
    for (Slice slice : slicesOf(chunk)) {
      rows.put(RowKeys.sharedSlice(fileSystem, slice.getId(), inode), slice.toByteArray());
    }
  }

  /** Updates the index after a chunk has changed. */
  static void update(
      WriteSet rows, int fileSystem, long inode, Chunk before, ChunkOrBuilder after) {
    Set<Slice> had = new HashSet<>(slicesOf(before));
    List<Slice> added = slicesOf(after).stream().filter(slice -> !had.remove(slice)).toList();
    had.forEach(slice -> rows.delete(RowKeys.sharedSlice(fileSystem, slice.getId(), inode)));
    added.forEach(
        slice ->
            rows.put(RowKeys.sharedSlice(fileSystem, slice.getId(), inode), slice.toByteArray()));
  }

  /** Records that a file starts to reference another file's objects in this entry. */
  static void recordSharing(WriteSet rows, int fileSystem, long logIndex) {
    rows.put(
        RowKeys.lastSharing(fileSystem), ByteBuffer.allocate(Long.BYTES).putLong(logIndex).array());
  }

  /** Parses the row that {@link #recordSharing} writes; 0 if there is none. */
  public static long lastSharing(byte @Nullable [] row) {
    return row == null ? 0 : ByteBuffer.wrap(row).getLong();
  }

  /**
   * Reports which blocks of the given slices are still referenced. Ignores removed files, although
   * their index rows still exist.
   */
  public static ParticipateReply findReferenced(RowView rows, GetSharedSlices request) {
    return findReferenced(rows, request, inode -> exists(rows, request.getFileSystem(), inode));
  }

  static boolean exists(RowView rows, int fileSystem, long inode) {
    return rows.get(RowKeys.inode(fileSystem, inode)) != null;
  }

  /** Reports which blocks the chosen inodes reference, be they removed or not. */
  static ParticipateReply findReferenced(
      RowView rows, GetSharedSlices request, LongPredicate inodes) {
    int fileSystem = request.getFileSystem();
    // read first, so that later sharing is detected
    byte[] last = rows.get(RowKeys.lastSharing(fileSystem));
    ParticipateReply.Builder reply =
        ParticipateReply.newBuilder().setLastSharing(lastSharing(last));
    for (Slice slice : request.getSlicesList()) {
      int used = used(rows, fileSystem, slice, inodes);
      if (used != 0) {
        reply.addUsed(slice.toBuilder().setBlocks(used));
      }
    }
    return reply.build();
  }

  /** See {@code GetShared.list_holders}. The reply ends with the slice that fills it. */
  static ReadReply listHolders(RowView rows, int fileSystem, List<Slice> slices, int holdersMax) {
    ReadReply.Builder reply = ReadReply.newBuilder();
    int processed = 0;
    while (processed < slices.size() && reply.getHoldersCount() < holdersMax) {
      addHolders(rows, fileSystem, slices.get(processed++), holdersMax, reply);
    }
    return reply.setIdsProcessed(processed).build();
  }

  /** Beyond the maximum, inode 0 stands for the other holders. */
  private static void addHolders(
      RowView rows, int fileSystem, Slice slice, int holdersMax, ReadReply.Builder reply) {
    byte[] prefix = RowKeys.sharedSlice(fileSystem, slice.getId());
    int onlyInSnapshots = slice.getBlocks();
    byte[] after = null;
    for (int limit = 2, seen = 0; seen < holdersMax; seen += limit, limit = ROWS_PER_SCAN) {
      List<RowView.Row> some = rows.scan(prefix, after, limit);
      for (RowView.Row row : some) {
        long id = RowKeys.inodeOfSharedSlice(row.key());
        Inode inode = rows.get(RowKeys.inode(fileSystem, id), Inode.parser());
        if (inode != null) {
          int blocks = row.parse(Slice.parser()).getBlocks();
          reply.addHoldersBuilder().setSlice(slice.getId()).setInode(id).setBlocks(blocks);
          onlyInSnapshots &= inode.getExtras().hasSnapshot() ? -1 : ~blocks;
        }
        after = row.key();
      }
      if (some.size() < limit || onlyInSnapshots == 0) {
        return;
      }
    }
    reply.addHoldersBuilder().setSlice(slice.getId()).setBlocks(onlyInSnapshots);
  }

  private static int used(RowView rows, int fileSystem, Slice slice, LongPredicate inodes) {
    byte[] prefix = RowKeys.sharedSlice(fileSystem, slice.getId());
    int used = 0;
    byte[] after = null;
    // The first row usually decides, however many clones the slice has.
    for (int limit = 2; ; limit = ROWS_PER_SCAN) {
      List<RowView.Row> some = rows.scan(prefix, after, limit);
      for (RowView.Row row : some) {
        if (inodes.test(RowKeys.inodeOfSharedSlice(row.key()))) {
          used |= row.parse(Slice.parser()).getBlocks() & slice.getBlocks();
        }
        if (used == slice.getBlocks()) {
          return used;
        }
        after = row.key();
      }
      if (some.size() < limit) {
        return used;
      }
    }
  }
}
