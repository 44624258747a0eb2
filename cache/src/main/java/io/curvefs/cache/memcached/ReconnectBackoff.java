package io.curvefs.cache.memcached;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;

/**
 * Computes the delay before reconnecting to a failed server. The delay doubles each time the server
 * fails soon after recovering, and resets once it has stayed up for the maximum delay. A flapping
 * server thus costs readers only a small fraction of their time. Times are from {@link
 * System#nanoTime}. Thread-safe.
 *
 * <p>A probe alone is not enough, because it cannot detect slowness that the readers' own load
 * causes.
 */
final class ReconnectBackoff {
  private static final int DOUBLED_MAX = 6;

  private final Duration first;
  private final Duration longest;

  /** Number of consecutive failures that each came soon after a recovery. */
  @GuardedBy("this")
  private int failures;

  @GuardedBy("this")
  private boolean recovered;

  @GuardedBy("this")
  private long recoveredAt;

  /**
   * @param first the initial and shortest delay
   */
  ReconnectBackoff(Duration first) {
    this.first = first;
    this.longest = first.multipliedBy(1L << DOUBLED_MAX);
  }

  /** Records that the server is responding, for the first time or again. */
  synchronized void recordRecovery(long now) {
    recovered = true;
    recoveredAt = now;
  }

  /** Records a failure. No effect unless the server has recovered since its previous failure. */
  synchronized void recordFailure(long now) {
    if (recovered) {
      recovered = false;
      boolean soon = now - recoveredAt < longest.toNanos();
      failures = soon ? Math.min(failures, DOUBLED_MAX) + 1 : 1;
    }
  }

  /** Returns the delay before the next attempt. */
  synchronized Duration nextDelay() {
    return first.multipliedBy(1L << Math.max(0, failures - 1));
  }
}
