package io.curvefs.client.vfs;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.concurrent.TimeUnit;

/**
 * Decides when a read that reaches the end of a file must be retried, after the file has lost dirty
 * data. The kernel may then have too large a length, and pads a short read with zeros up to that
 * length. It corrects the length instead only if no write or invalidation of the file overlaps the
 * read. An overlapping write may be invisible here, because it waits for the page that is being
 * read, so reads are retried until no write has failed for a while.
 *
 * <p>Times are from {@link System#nanoTime}. Thread-safe.
 */
final class StaleLengthGuard {
  /** How long reads are retried after a conflict, so that waiting writes can arrive. */
  static final long QUIET_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

  /** The limit for all retries, in case a program keeps writing despite its errors. */
  static final long ACTIVE_NANOS = TimeUnit.SECONDS.toNanos(10);

  private final long lostAt;

  /** The time of the loss or of the last failed write. */
  @GuardedBy("this")
  private long conflictAt;

  /** The time of the first retry since then, if {@link #hasRetried}. */
  @GuardedBy("this")
  private long firstRetryAt;

  @GuardedBy("this")
  private boolean hasRetried;

  StaleLengthGuard(long lostAt) {
    this.lostAt = lostAt;
    this.conflictAt = lostAt;
  }

  synchronized void onWriteFailed(long now) {
    conflictAt = now;
    hasRetried = false;
  }

  /**
   * Whether a short read must be retried.
   *
   * @param openedAt when its handle was opened; a later open than the conflict has refreshed the
   *     kernel's length
   * @param startedAt when the read arrived
   */
  synchronized boolean mustRetry(long openedAt, long startedAt, long now) {
    if (startedAt - lostAt > ACTIVE_NANOS || openedAt - conflictAt > QUIET_NANOS) {
      return false;
    }
    if (!hasRetried) {
      hasRetried = true;
      firstRetryAt = now;
    }
    return startedAt - firstRetryAt < QUIET_NANOS;
  }
}
