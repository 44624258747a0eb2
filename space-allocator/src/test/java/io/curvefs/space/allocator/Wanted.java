package io.curvefs.space.allocator;

import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeSet;
import org.jspecify.annotations.Nullable;

/** A {@link BlockAllocationRequest} that is put together step by step. */
record Wanted(
    int blocks, @Nullable BlockRange behind, boolean growing, int rangesMax, VolumeSet volumes) {
  /** All that a new file needs, in as many ranges as it takes. */
  static Wanted of(int blocks) {
    return new Wanted(blocks, null, false, Integer.MAX_VALUE, VolumeSet.ANY);
  }

  /** The same for a file that ends with a range. */
  Wanted behind(BlockRange last) {
    return new Wanted(blocks, last, growing, rangesMax, volumes);
  }

  /** The same for a file that will want more. */
  Wanted andMore() {
    return new Wanted(blocks, behind, true, rangesMax, volumes);
  }

  /** The same in no more than so many ranges. */
  Wanted inRanges(int max) {
    return new Wanted(blocks, behind, growing, max, volumes);
  }

  /** The same on some volumes. */
  Wanted on(VolumeSet some) {
    return new Wanted(blocks, behind, growing, rangesMax, some);
  }

  BlockAllocationRequest request() {
    return new BlockAllocationRequest(blocks, behind, growing, rangesMax, volumes);
  }
}
