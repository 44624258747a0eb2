package io.curvefs.slice;

import io.curvefs.proto.Extent;
import java.util.ArrayList;
import java.util.List;

/**
 * Selects the visible extents that a compaction merges. An extent is copied only if the merged
 * extent is at least twice as long, so an appended byte is copied a logarithmic number of times.
 *
 * @param kept the extents that stay in their objects
 * @param copied the extents to merge and the holes to fill, in the order of their offsets
 * @param extentsAfter the number of extents that remain, both kept and merged
 */
public record ExtentMergePlan(List<Extent> kept, List<Extent> copied, int extentsAfter) {
  /**
   * Maximum number of bytes copied per eliminated extent. Without this limit, random writes to a
   * large file would cause all of it to be copied repeatedly.
   */
  private static final int BYTES_PER_EXTENT = 128 << 10;

  /**
   * Plans a merge that keeps all holes.
   *
   * @param visible ordered by offset, without overlap
   */
  public static ExtentMergePlan of(List<Extent> visible) {
    return plan(visible, 0);
  }

  /** Plans a merge across {@link SmallHoles}, for all visible extents of a chunk. */
  public static ExtentMergePlan fillingSmallHoles(List<Extent> visible) {
    return plan(visible, SmallHoles.BYTES_MAX);
  }

  private static ExtentMergePlan plan(List<Extent> visible, int holeBytesMax) {
    List<Extent> kept = new ArrayList<>();
    List<Extent> copied = new ArrayList<>();
    int merged = 0;
    int first = 0;
    for (int next = 1; next <= visible.size(); next++) {
      if (next == visible.size()
          || visible.get(next).getChunkOffset() - end(visible.get(next - 1)) > holeBytesMax) {
        merged += select(visible.subList(first, next), kept, copied);
        first = next;
      }
    }
    return new ExtentMergePlan(kept, copied, kept.size() + merged);
  }

  /**
   * Divides a run of extents into kept and copied ones, and returns the number of merged extents.
   * Each level of the recursion at least halves the bytes.
   */
  private static int select(List<Extent> range, List<Extent> kept, List<Extent> copied) {
    if (range.isEmpty()) {
      return 0;
    }
    int bytes = end(range.get(range.size() - 1)) - range.get(0).getChunkOffset();
    for (int i = 0; i < range.size(); i++) {
      if (range.get(i).getLength() > bytes / 2) {
        int before = select(range.subList(0, i), kept, copied);
        kept.add(range.get(i));
        return before + select(range.subList(i + 1, range.size()), kept, copied);
      }
    }
    copied.addAll(SmallHoles.filled(range));
    return 1;
  }

  private static int end(Extent extent) {
    return extent.getChunkOffset() + extent.getLength();
  }

  /** Whether the copy is small enough for a chunk that has this many extents. */
  public boolean isCheapFor(int extents) {
    return copied.stream().mapToLong(Extent::getLength).sum() <= (long) extents * BYTES_PER_EXTENT;
  }
}
