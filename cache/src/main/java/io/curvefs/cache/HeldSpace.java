package io.curvefs.cache;

/**
 * Space in the disk cache that warmup jobs hold.
 *
 * @param blocks the count that applies to {@link WarmupCacheAccess#blocksMax}
 */
public record HeldSpace(long bytes, long blocks) {
  public static final HeldSpace NONE = new HeldSpace(0, 0);

  public HeldSpace plus(HeldSpace more) {
    return new HeldSpace(bytes + more.bytes, blocks + more.blocks);
  }

  /** Subtracts a part, clamping at zero. */
  public HeldSpace minus(HeldSpace part) {
    return new HeldSpace(Math.max(0, bytes - part.bytes), Math.max(0, blocks - part.blocks));
  }
}
