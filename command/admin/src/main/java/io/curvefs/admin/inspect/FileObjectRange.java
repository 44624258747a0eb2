package io.curvefs.admin.inspect;

import io.curvefs.objectstore.DataObjectKey;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Extent;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.ImportedExtents;
import io.curvefs.slice.VisibleExtents;
import java.util.ArrayList;
import java.util.List;

/**
 * A contiguous range of a file that is stored in one object.
 *
 * @param offset its offset in the file
 * @param objectOffset its offset in the object
 */
public record FileObjectRange(long offset, int length, DataObjectKey object, int objectOffset) {
  /** Returns the visible ranges of a chunk in order, without holes and imported ranges. */
  public static List<FileObjectRange> of(String fsUuid, int index, Chunk chunk) {
    List<FileObjectRange> pieces = new ArrayList<>();
    long base = (long) index * ChunkLayout.CHUNK_BYTES;
    for (Extent visible :
        ImportedExtents.own(VisibleExtents.of(chunk.getExtentsList()).flattened())) {
      int done = 0;
      while (done < visible.getLength()) {
        int block = (visible.getSliceOffset() + done) / ChunkLayout.BLOCK_BYTES;
        int within = (visible.getSliceOffset() + done) % ChunkLayout.BLOCK_BYTES;
        int length = Math.min(visible.getLength() - done, ChunkLayout.BLOCK_BYTES - within);
        DataObjectKey object =
            new DataObjectKey(
                fsUuid,
                visible.getSlice(),
                block,
                ChunkLayout.blockLength(visible.getSliceLength(), block));
        pieces.add(
            new FileObjectRange(base + visible.getChunkOffset() + done, length, object, within));
        done += length;
      }
    }
    return pieces;
  }
}
