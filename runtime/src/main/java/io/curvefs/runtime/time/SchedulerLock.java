package io.curvefs.runtime.time;

import java.util.concurrent.Semaphore;
import org.jspecify.annotations.Nullable;

/**
 * A fair, reentrant lock whose holder may wait in a {@link Scheduler}, which a simulation does not
 * allow with the JDK's locks. Waits for it ignore interrupts. Thread-safe.
 */
public final class SchedulerLock {
  private final Semaphore permit;
  private volatile @Nullable Thread owner;

  /** Used only by the owner. */
  private int holds;

  public SchedulerLock(Scheduler scheduler) {
    this.permit = scheduler.newSemaphore(1, true);
  }

  public void lock() {
    if (!isHeldByCurrentThread()) {
      permit.acquireUninterruptibly();
    }
    addHold();
  }

  /** Takes the lock unless another thread holds it, even ahead of waiting threads. */
  public boolean tryLock() {
    if (!isHeldByCurrentThread() && !permit.tryAcquire()) {
      return false;
    }
    addHold();
    return true;
  }

  private void addHold() {
    owner = Thread.currentThread();
    holds++;
  }

  public void unlock() {
    if (!isHeldByCurrentThread()) {
      throw new IllegalMonitorStateException();
    }
    if (--holds == 0) {
      owner = null;
      permit.release();
    }
  }

  public boolean isHeldByAnotherThread() {
    return owner != null && !isHeldByCurrentThread();
  }

  private boolean isHeldByCurrentThread() {
    return Thread.currentThread().equals(owner);
  }
}
