package io.curvefs.client.warmup;

/**
 * The space that files need in a cache tier.
 *
 * @param bytes the size of their content
 * @param blocks the number of blocks, as counted by {@link
 *     io.curvefs.cache.WarmupCacheAccess#blocksOf}
 */
record WarmupSpaceEstimate(long bytes, long blocks) {
  static final WarmupSpaceEstimate NOTHING = new WarmupSpaceEstimate(0, 0);

  WarmupSpaceEstimate plus(long moreBytes, long moreBlocks) {
    return new WarmupSpaceEstimate(bytes + moreBytes, blocks + moreBlocks);
  }

  /** Subtracts a part, clamping at zero. */
  WarmupSpaceEstimate minus(WarmupSpaceEstimate part) {
    return new WarmupSpaceEstimate(
        Math.max(0, bytes - part.bytes), Math.max(0, blocks - part.blocks));
  }

  /**
   * Scales the estimate.
   *
   * @param part the factor, 0 to 1
   */
  WarmupSpaceEstimate times(double part) {
    return new WarmupSpaceEstimate(Math.round(bytes * part), (long) Math.ceil(blocks * part));
  }
}
