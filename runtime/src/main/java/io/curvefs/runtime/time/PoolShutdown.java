package io.curvefs.runtime.time;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import java.time.Duration;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.TimeUnit;

/** The orderly shutdown of pools that a {@link Scheduler} has created. */
public final class PoolShutdown {
  private PoolShutdown() {}

  /**
   * Shuts down the pools and waits for their tasks. An interrupt ends the wait early and stays set.
   *
   * @return whether all tasks have ended
   */
  @CanIgnoreReturnValue
  public static boolean drain(Scheduler scheduler, Duration timeout, ExecutorService... pools) {
    long end = scheduler.nanoTime() + timeout.toNanos();
    for (ExecutorService pool : pools) {
      pool.shutdown();
    }
    try {
      for (ExecutorService pool : pools) {
        if (!pool.awaitTermination(end - scheduler.nanoTime(), TimeUnit.NANOSECONDS)) {
          return false;
        }
      }
      return true;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return false;
    }
  }
}
