package io.curvefs.cache.memcached;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.time.Duration;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;

/**
 * Limits the bytes in flight to one server or to all. The window starts small, and grows only while
 * stores wait for it and are acknowledged well within their timeout, so that they do not time each
 * other out on a slow link. Thread-safe.
 */
final class MemcachedStoreWindow {
  /** A store that takes less than its timeout divided by this widens the window. */
  private static final int FAST_DIVISOR = 8;

  /** A store that takes more than its timeout divided by this narrows the window. */
  private static final int SLOW_DIVISOR = 4;

  private final int bytesMin;
  private final int bytesMax;
  private final long timeoutNanos;
  private final Duration waitMax;
  private final Semaphore free;

  @GuardedBy("this")
  private int windowBytes;

  MemcachedStoreWindow(int bytesMax, MemcachedOptions options) {
    this.bytesMin = Math.min(bytesMax, MemcachedOptions.WINDOW_BYTES_MIN);
    this.bytesMax = bytesMax;
    this.timeoutNanos = options.requestTimeout().toNanos();
    this.waitMax = options.storeWaitMax();
    this.windowBytes = bytesMin;
    this.free = new Semaphore(bytesMin, true);
  }

  /** Waits for room. The caller must then call {@link #release}. */
  void acquire(int bytes) throws IOException {
    try {
      if (!free.tryAcquire(bytes, waitMax.toMillis(), TimeUnit.MILLISECONDS)) {
        throw new IOException(
            "the memcached servers accepted less than %s bytes within %s s"
                .formatted(bytesMax, waitMax.toSeconds()));
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted while waiting to store in memcached");
    }
  }

  /**
   * @param nanos how long the store took; {@link Long#MAX_VALUE} if it failed
   */
  synchronized void release(int bytes, long nanos) {
    int before = windowBytes;
    if (nanos > timeoutNanos / SLOW_DIVISOR) {
      windowBytes = Math.max(bytesMin, before - bytes);
    } else if (nanos < timeoutNanos / FAST_DIVISOR && free.hasQueuedThreads()) {
      windowBytes = Math.min(bytesMax, before + bytes);
    }
    free.release(bytes + windowBytes - before);
  }

  synchronized int bytesInFlight() {
    return windowBytes - free.availablePermits();
  }
}
