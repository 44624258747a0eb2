package io.curvefs.cache.memcached;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.time.Duration;

/**
 * Distinguishes a server that is late because it serves other hosts from one that is dead or slow.
 * A busy server answers on a new connection, and has transferred much data since the previous
 * check. Thread-safe; concurrent callers share one check.
 */
final class BusyServerCheck {
  /** Half of what a link of 1 Gbit/s carries between two checks. */
  static final long BUSY_BYTES = 64 << 20;

  /** Asks the server, on a new connection, how many bytes it has sent and received. */
  @FunctionalInterface
  interface TrafficQuery {
    long bytes() throws IOException;
  }

  private final TrafficQuery query;
  private final Duration validity;

  @GuardedBy("this")
  private long previousBytes;

  @GuardedBy("this")
  private long validUntil = System.nanoTime();

  @GuardedBy("this")
  private boolean busy;

  /**
   * Creates a check.
   *
   * @param validity how long a result is reused
   */
  BusyServerCheck(TrafficQuery query, Duration validity) {
    this.query = query;
    this.validity = validity;
  }

  /** Discards the last result and counts from this total, when the server enters service. */
  synchronized void reset(long bytes) {
    previousBytes = bytes;
    validUntil = System.nanoTime();
  }

  /**
   * Returns whether the server is busy.
   *
   * @throws IOException only when interrupted
   */
  synchronized boolean isBusy() throws IOException {
    if (System.nanoTime() - validUntil >= 0) {
      try {
        long bytes = query.bytes();
        busy = bytes - previousBytes >= BUSY_BYTES;
        previousBytes = bytes;
      } catch (MemcachedUnavailableException e) {
        busy = false;
      }
      validUntil = System.nanoTime() + validity.toNanos();
    }
    return busy;
  }
}
