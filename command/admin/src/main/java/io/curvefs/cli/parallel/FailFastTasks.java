package io.curvefs.cli.parallel;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/**
 * Runs tasks in parallel until one fails. The first failure is kept; after it, running tasks
 * continue but no other task begins. Thread-safe.
 *
 * <p>Invariant: the total weight of the unfinished tasks, whether queued or running, never exceeds
 * the capacity. A task weighs 1 unless its weight is given.
 */
public final class FailFastTasks {
  private static final CompletableFuture<?> NO_DEPENDENCIES =
      CompletableFuture.completedFuture(null);

  /** A task whose exception stops the others. */
  @FunctionalInterface
  public interface Task {
    void run() throws IOException;
  }

  private final WorkerPool pool;
  private final int capacity;
  private final Runnable onFailure;
  private final Semaphore free;
  private final AtomicReference<@Nullable Throwable> failure = new AtomicReference<>();

  public FailFastTasks(WorkerPool pool, int capacity) {
    this(pool, capacity, () -> {});
  }

  /** {@code onFailure} runs once, to make the running tasks end soon. */
  public FailFastTasks(WorkerPool pool, int capacity, Runnable onFailure) {
    this.pool = pool;
    this.capacity = capacity;
    this.onFailure = onFailure;
    this.free = pool.scheduler.newSemaphore(capacity, false);
  }

  /** Waits for capacity and starts a task. Then checks {@link #requireRunning}. */
  public void start(Task task) throws IOException {
    var unused = startAfter(NO_DEPENDENCIES, 1, task);
    requireRunning();
  }

  /** Starts a task if there is capacity, and otherwise runs it on this thread. */
  public void startOrRunHere(Task task) {
    if (free.tryAcquire()) {
      var unused = schedule(NO_DEPENDENCIES, 1, task);
    } else {
      runHere(task);
    }
  }

  /**
   * Waits for capacity, and schedules a task to begin after its dependencies.
   *
   * @param dependencies only tasks that are already scheduled, so that a wait for capacity ends
   * @return completes when the task has ended or was left out after a failure
   */
  public CompletableFuture<?> startAfter(CompletableFuture<?> dependencies, int weight, Task task)
      throws IOException {
    acquire(weight);
    return schedule(dependencies, weight, task);
  }

  private CompletableFuture<?> schedule(CompletableFuture<?> dependencies, int weight, Task task) {
    return dependencies
        .thenRunAsync(() -> runHere(task), pool.threads)
        .whenComplete(
            (done, rejected) -> {
              if (rejected != null) {
                fail(rejected); // the pool is closed, or cannot start a thread
              }
              free.release(weight);
            });
  }

  /** Runs a task on this thread, without using capacity. Keeps its failure like any other. */
  public void runHere(Task task) {
    try {
      if (failure() == null) {
        task.run();
      }
    } catch (IOException | RuntimeException | Error e) {
      fail(e);
    }
  }

  /** Runs a task that starts others, waits for all even if one fails, and throws any failure. */
  public void runAll(Task starter) throws IOException {
    runHere(starter);
    awaitIdle();
    throwIfFailed();
  }

  /** Waits until all started tasks have ended. */
  public void awaitIdle() throws IOException {
    acquire(capacity);
    free.release(capacity);
  }

  /** Like {@link #awaitIdle()}, but returns false after the timeout. */
  public boolean awaitIdle(Duration timeout) throws IOException {
    boolean isIdle =
        pool.waitFor(() -> free.tryAcquire(capacity, timeout.toNanos(), TimeUnit.NANOSECONDS));
    if (isIdle) {
      free.release(capacity);
    }
    return isIdle;
  }

  private void acquire(int weight) throws IOException {
    pool.waitFor(
        () -> {
          free.acquire(weight);
          return true;
        });
  }

  /** Stops the tasks as if one had thrown {@code cause}. */
  public void fail(Throwable cause) {
    if (failure.compareAndSet(null, cause)) {
      onFailure.run();
    }
  }

  /** Returns the first failure. */
  public @Nullable Throwable failure() {
    return failure.get();
  }

  /** Ends the calling task after a failure, with an exception that does not replace the failure. */
  public void requireRunning() throws InterruptedIOException {
    if (failure() != null) {
      throw new InterruptedIOException("the " + pool.name + " has stopped");
    }
  }

  /** Throws the first failure, in an {@link IllegalStateException} unless it is an I/O error. */
  public void throwIfFailed() throws IOException {
    Throwable first = failure();
    if (first instanceof IOException expected) {
      throw expected;
    }
    if (first != null) {
      throw new IllegalStateException("the " + pool.name + " failed unexpectedly", first);
    }
  }
}
