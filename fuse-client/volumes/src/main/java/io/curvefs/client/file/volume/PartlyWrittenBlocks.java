package io.curvefs.client.file.volume;

import io.curvefs.client.file.DirtyRanges;
import io.curvefs.space.VolumeLayout;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Tracks new, uncommitted blocks of one file that this mount has only partly written. The remainder
 * is zeros, unless another mount first commits a block at the same file offset. Guarded by the
 * file's ordering lock.
 */
final class PartlyWrittenBlocks {
  private final Map<Long, DirtyRanges> written = new HashMap<>();

  /** Returns the file block numbers. */
  List<Long> blocks() {
    return List.copyOf(written.keySet());
  }

  /** Returns a block's written ranges, relative to its start. */
  List<DirtyRanges.DirtyRange> rangesOf(long block) {
    DirtyRanges ranges = written.get(block);
    return ranges == null ? List.of() : ranges.all();
  }

  /**
   * Records written ranges of a block.
   *
   * @param first whether this is the first write to the block
   * @param base the offset of the block that the ranges are relative to
   */
  void add(long block, boolean first, List<DirtyRanges.DirtyRange> ranges, int base) {
    DirtyRanges known = first ? new DirtyRanges() : written.get(block);
    if (known == null) {
      return; // the block is already fully written
    }
    ranges.forEach(range -> known.add(range.from() - base, range.to() - base));
    if (known.bytes() < VolumeLayout.BLOCK_BYTES) {
      written.put(block, known);
    } else {
      written.remove(block);
    }
  }

  void markFullyWritten(long block) {
    written.remove(block);
  }

  void clear() {
    written.clear();
  }
}
