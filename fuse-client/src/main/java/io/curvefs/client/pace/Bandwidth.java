package io.curvefs.client.pace;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Limits throughput in bytes per second: after a transfer, the caller sleeps until the rate is met.
 * Idle time accrues a burst of at most a tenth of a second's worth. Thread-safe.
 */
public final class Bandwidth {
  private static final long NANOS_PER_SECOND = TimeUnit.SECONDS.toNanos(1);
  private static final long CREDIT_NANOS = NANOS_PER_SECOND / 10;

  private final long bytesPerSecond;
  private final LongSupplier nanoTime;
  private final Pause pause;

  /** The time at which all transfers so far conform to the rate. */
  @GuardedBy("this")
  private long paidAt;

  /** Sleeps for a given time. */
  @FunctionalInterface
  public interface Pause {
    void nanos(long nanos) throws InterruptedException;
  }

  /** Creates a limiter that uses the system clock. */
  public static Bandwidth of(long bytesPerSecond) {
    return new Bandwidth(bytesPerSecond, System::nanoTime, TimeUnit.NANOSECONDS::sleep);
  }

  /**
   * Creates a limiter with a custom clock.
   *
   * @param bytesPerSecond the rate; 0 for no limit
   * @param nanoTime the monotonic clock
   */
  public Bandwidth(long bytesPerSecond, LongSupplier nanoTime, Pause pause) {
    this.bytesPerSecond = bytesPerSecond;
    this.nanoTime = nanoTime;
    this.pause = pause;
    this.paidAt = nanoTime.getAsLong();
  }

  /** Accounts for bytes just transferred, and sleeps as long as the rate requires. */
  public void spent(long bytes) throws InterruptedException {
    if (bytesPerSecond == 0 || bytes == 0) {
      return;
    }
    long wait;
    synchronized (this) {
      long now = nanoTime.getAsLong();
      if (paidAt - (now - CREDIT_NANOS) < 0) {
        paidAt = now - CREDIT_NANOS;
      }
      paidAt += (long) ((double) bytes / bytesPerSecond * NANOS_PER_SECOND);
      wait = paidAt - now;
    }
    if (wait > 0) {
      pause.nanos(wait);
    }
  }
}
