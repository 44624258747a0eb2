package io.curvefs.objectstore;

import io.curvefs.id.SliceId;
import io.curvefs.proto.Extent;
import io.curvefs.slice.ChunkLayout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** Copies the visible extents of a chunk into one new slice, for compaction. Not thread-safe. */
public final class SliceCopier {
  /**
   * Number of recently read source objects to cache, because later extents of the chunk may need
   * them again.
   */
  private static final int SOURCES_KEPT = 4;

  /** Buffer in which a new block is assembled from the source objects. */
  private final ByteBuffer block = ByteBuffer.allocateDirect(ChunkLayout.BLOCK_BYTES);

  /** Checked before each object is written; throws to abort the copy. */
  @FunctionalInterface
  public interface WriteGuard {
    void require() throws IOException;
  }

  /** Returns the visible extents remapped to the new slice, with adjacent extents merged. */
  public static List<Extent> remap(List<Extent> visible, SliceId slice) {
    int length = visible.stream().mapToInt(Extent::getLength).sum();
    List<Extent> placed = new ArrayList<>();
    int offset = 0;
    for (Extent piece : visible) {
      Extent last = placed.isEmpty() ? null : placed.get(placed.size() - 1);
      if (last != null && last.getChunkOffset() + last.getLength() == piece.getChunkOffset()) {
        placed.set(
            placed.size() - 1,
            last.toBuilder().setLength(last.getLength() + piece.getLength()).build());
      } else {
        placed.add(
            Extent.newBuilder()
                .setChunkOffset(piece.getChunkOffset())
                .setLength(piece.getLength())
                .setSlice(slice.value())
                .setSliceOffset(offset)
                .setSliceLength(length)
                .build());
      }
      offset += piece.getLength();
    }
    return placed;
  }

  /**
   * Writes the objects that {@link #remap} references. After a failure, any subset of them may
   * exist.
   *
   * @param uuid the file system's UUID
   */
  public void write(
      ObjectStore store, String uuid, List<Extent> visible, SliceId slice, WriteGuard guard)
      throws IOException {
    SourceObjectCache sources = new SourceObjectCache(store);
    block.clear();
    int index = 0;
    for (Extent piece : visible) {
      int done = 0;
      while (done < piece.getLength()) {
        int from = piece.getSliceOffset() + done;
        int oldIndex = from / ChunkLayout.BLOCK_BYTES;
        int oldLength = ChunkLayout.blockLength(piece.getSliceLength(), oldIndex);
        int within = from - oldIndex * ChunkLayout.BLOCK_BYTES;
        int count =
            Math.min(Math.min(piece.getLength() - done, oldLength - within), block.remaining());
        ByteBuffer source =
            sources.read(ObjectKeys.block(uuid, piece.getSlice(), oldIndex, oldLength), oldLength);
        block.put(source.slice(within, count));
        done += count;
        if (!block.hasRemaining()) {
          guard.require();
          flush(store, uuid, slice, index++);
        }
      }
    }
    if (block.position() > 0) {
      guard.require();
      flush(store, uuid, slice, index);
    }
  }

  private void flush(ObjectStore store, String uuid, SliceId slice, int index) throws IOException {
    block.flip();
    store.putAndWait(
        ObjectKeys.block(uuid, slice.value(), index, block.remaining()),
        List.of(block.duplicate()));
    block.clear();
  }

  /**
   * Reads and caches source objects. Each is read whole, even if little of it is visible, so that
   * its checksum is verified and corrupt data is never rewritten with a valid checksum.
   */
  private static final class SourceObjectCache {
    private final ObjectStore store;
    private final Map<String, ByteBuffer> last =
        new LinkedHashMap<>(SOURCES_KEPT, 0.75f, true) {
          @Override
          protected boolean removeEldestEntry(Map.Entry<String, ByteBuffer> eldest) {
            return size() > SOURCES_KEPT;
          }
        };

    SourceObjectCache(ObjectStore store) {
      this.store = store;
    }

    ByteBuffer read(String key, int length) throws IOException {
      ByteBuffer known = last.get(key);
      if (known != null) {
        return known;
      }
      ByteBuffer whole = ByteBuffer.allocate(length);
      store.get(key, length, 0, length, List.of(whole.duplicate()));
      last.put(key, whole);
      return whole;
    }
  }
}
