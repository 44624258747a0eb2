package io.curvefs.space.device.remote;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;

/** Acquires a lock with a deadline, ignoring interrupts. */
final class DeadlineLockAcquirer {
  private DeadlineLockAcquirer() {}

  /** Returns whether the lock was acquired. Preserves the thread's interrupt flag. */
  static boolean acquire(Lock lock, long deadlineNanos) {
    if (lock.tryLock()) {
      return true;
    }
    boolean interrupted = Thread.interrupted();
    try {
      while (true) {
        try {
          return lock.tryLock(deadlineNanos - System.nanoTime(), TimeUnit.NANOSECONDS);
        } catch (InterruptedException e) {
          interrupted = true;
        }
      }
    } finally {
      if (interrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }
}
