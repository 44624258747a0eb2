package io.curvefs.runtime.simulation;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;

/** The scheduler of one simulated process, which can be suspended and killed. */
public final class SimulatedProcess implements Scheduler {
  /** Longer delays are shortened to this, so that sums of times cannot overflow. */
  private static final long DELAY_NANOS_MAX = 1L << 58;

  private static final long IDLE_POLL_NANOS = TimeUnit.SECONDS.toNanos(2);
  private static final int CORES = 4;

  private final Simulation simulation;
  private final EventLoop loop;
  private final int id;
  private final String name;
  private final double drift;
  private final RandomGenerator random;
  private final long nanoOrigin;
  private final List<Event> deferred = new ArrayList<>();
  private final List<Runnable> killListeners = new ArrayList<>();
  private final Map<Task, Object> monitorWaiters = new LinkedHashMap<>();

  private Duration wallClockOffset = Duration.ZERO;
  private boolean isAlive = true;
  private boolean isSuspended;
  private long resumedAt = Long.MIN_VALUE;

  SimulatedProcess(
      Simulation simulation,
      EventLoop loop,
      int id,
      String name,
      int driftPpm,
      RandomGenerator random) {
    this.simulation = simulation;
    this.loop = loop;
    this.id = id;
    this.name = name;
    this.drift = driftPpm / 1e6;
    this.random = random;
    this.nanoOrigin = random.nextLong(1L << 50);
  }

  public Simulation simulation() {
    return simulation;
  }

  /** Returns the name of the process, which is also that of its host in the network. */
  public String name() {
    return name;
  }

  int id() {
    return id;
  }

  public boolean isAlive() {
    return isAlive;
  }

  /** Whether the process is suspended, or has been since a true time. */
  public boolean wasSuspendedSince(long nanos) {
    return isSuspended || resumedAt >= nanos;
  }

  public boolean isSuspended() {
    return isSuspended;
  }

  /**
   * Runs blocking code in a new thread of this process.
   *
   * @return a future that completes when the code returns, and never if the process is killed
   */
  @CanIgnoreReturnValue
  public CompletableFuture<Void> spawn(Simulation.Action action) {
    CompletableFuture<Void> done = new CompletableFuture<>();
    startAfter(
        0,
        () -> {
          try {
            action.run();
            done.complete(null);
          } catch (Exception e) {
            simulation.fail(e);
          }
        });
    return done;
  }

  /** Stops all threads, as SIGSTOP does, at their next wait. The clocks keep running. */
  public void suspend() {
    isSuspended = true;
  }

  public void resume() {
    if (isSuspended) {
      resumedAt = loop.now();
    }
    isSuspended = false;
    long timerDelay = loop.jitter();
    for (Event event : deferred) {
      loop.enqueue(event, event.isOrdered ? timerDelay : loop.jitter());
    }
    deferred.clear();
  }

  boolean deferIfPaused(Event event) {
    return isSuspended && deferred.add(event);
  }

  /**
   * Ends the process, as SIGKILL does: none of its code runs again, not even finally blocks. If one
   * of its own tasks calls this, the call does not return.
   */
  @SuppressWarnings("ReferenceEquality") // processes have identity
  public void kill() {
    if (isAlive) {
      isAlive = false;
      deferred.clear();
      List.copyOf(killListeners).forEach(Runnable::run);
    }
    Task task = loop.currentTaskOrNull();
    if (task != null && task.process == this) {
      loop.block(task, EventLoop.FOREVER);
    }
  }

  /** Calls the listener in the killing task, when the process is killed. It must not wait. */
  public void onKill(Runnable listener) {
    killListeners.add(listener);
  }

  /** Sets the difference between this process's time of day and the true one. */
  public void setWallClockOffset(Duration offset) {
    wallClockOffset = offset;
  }

  @Override
  public Timestamp now() {
    loop.checkTurn();
    return WallClock.of(simulation.instant().plus(wallClockOffset));
  }

  @Override
  public long nanoTime() {
    loop.checkTurn();
    return nanoOrigin + loop.now() + (long) (loop.now() * drift);
  }

  @Override
  public long bootNanos() {
    return nanoTime() + TimeUnit.HOURS.toNanos(1); // the two clocks must not be mixed up
  }

  @Override
  public RandomGenerator random() {
    loop.checkTurn();
    return random;
  }

  @Override
  public int cores() {
    return CORES;
  }

  @Override
  public ScheduledExecutorService newScheduledPool(String poolName, int threads) {
    return new SimulatedPool(this, loop, poolName, threads, Integer.MAX_VALUE);
  }

  @Override
  public ExecutorService newPool(String poolName, int threads, int queueMax) {
    return new SimulatedPool(this, loop, poolName, threads, queueMax);
  }

  @Override
  public ExecutorService newCachedPool(String poolName) {
    return new SimulatedPool(this, loop, poolName, Integer.MAX_VALUE, 0);
  }

  @Override
  public ExecutorService newElasticPool(String poolName, int threadsMax) {
    return newPool(poolName, threadsMax, Integer.MAX_VALUE);
  }

