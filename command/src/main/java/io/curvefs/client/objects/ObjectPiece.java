package io.curvefs.client.objects;

import io.curvefs.objectstore.BlockKey;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Extent;
import io.curvefs.slice.Layout;
import io.curvefs.slice.Overlay;
import java.util.ArrayList;
import java.util.List;

/**
 * A contiguous range of a file that is stored in one object.
 *
 * @param offset its offset in the file
 * @param objectOffset its offset in the object
 */
public record ObjectPiece(long offset, int length, BlockKey object, int objectOffset) {
  /** Returns the visible ranges of a chunk in order, without holes. */
  public static List<ObjectPiece> of(String fsUuid, int index, Chunk chunk) {
    List<ObjectPiece> pieces = new ArrayList<>();
    long base = (long) index * Layout.CHUNK_BYTES;
    for (Extent visible : Overlay.of(chunk.getExtentsList()).flattened()) {
      int done = 0;
      while (done < visible.getLength()) {
        int block = (visible.getSliceOffset() + done) / Layout.BLOCK_BYTES;
        int within = (visible.getSliceOffset() + done) % Layout.BLOCK_BYTES;
        int length = Math.min(visible.getLength() - done, Layout.BLOCK_BYTES - within);
        BlockKey object =
            new BlockKey(
                fsUuid,
                visible.getSlice(),
                block,
                Layout.blockLength(visible.getSliceLength(), block));
        pieces.add(new ObjectPiece(base + visible.getChunkOffset() + done, length, object, within));
        done += length;
      }
    }
    return pieces;
  }
}
