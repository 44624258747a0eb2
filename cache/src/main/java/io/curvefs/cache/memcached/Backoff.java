package io.curvefs.cache.memcached;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;

/**
 * Computes the delay before reconnecting to a failed server. The delay doubles each time the server
 * fails soon after recovering, and resets once it has stayed up for the maximum delay. A flapping
 * server thus costs readers only a small fraction of their time. Times are from {@link
 * System#nanoTime}. Thread-safe.
 */
final class Backoff {
  private static final int DOUBLED_MAX = 6;

  private final Duration first;
  private final Duration longest;

  /** Number of consecutive failures that each came soon after a recovery. */
  @GuardedBy("this")
  private int losses;

  @GuardedBy("this")
  private boolean back;

  @GuardedBy("this")
  private long backAt;

  /**
   * Creates a backoff.
   *
   * @param first the initial and shortest delay
   */
  Backoff(Duration first) {
    this.first = first;
    this.longest = first.multipliedBy(1L << DOUBLED_MAX);
  }

  /** Records that the server is responding, for the first time or again. */
  synchronized void returned(long now) {
    back = true;
    backAt = now;
  }

  /** Records a failure. No effect unless the server has recovered since its previous failure. */
  synchronized void lost(long now) {
    if (back) {
      back = false;
      boolean soon = now - backAt < longest.toNanos();
      losses = soon ? Math.min(losses, DOUBLED_MAX) + 1 : 1;
    }
  }

  /** Returns the delay before the next attempt. */
  synchronized Duration pause() {
    return first.multipliedBy(1L << Math.max(0, losses - 1));
  }
}
