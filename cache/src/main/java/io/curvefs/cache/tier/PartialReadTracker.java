package io.curvefs.cache.tier;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cache.SliceBlockId;
import java.time.Duration;

/**
 * Tracks the blocks that were recently read in ranges, to decide when to load one whole.
 * Thread-safe.
 */
final class PartialReadTracker {
  /**
   * Ranges of at least this size are always read from disk individually, however many there are.
   */
  static final int LARGE_BYTES = 64 << 10;

  private static final int COUNTED_MAX = 4096;
  private static final int STREAMED_MAX = 16_384;

  /** Entries expire, because a warmup may never reach a block that it announced. */
  private static final Duration EXPIRY = Duration.ofMinutes(1);

  private final Cache<SliceBlockId, Integer> bytes =
      Caffeine.newBuilder()
          .maximumSize(COUNTED_MAX)
          .expireAfterWrite(EXPIRY)
          .executor(Runnable::run)
          .build();

  private final Cache<SliceBlockId, Boolean> streamed =
      Caffeine.newBuilder()
          .maximumSize(STREAMED_MAX)
          .expireAfterAccess(EXPIRY)
          .executor(Runnable::run)
          .build();

  /**
   * Counts a miss, and returns whether the misses amount to more than half of the block.
   *
   * @param fillsDisk whether loading the block would add it to the disk cache
   */
  boolean isWorthLoading(SliceBlockId id, int length, boolean fillsDisk) {
    // A block that the disk cache will keep is loaded at its 33rd miss at the latest.
    int counted =
        fillsDisk && id.length() == SliceBlockId.BYTES_MAX ? Math.max(length, LARGE_BYTES) : length;
    return count(id, counted) > id.length() / 2;
  }

  @CanIgnoreReturnValue
  int count(SliceBlockId id, int length) {
    return bytes.asMap().merge(id, length, (before, more) -> Math.min(before + more, id.length()));
  }

  /** A warmup will load the block, so a single large range makes it worth loading now. */
  void expect(SliceBlockId id) {
    int almostHalf = id.length() / 2 - LARGE_BYTES + 1;
    if (almostHalf > 0) {
      bytes.put(id, almostHalf);
    }
  }

  /**
   * Records that a stream started reading the block in ranges; loading it whole later would fetch
   * those bytes twice.
   */
  void streamInRanges(SliceBlockId id) {
    streamed.put(id, true);
  }

  boolean isStreamedInRanges(SliceBlockId id) {
    return streamed.getIfPresent(id) != null;
  }

  void invalidate(SliceBlockId id) {
    bytes.invalidate(id);
  }

  void clear() {
    bytes.invalidateAll();
    streamed.invalidateAll();
  }
}
