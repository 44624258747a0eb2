package io.curvefs.runtime.time;

import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Bounds the current time while the wall clock may be wrong. For a day after the wall clock jumps,
 * either its old or its new setting may be the correct one. Thread-safe.
 */
public final class ClockJumpFilter {
  /** A larger difference means that the wall clock was reset. */
  private static final long JUMP_MILLIS_MIN = TimeUnit.MINUTES.toMillis(1);

  private static final long DISTRUST_MILLIS = TimeUnit.DAYS.toMillis(1);

  private final WallClock clock;
  private final LongSupplier nanoTime;

  /** The trusted offset of the wall clock from the monotonic clock. */
  private long trustedOffset;

  /** The last observed offset, and the monotonic time at which it was first observed. */
  private long observedOffset;

  private long seenSince;

  /**
   * Creates a filter that trusts the clock's current setting.
   *
   * @param nanoTime the monotonic clock, {@link System#nanoTime} outside of tests
   */
  public ClockJumpFilter(WallClock clock, LongSupplier nanoTime) {
    this.clock = clock;
    this.nanoTime = nanoTime;
    this.seenSince = TimeUnit.NANOSECONDS.toMillis(nanoTime.getAsLong());
    this.observedOffset = clock.millis() - seenSince;
    this.trustedOffset = observedOffset;
  }

  /** Returns the earliest that it may be, in milliseconds since 1970: for testing an expiry. */
  public synchronized long earliestMillis() {
    long wall = clock.millis();
    return Math.min(wall, trustedMillis(wall));
  }

  /** Returns the latest that it may be, in milliseconds since 1970: for starting a retention. */
  public synchronized long latestMillis() {
    long wall = clock.millis();
    return Math.max(wall, trustedMillis(wall));
  }

  private long trustedMillis(long wall) {
    long now = TimeUnit.NANOSECONDS.toMillis(nanoTime.getAsLong());
    long offset = wall - now;
    if (Math.abs(offset - observedOffset) > JUMP_MILLIS_MIN) {
      seenSince = now;
      observedOffset = offset;
    }
    if (Math.abs(offset - trustedOffset) <= JUMP_MILLIS_MIN || now - seenSince > DISTRUST_MILLIS) {
      trustedOffset = offset;
    }
    return now + trustedOffset;
  }
}
