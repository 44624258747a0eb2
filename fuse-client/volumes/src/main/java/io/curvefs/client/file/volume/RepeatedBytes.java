package io.curvefs.client.file.volume;

import java.nio.ByteBuffer;
import java.util.BitSet;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * The bytes of a write to one dirty page that have the value which this host was served. They
 * extend the file and allocate blocks, but must not replace another host's bytes.
 *
 * @param inPage their offsets in the page
 * @param version the served data includes all changes of other mounts up to this data version
 * @param lost the mapped blocks of which those bytes are not known, by their index in the page
 */
record RepeatedBytes(BitSet inPage, long version, Map<Integer, UncopiedBlock> lost) {
  RepeatedBytes(BitSet inPage, long version) {
    this(inPage, version, Map.of());
  }

  /** Examines a write within one page, at the moment at which it is buffered. */
  @FunctionalInterface
  interface Finder {
    @Nullable RepeatedBytes find(long offset, ByteBuffer data);
  }

  /** Returns a range of zeros for a hole, which any version of the file may have filled. */
  static RepeatedBytes ofHole(long offset, int length) {
    BitSet all = new BitSet();
    int from = (int) (offset % DirtyPages.PAGE_BYTES);
    all.set(from, from + length);
    return new RepeatedBytes(all, -1);
  }
}
