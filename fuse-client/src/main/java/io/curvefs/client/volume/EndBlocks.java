package io.curvefs.client.volume;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.content.DirtyRanges;
import io.curvefs.space.VolumeLayout;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * What was written in place to the block that a file ended in, and is not committed. Another mount
 * that makes the file longer puts a copy in the place of that block, without these bytes: then they
 * are written again, and are read from here until that is done. Thread-safe.
 */
final class EndBlocks {
  private static final int BLOCK = VolumeLayout.BLOCK_BYTES;

  @GuardedBy("this")
  private final Map<Long, Written> blocks = new HashMap<>();

  private static final class Written {
    final DirtyRanges ranges = new DirtyRanges();
    final ByteBuffer bytes = ByteBuffer.allocate(BLOCK);
  }

  synchronized boolean has(long block) {
    return blocks.containsKey(block);
  }

  /**
   * Keeps written bytes of a block of the file.
   *
   * @param ranges from the beginning of the bytes
   * @param base where the block begins in these
   */
  synchronized void keep(long block, ByteBuffer bytes, List<DirtyRanges.Range> ranges, int base) {
    Written written = blocks.computeIfAbsent(block, absent -> new Written());
    for (DirtyRanges.Range range : ranges) {
      written.ranges.add(range.from() - base, range.to() - base);
      written.bytes.put(range.from() - base, bytes, range.from(), range.length());
    }
  }

  /**
   * Puts what was written into a block.
   *
   * @param behind bytes of it that stay as they are
   */
  synchronized void copy(long block, int behind, ByteBuffer into) {
    Written written = blocks.get(block);
    if (written != null) {
      for (DirtyRanges.Range range : written.ranges.within(behind, BLOCK)) {
        into.put(range.from(), written.bytes, range.from(), range.length());
      }
    }
  }

  /** What was written of a range of the file. */
  synchronized void copy(long offset, int length, List<DirtyPages.Copied> into) {
    blocks.forEach(
        (block, kept) ->
            DirtyPages.copy(kept.bytes, kept.ranges, block * BLOCK, offset, length, into));
  }

  /** The blocks of the file of which something is here. */
  synchronized Set<Long> blocks() {
    return Set.copyOf(blocks.keySet());
  }

  synchronized void clear() {
    blocks.clear();
  }
}
