package io.curvefs.client.warmup;

/**
 * The space that files need in a cache tier.
 *
 * @param bytes the size of their content
 * @param blocks the number of blocks, as counted by {@link io.curvefs.cache.LastingTiers#blocksOf}
 */
record Need(long bytes, long blocks) {
  static final Need NOTHING = new Need(0, 0);

  Need plus(long moreBytes, long moreBlocks) {
    return new Need(bytes + moreBytes, blocks + moreBlocks);
  }

  /** Subtracts a part, clamping at zero. */
  Need minus(Need part) {
    return new Need(Math.max(0, bytes - part.bytes), Math.max(0, blocks - part.blocks));
  }

  /**
   * Scales the estimate.
   *
   * @param part the factor, 0 to 1
   */
  Need times(double part) {
    return new Need(Math.round(bytes * part), (long) Math.ceil(blocks * part));
  }
}
