package io.curvefs.cache.disk;

import java.time.Duration;

/** Tracks the largest recently seen value. Not thread-safe. */
final class RecentMaximum {
  private final long millis;
  private long value;
  private long seenAt;

  RecentMaximum(Duration kept) {
    this.millis = kept.toMillis();
  }

  /**
   * Records a value and returns the recent maximum.
   *
   * @param now time in milliseconds, no earlier than in the previous call
   */
  long update(long seen, long now) {
    if (seen >= value || now - seenAt > millis) {
      value = seen;
      seenAt = now;
    }
    return value;
  }
}
