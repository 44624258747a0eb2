package io.curvefs.runtime.flow;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Limits throughput in bytes per second: for each transfer, the caller sleeps until the rate is
 * met. Idle time accrues a limited burst, by default a tenth of a second's worth. Thread-safe.
 */
public final class ByteRateLimiter {
  private static final long NANOS_PER_SECOND = TimeUnit.SECONDS.toNanos(1);
  private static final Duration DEFAULT_BURST = Duration.ofMillis(100);

  private final long bytesPerSecond;
  private final long burstNanos;
  private final LongSupplier nanoTime;
  private final Sleeper sleeper;

  /** The time at which all transfers so far conform to the rate. */
  @GuardedBy("this")
  private long nextFreeAt;

  /** Sleeps for a given time. */
  @FunctionalInterface
  public interface Sleeper {
    void sleepNanos(long nanos) throws InterruptedException;
  }

  /** Creates a limiter that uses the system clock. */
  public static ByteRateLimiter of(long bytesPerSecond) {
    return new ByteRateLimiter(bytesPerSecond, System::nanoTime, TimeUnit.NANOSECONDS::sleep);
  }

  /**
   * Creates a limiter with a custom clock.
   *
   * @param bytesPerSecond the rate; 0 for no limit
   * @param nanoTime the monotonic clock
   */
  public ByteRateLimiter(long bytesPerSecond, LongSupplier nanoTime, Sleeper sleeper) {
    this(bytesPerSecond, DEFAULT_BURST, nanoTime, sleeper);
  }

  /** Creates a limiter for a caller that waits by itself, after {@link #reserve}. */
  public ByteRateLimiter(long bytesPerSecond, Duration burst, LongSupplier nanoTime) {
    this(bytesPerSecond, burst, nanoTime, TimeUnit.NANOSECONDS::sleep);
  }

  private ByteRateLimiter(
      long bytesPerSecond, Duration burst, LongSupplier nanoTime, Sleeper sleeper) {
    this.burstNanos = burst.toNanos();
    this.bytesPerSecond = bytesPerSecond;
    this.nanoTime = nanoTime;
    this.sleeper = sleeper;
    this.nextFreeAt = nanoTime.getAsLong();
  }

  public boolean isUnlimited() {
    return bytesPerSecond == 0;
  }

  public long bytesPerSecond() {
    return bytesPerSecond;
  }

  /** Accounts for the bytes of a transfer, and sleeps as long as the rate requires. */
  public void throttle(long bytes) throws InterruptedException {
    if (isUnlimited() || bytes == 0) {
      return;
    }
    long wait = reserve(bytes);
    if (wait > 0) {
      sleeper.sleepNanos(wait);
    }
  }

  /** Accounts for bytes, and returns the nanoseconds until all transfers conform to the rate. */
  @CanIgnoreReturnValue
  public synchronized long reserve(long bytes) {
    if (isUnlimited()) {
      return 0;
    }
    long now = nanoTime.getAsLong();
    if (nextFreeAt - (now - burstNanos) < 0) {
      nextFreeAt = now - burstNanos;
    }
    nextFreeAt += (long) ((double) bytes / bytesPerSecond * NANOS_PER_SECOND);
    return Math.max(0, nextFreeAt - now);
  }
}
