package io.curvefs.client.warmup;

import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;

/**
 * Signals that a job is cancelled. All waits within a job go through this class, so that they can
 * be cancelled. Thread-safe.
 */
final class CancellationToken {
  private static final long POLL_MILLIS = 100;

  private final CountDownLatch cancelled = new CountDownLatch(1);

  /** Thrown when a job detects its cancellation. */
  static final class JobCancelledException extends InterruptedException {
    private static final long serialVersionUID = 1;
  }

  void cancel() {
    cancelled.countDown();
  }

  boolean isCancelled() {
    return cancelled.getCount() == 0;
  }

  void throwIfCancelled() throws JobCancelledException {
    if (isCancelled()) {
      throw new JobCancelledException();
    }
  }

  void pause(long nanos) throws InterruptedException {
    if (cancelled.await(nanos, TimeUnit.NANOSECONDS)) {
      throw new JobCancelledException();
    }
  }

  void acquire(Semaphore permits, int count) throws InterruptedException {
    while (!permits.tryAcquire(count, POLL_MILLIS, TimeUnit.MILLISECONDS)) {
      throwIfCancelled();
    }
  }
}
