package io.curvefs.objectstore;

import io.curvefs.id.SliceId;
import io.curvefs.proto.Extent;
import io.curvefs.proto.ImportedObject;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.ReferencedObjectSet;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** Copies the visible extents of a chunk into one new slice, for compaction. Thread-safe. */
public final class SliceCopier {
  /**
   * Number of recently read source objects to cache, because later extents of the chunk may need
   * them again.
   */
  private static final int SOURCES_KEPT = 4;

  private final ImportedRangeReader imported;

  /** Reads a range of an imported slice, filling the buffers without moving their positions. */
  @FunctionalInterface
  public interface ImportedRangeReader {
    void read(ImportedObject object, int sliceOffset, List<ByteBuffer> into) throws IOException;
  }

  /** Creates a copier for extents that are not imported. */
  public SliceCopier() {
    this(
        (object, sliceOffset, into) -> {
          throw new IllegalArgumentException("this copier cannot read imported extents");
        });
  }

  public SliceCopier(ImportedRangeReader imported) {
    this.imported = imported;
  }

  /** Returns an upper bound for the memory that {@link #write} uses for these extents. */
  public static int memoryBytes(List<Extent> visible) {
    long[] objectBytes = {0};
    ReferencedObjectSet.of(visible).forEach((slice, block, length) -> objectBytes[0] += length);
    return blockBytes(visible)
        + (int) Math.min(objectBytes[0], (SOURCES_KEPT + 1L) * ChunkLayout.BLOCK_BYTES);
  }

  private static int blockBytes(List<Extent> visible) {
    return Math.min(ChunkLayout.BLOCK_BYTES, visible.stream().mapToInt(Extent::getLength).sum());
  }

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
    ByteBuffer block = ByteBuffer.allocate(blockBytes(visible));
    int index = 0;
    for (Extent piece : visible) {
      int done = 0;
      while (done < piece.getLength()) {
        int from = piece.getSliceOffset() + done;
        int count = Math.min(piece.getLength() - done, block.remaining());
        if (piece.hasImported()) {
          imported.read(piece.getImported(), from, List.of(block.slice(block.position(), count)));
          block.position(block.position() + count);
        } else {
          int oldIndex = from / ChunkLayout.BLOCK_BYTES;
          int oldLength = ChunkLayout.blockLength(piece.getSliceLength(), oldIndex);
          int within = from - oldIndex * ChunkLayout.BLOCK_BYTES;
          count = Math.min(count, oldLength - within);
          String key = ObjectKeys.block(uuid, piece.getSlice(), oldIndex, oldLength);
          block.put(sources.read(key, oldLength).slice(within, count));
        }
        done += count;
        if (!block.hasRemaining()) {
          guard.require();
          flush(block, store, uuid, slice, index++);
        }
      }
    }
    if (block.position() > 0) {
      guard.require();
      flush(block, store, uuid, slice, index);
    }
  }

  private static void flush(
      ByteBuffer block, ObjectStore store, String uuid, SliceId slice, int index)
      throws IOException {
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
