package io.curvefs.client.pagecache;

import java.time.Duration;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;

/**
 * The timeout for waits that could otherwise deadlock, because the waiting request may hold a
 * kernel lock that the awaited operation needs. For example, a buffered write may hold the lock of
 * a page whose drop it is waiting for.
 */
final class BriefWait {
  static final Duration MAX = Duration.ofSeconds(1);

  private BriefWait() {}

  static boolean tryAcquire(Semaphore lock) {
    try {
      return lock.tryAcquire(MAX.toNanos(), TimeUnit.NANOSECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return false;
    }
  }
}
