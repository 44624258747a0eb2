package io.curvefs.client.pagecache;

import java.time.Duration;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;

/** The limit of a wait for something that the waiting request itself may block in the kernel. */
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