  @Override
  public Semaphore newSemaphore(int permits, boolean isFair) {
    return new SimulatedSemaphore(this, loop, permits, isFair);
  }

  /** Tasks with equal delays run in any order; a pool with one thread keeps their order. */
  @Override
  public Executor after(Duration delay) {
    return task -> startAfter(nanos(delay), task);
  }

  @Override
  public <T extends @Nullable Object> CompletableFuture<T> completeOnTimeout(
      CompletableFuture<T> future, T value, Duration timeout) {
    onTimeout(future, timeout, () -> future.complete(value));
    return future;
  }

  @Override
  public <T extends @Nullable Object> CompletableFuture<T> orTimeout(
      CompletableFuture<T> future, Duration timeout) {
    onTimeout(future, timeout, () -> future.completeExceptionally(new TimeoutException()));
    return future;
  }

  private void onTimeout(CompletableFuture<?> future, Duration timeout, Runnable action) {
    if (!future.isDone()) {
      Event timer = startAfter(nanos(timeout), action);
      onCompletion(future, timer::cancel);
    }
  }

  @Override
  public <T extends @Nullable Object> T await(CompletableFuture<T> future)
      throws InterruptedException, ExecutionException {
    awaitCompletion(future, EventLoop.FOREVER, true);
    return future.get(); // throws at once if the wait was interrupted
  }

  @Override
  public <T extends @Nullable Object> T await(CompletableFuture<T> future, Duration timeout)
      throws InterruptedException, ExecutionException, TimeoutException {
    awaitCompletion(future, nanos(timeout), true);
    if (!future.isDone() && !Thread.currentThread().isInterrupted()) {
      throw new TimeoutException();
    }
    return future.get();
  }

  @Override
  public <T extends @Nullable Object> T join(CompletableFuture<T> future) {
    awaitCompletion(future, EventLoop.FOREVER, false);
    return future.join();
  }

  /**
   * Calls of {@link Object#notifyAll} are invisible to the simulation, so each wait ends after a
   * random time. That time is short, except for threads that wait for work without a limit.
   */
  @Override
  public void waitOn(Object monitor, long nanos) throws InterruptedException {
    Task task = loop.currentTask();
    Carrier carrier = task.carrier;
    long poll =
        nanos == Long.MAX_VALUE
            ? IDLE_POLL_NANOS
            : simulation.between(Duration.ofMillis(1), Duration.ofMillis(200)).toNanos();
    monitorWaiters.put(task, monitor);
    carrier.releaseWhileWaiting(monitor);
    try {
      waitUntil(() -> !monitorWaiters.containsKey(task), Math.min(nanos, poll), true);
    } finally {
      monitorWaiters.remove(task);
      carrier.releaseWhileWaiting(null);
    }
    if (Thread.interrupted()) {
      throw new InterruptedException();
    }
  }

  @Override
  @SuppressWarnings("ReferenceEquality") // monitors have identity
  public void signalAll(Object monitor) {
    for (Task task : List.copyOf(monitorWaiters.keySet())) {
      if (monitorWaiters.get(task) == monitor) {
        monitorWaiters.remove(task);
        task.wake();
      }
    }
  }

  @Override
  public void pause(Duration duration) {
    waitUntil(() -> false, nanos(duration), true);
  }

  void awaitCompletion(CompletableFuture<?> future, long nanos, boolean isInterruptible) {
    if (!future.isDone()) {
      onCompletion(future, loop.currentTask()::wake);
      waitUntil(future::isDone, nanos, isInterruptible);
    }
  }

  @SuppressWarnings("FutureReturnValueIgnored") // the action does not throw
  private static void onCompletion(CompletableFuture<?> future, Runnable action) {
    future.handle(
        (value, failure) -> {
          action.run();
          return null;
        });
  }

  /** Waits for a condition, whose owner wakes the task. Returns whether it became true. */
  @CanIgnoreReturnValue
  boolean waitUntil(BooleanSupplier condition, long nanos, boolean isInterruptible) {
    long end = loop.now() + trueNanos(nanos);
    while (!condition.getAsBoolean()) {
      if (nanos <= 0
          || loop.now() >= end
          || (isInterruptible && Thread.currentThread().isInterrupted())) {
        return false;
      }
      loop.block(loop.currentTask(), nanos == EventLoop.FOREVER ? nanos : end - loop.now());
    }
    return true;
  }

  @CanIgnoreReturnValue
  Event startAfter(long nanos, Runnable action) {
    loop.checkTurn();
    return loop.startAfter(this, trueNanos(nanos) + loop.jitter(), false, action);
  }

  /** Returns a true duration in which this process's clock advances by at least the given one. */
  long trueNanos(long nanos) {
    return nanos <= 0 ? 0 : (long) (Math.min(nanos, DELAY_NANOS_MAX) / (1 + drift)) + 2;
  }

  private static long nanos(Duration duration) {
    return TimeUnit.NANOSECONDS.convert(duration);
  }

  @Override
  public String toString() {
    return name;
  }
}
