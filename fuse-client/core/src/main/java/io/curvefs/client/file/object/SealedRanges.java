package io.curvefs.client.file.object;

import io.curvefs.client.file.DirtyRanges.DirtyRange;
import java.util.LinkedHashMap;
import java.util.Map;

/**
 * Remembers which parts of a file were sealed since a program last flushed it, in order to
 * recognize a program that writes them again. A wrong answer changes only when data is uploaded.
 * The caller must hold the file's lock.
 */
final class SealedRanges {
  /** These blocks cover 4 GiB. The write buffer could not absorb the rewrites of more. */
  private static final int BLOCKS_MAX = 1024;

  /** The span of the sealed data in each block, by the block's file offset, oldest first. */
  private final Map<Long, DirtyRange> spans = new LinkedHashMap<>();

  void add(long blockStart, int from, int to) {
    spans.merge(
        blockStart,
        new DirtyRange(from, to),
        (old, added) -> new DirtyRange(Math.min(old.from(), from), Math.max(old.to(), to)));
    if (spans.size() > BLOCKS_MAX) {
      spans.remove(spans.keySet().iterator().next());
    }
  }

  boolean overlaps(long blockStart, int from, int to) {
    DirtyRange span = spans.get(blockStart);
    return span != null && from < span.to() && span.from() < to;
  }

  void clear() {
    spans.clear();
  }
}
