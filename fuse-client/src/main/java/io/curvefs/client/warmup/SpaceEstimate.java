package io.curvefs.client.warmup;

/**
 * The space that files need in a cache tier.
 *
 * @param bytes the size of their content
 * @param blocks the number of blocks, as counted by {@link io.curvefs.cache.WarmupTiers#blocksOf}
 */
record SpaceEstimate(long bytes, long blocks) {
  static final SpaceEstimate NOTHING = new SpaceEstimate(0, 0);

  SpaceEstimate plus(long moreBytes, long moreBlocks) {
    return new SpaceEstimate(bytes + moreBytes, blocks + moreBlocks);
  }

  /** Subtracts a part, clamping at zero. */
  SpaceEstimate minus(SpaceEstimate part) {
    return new SpaceEstimate(Math.max(0, bytes - part.bytes), Math.max(0, blocks - part.blocks));
  }

  /**
   * Scales the estimate.
   *
   * @param part the factor, 0 to 1
   */
  SpaceEstimate times(double part) {
    return new SpaceEstimate(Math.round(bytes * part), (long) Math.ceil(blocks * part));
  }
}
