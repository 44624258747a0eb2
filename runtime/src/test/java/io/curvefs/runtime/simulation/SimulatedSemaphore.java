package io.curvefs.runtime.simulation;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;

/** A semaphore whose waits are simulated. The superclass only counts the permits. */
final class SimulatedSemaphore extends Semaphore {
  private final SimulatedProcess process;
  private final EventLoop loop;
  private final Deque<Task> waiters = new ArrayDeque<>();

  SimulatedSemaphore(SimulatedProcess process, EventLoop loop, int permits, boolean isFair) {
    super(permits, isFair);
    this.process = process;
    this.loop = loop;
  }

  @Override
  public void acquire() throws InterruptedException {
    acquire(1);
  }

  @Override
  public void acquire(int permits) throws InterruptedException {
    tryAcquire(permits, EventLoop.FOREVER, TimeUnit.NANOSECONDS);
  }

  @Override
  public void acquireUninterruptibly() {
    acquireUninterruptibly(1);
  }

  @Override
  public void acquireUninterruptibly(int permits) {
    take(permits, EventLoop.FOREVER, false);
  }

  @Override
  public boolean tryAcquire(long timeout, TimeUnit unit) throws InterruptedException {
    return tryAcquire(1, timeout, unit);
  }

  @Override
  public boolean tryAcquire(int permits, long timeout, TimeUnit unit) throws InterruptedException {
    if (!Thread.currentThread().isInterrupted() && take(permits, unit.toNanos(timeout), true)) {
      return true;
    }
    if (Thread.interrupted()) {
      throw new InterruptedException();
    }
    return false;
  }

  private boolean take(int permits, long nanos, boolean isInterruptible) {
    if ((waiters.isEmpty() || !isFair()) && tryAcquire(permits)) {
      return true;
    }
    Task task = loop.currentTask();
    waiters.add(task);
    boolean isTaken =
        process.waitUntil(
            () -> task.equals(waiters.peek()) && tryAcquire(permits), nanos, isInterruptible);
    waiters.remove(task);
    wakeFirst();
    return isTaken;
  }

  @Override
  public void release() {
    release(1);
  }

  @Override
  public void release(int permits) {
    super.release(permits);
    wakeFirst();
  }

  private void wakeFirst() {
    if (!waiters.isEmpty() && availablePermits() > 0) {
      waiters.element().wake();
    }
  }
}
