package io.curvefs.slice;

import io.curvefs.proto.Extent;
import java.util.ArrayList;
import java.util.List;

/**
 * The holes that a compaction may store as zeros: those between two extents that are smaller than a
 * page. Each costs an extent and is invisible to SEEK_HOLE, and {@code rsync -S} can leave one in
 * every KiB. A writer cannot fill them, because another host may be writing there.
 *
 * <p>Invariant: the zeros hide no change. They replace only the extents that were read, so later
 * commits stay on top, and they are not a write for {@link WriteOrder}. A truncation within a hole
 * removes the extent after it, which makes the compaction fail.
 */
public final class SmallHoles {
  public static final int BYTES_MAX = 4095;

  private SmallHoles() {}

  /**
   * Returns the extents, with one of slice 0 for each small hole.
   *
   * @param visible all extents of a range, ordered by offset, without overlap
   */
  public static List<Extent> filled(List<Extent> visible) {
    List<Extent> filled = new ArrayList<>();
    int end = 0;
    for (Extent extent : visible) {
      int gap = extent.getChunkOffset() - end;
      if (!filled.isEmpty() && gap > 0 && gap <= BYTES_MAX) {
        filled.add(Extent.newBuilder().setChunkOffset(end).setLength(gap).build());
      }
      filled.add(extent);
      end = extent.getChunkOffset() + extent.getLength();
    }
    return filled;
  }
}
