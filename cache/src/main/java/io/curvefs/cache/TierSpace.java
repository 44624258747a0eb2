package io.curvefs.cache;

import java.util.List;
import java.util.stream.Stream;

/**
 * A snapshot of a tier's capacity and usage.
 *
 * @param bytesMax capacity; 0 if the tier does not exist, {@link Long#MAX_VALUE} if unknown
 * @param bytesUsed bytes known to be stored
 * @param bytesHeld stored bytes that are held or pinned and cannot be evicted
 * @param shortDisks the directories that their free space limits, rather than the configured size
 */
public record TierSpace(long bytesMax, long bytesUsed, long bytesHeld, List<ShortDisk> shortDisks) {
  /** The capacity of a tier that does not exist. */
  public static final TierSpace NONE = new TierSpace(0, 0, 0);

  /**
   * A cache directory whose disk is too small or too full for its configured size.
   *
   * @param spareBytes the free space beyond the reserve for other programs
   */
  public record ShortDisk(String directory, long spareBytes) {}

  public TierSpace(long bytesMax, long bytesUsed, long bytesHeld) {
    this(bytesMax, bytesUsed, bytesHeld, List.of());
  }

  public TierSpace {
    shortDisks = List.copyOf(shortDisks);
    if (bytesMax < 0 || bytesUsed < 0 || bytesHeld < 0) {
      throw new IllegalArgumentException("negative room");
    }
  }

  /** Returns the space available if everything that is not held is evicted. */
  public long bytesObtainable() {
    return Math.max(0, bytesMax - bytesHeld);
  }

  public TierSpace plus(TierSpace other) {
    return new TierSpace(
        bytesMax + other.bytesMax,
        bytesUsed + other.bytesUsed,
        bytesHeld + other.bytesHeld,
        Stream.concat(shortDisks.stream(), other.shortDisks.stream()).toList());
  }
}
