package io.curvefs.client.inspect;

import io.curvefs.proto.Chunk;
import io.curvefs.proto.Extent;
import io.curvefs.proto.ImportedObject;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.VisibleExtents;
import java.util.List;

/**
 * A contiguous range of a file that is read from an object of an import source.
 *
 * @param offset its offset in the file
 * @param object has no offset, so that it is equal for all ranges of one object version
 * @param objectOffset its offset in the object
 */
public record SourceObjectRange(long offset, int length, ImportedObject object, long objectOffset) {
  /** Returns the visible imported ranges of a chunk, in order. */
  public static List<SourceObjectRange> of(int index, Chunk chunk) {
    if (chunk.getExtentsList().stream().noneMatch(Extent::hasImported)) {
      return List.of();
    }
    return VisibleExtents.of(chunk.getExtentsList()).flattened().stream()
        .filter(Extent::hasImported)
        .map(
            visible ->
                new SourceObjectRange(
                    (long) index * ChunkLayout.CHUNK_BYTES + visible.getChunkOffset(),
                    visible.getLength(),
                    visible.getImported().toBuilder().clearOffset().build(),
                    visible.getImported().getOffset() + visible.getSliceOffset()))
        .toList();
  }
}
