package io.curvefs.metaserver.partition;

import io.curvefs.metaserver.store.Keys;
import io.curvefs.metaserver.store.View;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.AskShared;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.ChunkOrBuilder;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.Slice;
import io.curvefs.slice.BlockSet;
import java.nio.ByteBuffer;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * Which objects the shared chunks of a group refer to, by slice: objects that one file has let go
 * of may be another's still. Invariant: a row for each slice of each shared chunk.
 */
public final class SharedSlices {
  private static final int ROWS_PER_SCAN = 64;

  private SharedSlices() {}

  /** The rows of a chunk. */
  public static List<byte[]> keysOf(int fileSystem, long inode, ChunkOrBuilder chunk) {
    return slicesOf(chunk).stream()
        .map(slice -> Keys.sharedSlice(fileSystem, slice.getId(), inode))
        .toList();
  }

  private static List<Slice> slicesOf(ChunkOrBuilder chunk) {
    return chunk.getShared() ? BlockSet.of(chunk.getExtentsList()).toSlices() : List.of();
  }

  /** A chunk has become another. */
  static void follow(
      WriteSet rows, int fileSystem, long inode, Chunk before, ChunkOrBuilder after) {
    Set<Slice> had = new HashSet<>(slicesOf(before));
    List<Slice> added = slicesOf(after).stream().filter(slice -> !had.remove(slice)).toList();
    had.forEach(slice -> rows.delete(Keys.sharedSlice(fileSystem, slice.getId(), inode)));
    added.forEach(
        slice -> rows.put(Keys.sharedSlice(fileSystem, slice.getId(), inode), slice.toByteArray()));
  }

  /** A file takes objects of another in this entry. */
  static void taken(WriteSet rows, int fileSystem, long logIndex) {
    rows.put(
        Keys.lastSharing(fileSystem), ByteBuffer.allocate(Long.BYTES).putLong(logIndex).array());
  }

  /** Files that are gone refer to nothing, although their rows are still there. */
  public static ParticipateReply answer(View rows, AskShared ask) {
    int fileSystem = ask.getFileSystem();
    byte[] last = rows.get(Keys.lastSharing(fileSystem)); // first: what comes later is noticed
    ParticipateReply.Builder reply =
        ParticipateReply.newBuilder()
            .setLastSharing(last == null ? 0 : ByteBuffer.wrap(last).getLong());
    for (Slice slice : ask.getSlicesList()) {
      int used = used(rows, fileSystem, slice);
      if (used != 0) {
        reply.addUsed(slice.toBuilder().setBlocks(used));
      }
    }
    return reply.build();
  }

  private static int used(View rows, int fileSystem, Slice slice) {
    byte[] prefix = Keys.sharedSlice(fileSystem, slice.getId());
    int used = 0;
    byte[] after = null;
    while (used != slice.getBlocks()) {
      List<View.Row> some = rows.scan(prefix, after, ROWS_PER_SCAN);
      for (View.Row row : some) {
        if (rows.get(Keys.inode(fileSystem, Keys.inodeOfSharedSlice(row.key()))) != null) {
          used |= View.parse(row.value(), Slice.parser()).getBlocks() & slice.getBlocks();
        }
        after = row.key();
      }
      if (some.size() < ROWS_PER_SCAN) {
        break;
      }
    }
    return used;
  }
}
