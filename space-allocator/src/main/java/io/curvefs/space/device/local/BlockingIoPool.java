package io.curvefs.space.device.local;

import io.curvefs.space.device.DeviceTimeoutException;
import io.curvefs.space.device.UnansweredWriteListener;
import io.curvefs.space.device.UninterruptibleWait;
import java.io.IOException;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.LongSupplier;

/**
 * A thread pool that runs blocking system calls on behalf of callers. A system call on a dead disk
 * or file server cannot be cancelled, so its thread stays blocked while the caller times out. If
 * all threads are stuck, callers wait for one until their timeout.
 */
final class BlockingIoPool {
  /** A call that may block. */
  @FunctionalInterface
  interface BlockingCall<T> {
    T run() throws IOException;
  }

  private enum WriteState {
    QUEUED,
    UNANSWERED,
    OVER
  }

  /** Advice for error messages about calls that hang. */
  static final String REMEDY = "Check the kernel log (dmesg) for a failed disk or file server.";

  private static final int THREADS_MAX = 64;
  private static final long IDLE_SECONDS = 10;

  private final String device;
  private final long timeoutNanos;
  private final LongSupplier leaseNanos;
  private final Semaphore permits = new Semaphore(THREADS_MAX);
  private final ThreadPoolExecutor threads;

  /** Calls that timed out and may still be running. */
  private final Set<FutureTask<?>> abandoned = ConcurrentHashMap.newKeySet();

  /**
   * Creates a pool for one device.
   *
   * @param leaseNanos the clock on which callers' write leases expire; keeps running while this
   *     host is suspended
   */
  BlockingIoPool(String device, Duration timeout, LongSupplier leaseNanos) {
    this.leaseNanos = leaseNanos;
    this.device = device;
    this.timeoutNanos = timeout.toNanos();
    this.threads =
        new ThreadPoolExecutor(
            0,
            Integer.MAX_VALUE, // bounded by the permits
            IDLE_SECONDS,
            TimeUnit.SECONDS,
            new SynchronousQueue<>(),
            named());
  }

  private static ThreadFactory named() {
    AtomicInteger count = new AtomicInteger();
    return task -> {
      Thread thread = new Thread(task, "volume-io-" + count.incrementAndGet());
      thread.setDaemon(true);
      return thread;
    };
  }

  /** Runs a call on another thread and waits for it. */
  <T> T run(String what, BlockingCall<T> call) throws IOException {
    return run(what, timeoutNanos, call);
  }

  /** Runs a call on another thread and waits for it, with a custom timeout. */
  <T> T run(String what, long nanosMax, BlockingCall<T> call) throws IOException {
    boolean interrupted = Thread.interrupted();
    try {
      long deadline = System.nanoTime() + nanosMax;
      long expiry = leaseNanos.getAsLong() + nanosMax;
      FutureTask<T> task =
          new FutureTask<>(
              () -> {
                try {
                  if (leaseNanos.getAsLong() - expiry > 0) {
                    // This process or host may have been suspended, and the blocks may now belong
                    // to another file.
                    throw timeout(what + " did not start", nanosMax);
                  }
                  return call.run();
                } finally {
                  permits.release();
                }
              });
      boolean started = false;
      while (true) {
        try {
          long left = deadline - System.nanoTime();
          if (!started) {
            if (!permits.tryAcquire(left, TimeUnit.NANOSECONDS)) {
              throw timeout(
                  what
                      + " was queued behind "
                      + THREADS_MAX
                      + " stuck operations and did not start",
                  nanosMax);
            }
            threads.execute(task);
            started = true;
          }
          return task.get(left, TimeUnit.NANOSECONDS);
        } catch (InterruptedException e) {
          interrupted = true;
        } catch (TimeoutException e) {
          abandoned.add(task);
          throw timeout(what + " did not complete", nanosMax);
        } catch (ExecutionException e) {
          throw toIoException(e);
        }
      }
    } finally {
      if (interrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }

  /**
   * Runs a call that changes the device, and reports it if it may still take effect afterwards.
   *
   * @param resendNanos after this time the driver may have sent a second copy, so the call's result
   *     says nothing about the first
   */
  <T> T runWrite(
      String what, long resendNanos, UnansweredWriteListener listener, BlockingCall<T> call)
      throws IOException {
    AtomicReference<WriteState> state = new AtomicReference<>(WriteState.QUEUED);
    try {
      return run(
          what,
          () -> {
            if (!state.compareAndSet(WriteState.QUEUED, WriteState.UNANSWERED)) {
              throw timeout(what + " did not start", timeoutNanos);
            }
            long start = System.nanoTime();
            Runnable onReply =
                () -> {
                  if (System.nanoTime() - start < resendNanos) {
                    state.set(WriteState.OVER);
                  }
                };
            try {
              T result = call.run();
              onReply.run();
              return result;
            } catch (RejectedIoException e) {
              onReply.run();
              throw e;
            }
          });
    } finally {
      // A call that has not started by now never will.
      if (state.compareAndExchange(WriteState.QUEUED, WriteState.OVER) == WriteState.UNANSWERED) {
        listener.onUnanswered(() -> state.get() == WriteState.OVER);
      }
    }
  }

  /** Acquires a permit for a non-blocking call on the caller's thread; false if none is free. */
  boolean tryEnter() {
    return permits.tryAcquire();
  }

  /** Releases the permit from {@link #tryEnter}. */
  void leave() {
    permits.release();
  }

  /**
   * Hands over a timed-out call that was started with {@link #tryEnter} to a thread that waits for
   * its completion.
   *
   * @return the exception for the caller to throw
   */
  DeviceTimeoutException abandon(String what, Runnable end) {
    FutureTask<?> task =
        new FutureTask<>(
            () -> {
              try {
                end.run();
              } finally {
                leave();
              }
            },
            null);
    abandoned.add(task);
    threads.execute(task);
    return timeout(what + " did not complete", timeoutNanos);
  }

  long timeoutNanos() {
    return timeoutNanos;
  }

  private DeviceTimeoutException timeout(String what, long nanosMax) {
    return new DeviceTimeoutException(
        "%s: %s within %s s. %s"
            .formatted(device, what, TimeUnit.NANOSECONDS.toSeconds(nanosMax), REMEDY));
  }

  private static IOException toIoException(ExecutionException e) {
    return e.getCause() instanceof IOException failure
        ? new IOException(failure.getMessage(), failure)
        : new IOException("unexpected: " + e.getCause(), e);
  }

  /** Whether all timed-out calls have finished. */
  boolean isSettled() {
    abandoned.removeIf(FutureTask::isDone);
    return abandoned.isEmpty();
  }

  /**
   * Waits up to the timeout for all calls to finish, and returns whether they did. If so, the pool
   * is shut down.
   */
  boolean shutDown() {
    boolean idle =
        UninterruptibleWait.until(
            System.nanoTime() + timeoutNanos,
            left -> permits.tryAcquire(THREADS_MAX, left, TimeUnit.NANOSECONDS));
    if (idle) {
      threads.shutdown();
    }
    return idle;
  }

  /**
   * After {@link #shutDown} has failed, shuts down and runs the action once all calls have
   * finished.
   */
  void shutDownLater(Runnable action) {
    threads.execute(
        () -> {
          permits.acquireUninterruptibly(THREADS_MAX);
          threads.shutdown();
          action.run();
        });
  }
}
