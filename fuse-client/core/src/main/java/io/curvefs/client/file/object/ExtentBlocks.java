package io.curvefs.client.file.object;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.readahead.FileRange;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Extent;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.InlineBlocks;
import io.curvefs.slice.VisibleExtents;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BiConsumer;

/** Maps extents to the blocks that hold their data. */
final class ExtentBlocks {
  private ExtentBlocks() {}

  /** Returns the block that contains the given offset of the extent's slice. */
  static SliceBlockId at(InodeId inode, Extent extent, int sliceOffset) {
    int index = sliceOffset / ChunkLayout.BLOCK_BYTES;
    return new SliceBlockId(
        extent.getSlice(),
        index,
        ChunkLayout.blockLength(extent.getSliceLength(), index),
        origin(inode, extent));
  }

  private static SliceBlockId.Origin origin(InodeId inode, Extent extent) {
    if (extent.hasImported()) {
      return new SliceBlockId.Imported(inode.value(), extent.getImported());
    }
    return extent.getSliceLength() <= InlineBlocks.COMMIT_BYTES_MAX
        ? new SliceBlockId.OfInode(inode.value())
        : new SliceBlockId.InBucket(inode.value());
  }

  /** Returns the file range that a block of an extent would cover if no newer extent hid it. */
  static FileRange rangeOf(long chunkStart, Extent piece, SliceBlockId id) {
    long sliceStart = chunkStart + piece.getChunkOffset() - piece.getSliceOffset();
    return new FileRange(
        Math.max(0, sliceStart + (long) id.index() * ChunkLayout.BLOCK_BYTES), id.length());
  }

  /** Visits the visible blocks in a range of a chunk in order, each with its extent. */
  static void within(
      InodeId inode,
      List<Extent> extents,
      int from,
      int to,
      BiConsumer<Extent, SliceBlockId> each) {
    for (Extent piece : VisibleExtents.inRange(extents, from, to)) {
      int sliceEnd = piece.getSliceOffset() + piece.getLength();
      int next = piece.getSliceOffset();
      while (next < sliceEnd) {
        each.accept(piece, at(inode, piece, next));
        next = (next / ChunkLayout.BLOCK_BYTES + 1) * ChunkLayout.BLOCK_BYTES;
      }
    }
  }

  /**
   * Returns a chunk's blocks in order if it consists only of whole blocks; empty if it has holes or
   * partial overwrites.
   *
   * @param length the bytes of the file in this chunk, at least 1
   */
  static List<SliceBlockId> wholeOnly(InodeId inode, List<Extent> extents, int length) {
    List<SliceBlockId> blocks = new ArrayList<>();
    int at = 0;
    for (Extent piece : VisibleExtents.inRange(extents, 0, length)) {
      int sliceEnd = piece.getSliceOffset() + piece.getLength();
      boolean beginsAndEndsWithBlocks =
          piece.getSliceOffset() % ChunkLayout.BLOCK_BYTES == 0
              && (sliceEnd % ChunkLayout.BLOCK_BYTES == 0 || sliceEnd == piece.getSliceLength());
      if (piece.getChunkOffset() != at || !beginsAndEndsWithBlocks) {
        return List.of();
      }
      for (int next = piece.getSliceOffset(); next < sliceEnd; next += ChunkLayout.BLOCK_BYTES) {
        blocks.add(at(inode, piece, next));
      }
      at += piece.getLength();
    }
    return at == length ? blocks : List.of();
  }
}
