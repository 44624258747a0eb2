package io.curvefs.cache.memcached;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.util.concurrent.TimeUnit;

/**
 * Detects a server that is too slow to read from. A server that takes almost a second per response
 * never times out, but makes every read slower than the bucket. Times are from {@link
 * System#nanoTime}. Thread-safe.
 */
final class SlowMemcachedDetector {
  /** A link with less bandwidth is no faster than a bucket. */
  private static final long BYTES_PER_SECOND_MIN = 8 << 20;

  private static final int SLOW_THRESHOLD_DIVISOR = 4;

  private final long quickNanos;
  private final long lostNanosMax;

  /** Time lost to slow responses, minus the time that fast ones have saved since. */
  @GuardedBy("this")
  private long lostNanos;

  /** When the last slow response arrived. */
  @GuardedBy("this")
  private long slowAt;

  /**
   * @param quick acceptable latency, excluding transfer time
   * @param lostMax net time that slow responses may cost
   */
  SlowMemcachedDetector(Duration quick, Duration lostMax) {
    this.quickNanos = quick.toNanos();
    this.lostNanosMax = lostMax.toNanos();
  }

  /** Derives both limits from the server's idle timeout. */
  static SlowMemcachedDetector of(MemcachedResponseTimeouts timeouts) {
    Duration idle = timeouts.idleTimeout();
    return new SlowMemcachedDetector(idle.dividedBy(SLOW_THRESHOLD_DIVISOR), idle.multipliedBy(2));
  }

  /**
   * Returns whether a response was fast enough.
   *
   * @param nanos its latency
   * @param bytes bytes in flight to and from the server when the request was sent, including its
   *     own
   */
  boolean isQuick(long nanos, long bytes) {
    return lateness(nanos, bytes) <= 0;
  }

  private long lateness(long nanos, long bytes) {
    return nanos - quickNanos - bytes * TimeUnit.SECONDS.toNanos(1) / BYTES_PER_SECOND_MIN;
  }

  /**
   * Records a response.
   *
   * @param bytes as in {@link #isQuick}
   * @param hit whether it contained data; a fast miss is ignored, because even a slow server
   *     reports misses immediately
   * @return whether the server is too slow
   */
  synchronized boolean recordResponse(long sentAt, long now, long bytes, boolean hit) {
    long late = lateness(now - sentAt, bytes);
    if (late > 0) {
      if (lostNanos > 0 && sentAt - slowAt < 0) {
        return false; // count a server stall once, however many requests it delays
      }
      slowAt = now;
    } else if (!hit) {
      return false;
    }
    lostNanos = Math.max(0, lostNanos + late);
    if (lostNanos < lostNanosMax) {
      return false;
    }
    lostNanos = 0;
    return true;
  }
}
