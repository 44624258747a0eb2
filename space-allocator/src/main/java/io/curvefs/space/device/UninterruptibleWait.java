package io.curvefs.space.device;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;

/**
 * Waits until a deadline on {@link System#nanoTime}, ignoring interrupts, which must not abort a
 * device operation. Preserves the thread's interrupt flag.
 */
public final class UninterruptibleWait {
  /** Waits at most the given time for something, and returns whether it happened. */
  @FunctionalInterface
  public interface TimedWait {
    boolean await(long nanosMax) throws InterruptedException;
  }

  private UninterruptibleWait() {}

  /** Returns whether the lock was acquired. */
  public static boolean tryLock(Lock lock, long deadlineNanos) {
    return lock.tryLock() || until(deadlineNanos, left -> lock.tryLock(left, TimeUnit.NANOSECONDS));
  }

  public static boolean until(long deadlineNanos, TimedWait wait) {
    boolean interrupted = Thread.interrupted();
    try {
      while (true) {
        try {
          return wait.await(deadlineNanos - System.nanoTime());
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
