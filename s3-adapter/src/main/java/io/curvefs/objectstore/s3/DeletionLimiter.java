package io.curvefs.objectstore.s3;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.time.Duration;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.LongSupplier;

/**
 * Limits the keys that are being deleted from one bucket. Each key counts against the store's
 * request rate, and deletion is less urgent than reads and writes, so the limit falls quickly when
 * the store throttles any request, and rises slowly. Thread-safe.
 */
final class DeletionLimiter {
  static final int KEYS_MAX = 16_000;
  static final int KEYS_MIN = 16;

  /** The limit doubles after each such time without throttling. */
  static final Duration DOUBLING_TIME = Duration.ofSeconds(5);

  /** Requests that are throttled together reduce the limit once. */
  static final Duration REDUCTION_INTERVAL = Duration.ofSeconds(1);

  private static final int REDUCTION_FACTOR = 4;

  private final LongSupplier nanoClock;

  /** Admits waiters in their order of arrival, so that none starves under a low limit. */
  private final Semaphore turn = new Semaphore(1, true);

  @GuardedBy("this")
  private int keysInFlight;

  @GuardedBy("this")
  private int limitWhenThrottled = KEYS_MAX;

  @GuardedBy("this")
  private long throttledNanos;

  @GuardedBy("this")
  private long reducedNanos;

  DeletionLimiter(LongSupplier nanoClock) {
    this.nanoClock = nanoClock;
    this.throttledNanos = nanoClock.getAsLong();
    this.reducedNanos = throttledNanos - REDUCTION_INTERVAL.toNanos();
  }

  /**
   * Waits until a request may be sent. {@link #release} must follow.
   *
   * @return the number of keys that it may have, from 1 to {@code wanted}
   */
  int acquire(int wanted, Duration timeout) throws IOException {
    long deadline = System.nanoTime() + timeout.toNanos();
    try {
      if (!turn.tryAcquire(timeout.toNanos(), TimeUnit.NANOSECONDS)) {
        throw timedOut();
      }
      try {
        return awaitRoom(wanted, deadline);
      } finally {
        turn.release();
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted while waiting for other deletions");
    }
  }

  private synchronized int awaitRoom(int wanted, long deadline)
      throws IOException, InterruptedException {
    while (true) {
      int limit = limit();
      int keys = Math.min(wanted, limit);
      if (keysInFlight + keys <= limit) {
        keysInFlight += keys;
        return keys;
      }
      long left = deadline - System.nanoTime();
      if (left <= 0) {
        throw timedOut();
      }
      TimeUnit.NANOSECONDS.timedWait(this, left);
    }
  }

  private static IOException timedOut() {
    return new IOException("timed out waiting for other deletions", new TimeoutException());
  }

  synchronized void release(int keys) {
    keysInFlight -= keys;
    notifyAll();
  }

  /** Records that the store has throttled a request. A deletion calls this before its release. */
  synchronized void throttled() {
    long now = nanoClock.getAsLong();
    int limit = limit();
    if (now - reducedNanos >= REDUCTION_INTERVAL.toNanos()) {
      // Reducing a limit that is far from being reached would have no effect.
      int used = keysInFlight > 0 ? Math.min(limit, keysInFlight) : limit;
      limit = Math.max(KEYS_MIN, used / REDUCTION_FACTOR);
      reducedNanos = now;
    }
    limitWhenThrottled = limit;
    throttledNanos = now;
  }

  @GuardedBy("this")
  private int limit() {
    long doublings = (nanoClock.getAsLong() - throttledNanos) / DOUBLING_TIME.toNanos();
    return (int) Math.min(KEYS_MAX, (long) limitWhenThrottled << Math.min(doublings, Integer.SIZE));
  }
}
