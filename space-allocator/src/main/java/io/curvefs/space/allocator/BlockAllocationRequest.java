package io.curvefs.space.allocator;

import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeSet;
import org.jspecify.annotations.Nullable;

/**
 * A request to the allocator, with its placement hints.
 *
 * @param blocks 1 or more
 * @param previousRange the last range of the growing file; null if it has none
 * @param growing whether the file will need more space after this; if so, room to grow takes
 *     priority over filling a gap
 * @param rangesMax 1 or more; if free space is too fragmented to fit in this many ranges, fewer
 *     blocks are allocated
 * @param volumes the volumes to allocate from
 */
public record BlockAllocationRequest(
    int blocks,
    @Nullable BlockRange previousRange,
    boolean growing,
    int rangesMax,
    VolumeSet volumes) {
  public BlockAllocationRequest {
    if (blocks <= 0 || rangesMax <= 0) {
      throw new IllegalArgumentException(
          "not a request for space: " + blocks + " blocks in " + rangesMax + " ranges");
    }
  }
}
