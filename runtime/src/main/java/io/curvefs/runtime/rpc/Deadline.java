package io.curvefs.runtime.rpc;

import io.curvefs.runtime.time.HostClock;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;

/**
 * A deadline on a host's monotonic clock.
 *
 * @param nanoTime the value of {@link HostClock#nanoTime} at which it expires
 */
public record Deadline(HostClock clock, long nanoTime) {
  public static Deadline in(HostClock clock, Duration duration) {
    return new Deadline(clock, clock.nanoTime() + duration.toNanos());
  }

  /** Returns a deadline on the system clock, for code outside the metadata layer. */
  public static Deadline in(Duration duration) {
    return in(Scheduler.SYSTEM, duration);
  }

  /** Returns the remaining time; zero or negative once the deadline has passed. */
  public Duration left() {
    return Duration.ofNanos(nanoTime - clock.nanoTime());
  }

  public boolean hasPassed() {
    return nanoTime - clock.nanoTime() <= 0;
  }

  /**
   * Returns the time by which a request that is queued now must start: after half of the remaining
   * time. If only expired requests were dropped, a long queue would start each of the others just
   * before its deadline, and every reply would be too late.
   */
  public Deadline latestStart() {
    return new Deadline(clock, nanoTime - (nanoTime - clock.nanoTime()) / 2);
  }

  /** Returns the remaining time, capped at the given duration. */
  public Duration leftAtMost(Duration max) {
    Duration left = left();
    return left.compareTo(max) < 0 ? left : max;
  }
}
