package io.curvefs.cli.parallel;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;

/**
 * A bounded number of daemon threads that take tasks in submission order. The queue has no bound of
 * its own: the caller limits it, usually through {@link OrderedTasks} or {@link FailFastTasks}.
 * Thread-safe.
 */
public final class WorkerPool implements AutoCloseable {
  /** What a thread does if it is interrupted while it waits for tasks. The interrupt stays set. */
  @FunctionalInterface
  public interface InterruptPolicy {
    InterruptPolicy KEEP_WAITING = cause -> {};

    InterruptPolicy FAIL =
        cause -> {
          throw (IOException) new InterruptedIOException("interrupted").initCause(cause);
        };

    /** Throws to end the wait, or returns to continue it. */
    void interrupted(InterruptedException cause) throws IOException;
  }

  @FunctionalInterface
  interface Wait<T> {
    T get() throws InterruptedException, IOException;
  }

  final Scheduler scheduler;
  final String name;
  final int threadsMax;
  final ExecutorService threads;
  private final InterruptPolicy onInterrupt;

  public WorkerPool(Scheduler scheduler, String name, int threadsMax, InterruptPolicy onInterrupt) {
    this.scheduler = scheduler;
    this.name = name;
    this.threadsMax = threadsMax;
    this.onInterrupt = onInterrupt;
    this.threads = scheduler.newElasticPool(name, threadsMax);
  }

  /** Creates a pool for object store calls. An interrupted wait fails as such a call would. */
  public static WorkerPool forBucket(Scheduler scheduler, int threadsMax) {
    return new WorkerPool(
        scheduler,
        "bucket",
        threadsMax,
        cause -> {
          throw ObjectStoreException.interrupted("waiting for the bucket", cause);
        });
  }

  public void execute(Runnable task) {
    threads.execute(task);
  }

  public <T> CompletableFuture<T> submit(Callable<T> call) {
    CompletableFuture<T> result = new CompletableFuture<>();
    threads.execute(
        () -> {
          try {
            result.complete(call.call());
          } catch (Exception | Error e) {
            result.completeExceptionally(e);
          }
        });
    return result;
  }

  /**
   * Returns the result of a submitted call, or throws its {@link IOException}.
   *
   * @throws IllegalStateException if the call has failed in any other way
   */
  public <T> T await(CompletableFuture<T> result) throws IOException {
    return waitFor(
        () -> {
          try {
            return scheduler.await(result);
          } catch (ExecutionException e) {
            if (e.getCause() instanceof IOException failure) {
              throw failure;
            }
            throw new IllegalStateException(e.getCause());
          }
        });
  }

  /** Waits under the interrupt policy. */
  @CanIgnoreReturnValue
  <T> T waitFor(Wait<T> wait) throws IOException {
    boolean isInterrupted = false;
    try {
      while (true) {
        try {
          return wait.get();
        } catch (InterruptedException e) {
          isInterrupted = true;
          onInterrupt.interrupted(e);
        }
      }
    } finally {
      if (isInterrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }

  /** Drops the queued tasks and interrupts the running ones, without waiting for them. */
  @Override
  public void close() {
    threads.shutdownNow();
  }
}
