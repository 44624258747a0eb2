package io.curvefs.cache;

/**
 * A snapshot of a tier's capacity and usage.
 *
 * @param bytesMax capacity; 0 if the tier does not exist, {@link Long#MAX_VALUE} if unknown
 * @param bytesUsed bytes known to be stored
 * @param bytesHeld stored bytes that are held or pinned and cannot be evicted
 */
public record TierSpace(long bytesMax, long bytesUsed, long bytesHeld) {
  /** The capacity of a tier that does not exist. */
  public static final TierSpace NONE = new TierSpace(0, 0, 0);

  public TierSpace {
    if (bytesMax < 0 || bytesUsed < 0 || bytesHeld < 0) {
      throw new IllegalArgumentException("negative room");
    }
  }

  /** Returns the space available if everything that is not held is evicted. */
  public long bytesObtainable() {
    return Math.max(0, bytesMax - bytesHeld);
  }
}
