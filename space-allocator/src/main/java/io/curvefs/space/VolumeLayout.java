package io.curvefs.space;

/**
 * The layout of a device: a header area, then block groups of 128 MiB. The last group may be
 * shorter, and grows with the device. This is part of the on-disk format and must never change.
 */
public final class VolumeLayout {
  /** The allocation unit. */
  public static final int BLOCK_BYTES = 4096;

  /** Size of the header area, which precedes block 0 and belongs to no group. */
  public static final int HEADER_BYTES = 1 << 20;

  /** Number of blocks in a full-sized group. */
  public static final int GROUP_BLOCKS = 1 << 15;

  /** Blocks of the largest volume (almost 256 PiB): the number of groups is an int. */
  public static final long BLOCKS_MAX = (long) Integer.MAX_VALUE * GROUP_BLOCKS;

  private VolumeLayout() {}

  /**
   * Returns the number of whole blocks after a device's header area. A partial block at the end is
   * unused.
   *
   * @param deviceBytes the device's size, 0 or more
   * @return 0 to {@link #BLOCKS_MAX}; space beyond that limit is unused too
   */
  public static long blocks(long deviceBytes) {
    return Math.min(BLOCKS_MAX, Math.max(0, deviceBytes - HEADER_BYTES) / BLOCK_BYTES);
  }
}
