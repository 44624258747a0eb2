package io.curvefs.runtime.rpc;

import java.time.Duration;

/**
 * A deadline on this process's monotonic clock ({@link System#nanoTime}).
 *
 * @param nanoTime the time at which it expires
 */
public record Deadline(long nanoTime) {
  public static Deadline in(Duration duration) {
    return new Deadline(System.nanoTime() + duration.toNanos());
  }

  /** Returns the remaining time; zero or negative once the deadline has passed. */
  public Duration left() {
    return Duration.ofNanos(nanoTime - System.nanoTime());
  }

  public boolean hasPassed() {
    return nanoTime - System.nanoTime() <= 0;
  }

  /**
   * Returns the time by which a request that is queued now must start: after half of the remaining
   * time. If only expired requests were dropped, a long queue would start each of the others just
   * before its deadline, and every reply would be too late.
   */
  public Deadline latestStart() {
    return new Deadline(nanoTime - (nanoTime - System.nanoTime()) / 2);
  }

  /** Returns the remaining time, capped at the given duration. */
  public Duration leftAtMost(Duration max) {
    Duration left = left();
    return left.compareTo(max) < 0 ? left : max;
  }
}
