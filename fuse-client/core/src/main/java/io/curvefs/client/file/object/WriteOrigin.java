package io.curvefs.client.file.object;

import io.curvefs.proto.Extent;
import io.curvefs.slice.ChunkLayout;
import org.jspecify.annotations.Nullable;

/**
 * Where the data is stored that a write may repeat, because this host was served it. It applies to
 * any part of its range.
 *
 * @param slice an extent without its offsets and its length; null for {@link #NONE} and {@link
 *     #UNKNOWN}
 * @param sliceStart the file offset of the slice's first byte
 * @param version the data includes all changes of other mounts up to this data version
 * @param mapped null unless this is the base of a write through a mapping
 */
record WriteOrigin(
    @Nullable Extent slice, long sliceStart, long version, @Nullable MappedPages mapped) {
  /** The write repeats nothing, and replaces all its bytes. */
  static final WriteOrigin NONE = new WriteOrigin(null, 0, Long.MAX_VALUE);

  static final WriteOrigin UNKNOWN = new WriteOrigin(null, 0, 0);

  WriteOrigin(@Nullable Extent slice, long sliceStart, long version) {
    this(slice, sliceStart, version, null);
  }

  /** The data is in no object, but this mount may have a copy; see {@link CopiedRanges}. */
  static WriteOrigin copy(long version) {
    return new WriteOrigin(Extent.newBuilder().setSlice(-1).build(), 0, version);
  }

  static WriteOrigin zeros(long version) {
    return new WriteOrigin(Extent.getDefaultInstance(), 0, version);
  }

  static WriteOrigin of(int chunk, Extent extent, long version) {
    if (extent.getSlice() == 0) {
      return zeros(version);
    }
    long begin = (long) chunk * ChunkLayout.CHUNK_BYTES + extent.getChunkOffset();
    return new WriteOrigin(
        extent.toBuilder().clearChunkOffset().clearLength().clearSliceOffset().build(),
        begin - extent.getSliceOffset(),
        version);
  }

  WriteOrigin at(long dataVersion) {
    return new WriteOrigin(slice, sliceStart, dataVersion, mapped);
  }

  WriteOrigin with(@Nullable MappedPages pages) {
    return new WriteOrigin(slice, sliceStart, version, pages);
  }

  /** Returns the extent for a range within one chunk, or null if there is none. */
  @Nullable Extent extent(long begin, long end) {
    return slice == null
        ? null
        : slice.toBuilder()
            .setChunkOffset(ChunkLayout.chunkOffset(begin))
            .setLength((int) (end - begin))
            .setSliceOffset(slice.getSlice() == 0 ? 0 : (int) (begin - sliceStart))
            .build();
  }
}
