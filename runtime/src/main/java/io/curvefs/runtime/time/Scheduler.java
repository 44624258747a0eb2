package io.curvefs.runtime.time;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeoutException;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;

/**
 * The only source of time, threads, waits and randomness for the metadata layer, so that a
 * simulation can run that layer deterministically. Thread-safe.
 *
 * <p>The simulation runs one thread at a time and switches only in the waits of this interface. A
 * caller must therefore not wait here while it holds a monitor or a lock that another thread takes;
 * it uses {@link #newSemaphore} or {@link SchedulerLock} for such mutual exclusion.
 */
public interface Scheduler extends HostClock {
  /** The operating system's clocks and threads. */
  Scheduler SYSTEM = new SystemScheduler();

  /** Returns a thread-safe generator for jitter, placement and nonces. */
  RandomGenerator random();

  /** Returns the number of cores, for sizing pools. */
  int cores();

  /** Creates daemon threads for delayed and periodic tasks. The caller shuts them down. */
  ScheduledExecutorService newScheduledPool(String name, int threads);

  /**
   * Creates daemon threads with a bounded queue, which rejects further tasks with {@link
   * QueueFullException}. The caller shuts them down.
   */
  ExecutorService newPool(String name, int threads, int queueMax);

  /** Creates a pool that starts each task at once. The caller limits the number of tasks. */
  ExecutorService newCachedPool(String name);

  /** Creates a pool that starts a thread when none is idle, and queues tasks at its maximum. */
  ExecutorService newElasticPool(String name, int threadsMax);

  /** Creates a fair or unfair semaphore whose waits this scheduler controls. */
  Semaphore newSemaphore(int permits, boolean isFair);

  /** Returns an executor that runs short tasks on a shared thread, after a delay that may be 0. */
  Executor after(Duration delay);

  /** Like {@link CompletableFuture#completeOnTimeout}. */
  @CanIgnoreReturnValue
  <T extends @Nullable Object> CompletableFuture<T> completeOnTimeout(
      CompletableFuture<T> future, T value, Duration timeout);

  /** Like {@link CompletableFuture#orTimeout}. */
  @CanIgnoreReturnValue
  <T extends @Nullable Object> CompletableFuture<T> orTimeout(
      CompletableFuture<T> future, Duration timeout);

  /** Like {@link CompletableFuture#get()}. */
  @CanIgnoreReturnValue
  <T extends @Nullable Object> T await(CompletableFuture<T> future)
      throws InterruptedException, ExecutionException;

  /** Like {@link CompletableFuture#get(long, java.util.concurrent.TimeUnit)}. */
  @CanIgnoreReturnValue
  <T extends @Nullable Object> T await(CompletableFuture<T> future, Duration timeout)
      throws InterruptedException, ExecutionException, TimeoutException;

  /** Like {@link CompletableFuture#join}, which ignores interrupts. */
  @CanIgnoreReturnValue
  <T extends @Nullable Object> T join(CompletableFuture<T> future);

  /**
   * Like {@link Object#wait(long)}: releases the monitor, which the caller holds, while it waits.
   * May return early for no reason, so the caller checks its condition in a loop.
   */
  void waitOn(Object monitor, long nanos) throws InterruptedException;

  /**
   * Like {@link Object#notifyAll}, which a simulation cannot see. Use it for threads that call
   * {@link #waitOn} with {@link Long#MAX_VALUE}, because the simulation rarely wakes those.
   */
  void signalAll(Object monitor);

  /** Pauses the calling thread. An interrupt ends the pause early and stays set. */
  void pause(Duration duration);
}
