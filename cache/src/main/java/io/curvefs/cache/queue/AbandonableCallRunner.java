package io.curvefs.cache.queue;

import io.curvefs.runtime.time.PoolSize;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.time.Duration;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * Runs work that may hang and cannot be cancelled, such as a system call on a hung disk, on daemon
 * threads. The caller waits with a timeout and then abandons the thread.
 */
public final class AbandonableCallRunner {
  /** Timeout after which a simple file system operation is considered hung. */
  public static final Duration RESPONSE_TIMEOUT = Duration.ofSeconds(5);

  private static final int IDLE_SECONDS_MAX = 10;

  private AbandonableCallRunner() {}

  /** Thrown when the work timed out; it is still running. */
  public static final class WorkTimeoutException extends IOException {
    private static final long serialVersionUID = 1;

    private WorkTimeoutException(String what, Duration waited, TimeoutException cause) {
      super(what + " has not responded for " + waited.toSeconds() + " s", cause);
    }
  }

  /** Creates an unstarted daemon thread. */
  public static Thread daemon(String name, Runnable work) {
    Thread thread = new Thread(work, name);
    thread.setDaemon(true);
    return thread;
  }

  /** Creates a pool of at most {@code threadsMax} daemon threads, which exit when idle. */
  public static ThreadPoolExecutor pool(
      String name, int threadsMax, BlockingQueue<Runnable> queue) {
    ThreadPoolExecutor threads =
        new ThreadPoolExecutor(
            PoolSize.of(threadsMax),
            PoolSize.of(threadsMax),
            IDLE_SECONDS_MAX,
            TimeUnit.SECONDS,
            queue,
            work -> daemon(name, work));
    threads.allowCoreThreadTimeOut(true);
    return threads;
  }

  /** Changes the size of a {@link #pool}. Surplus threads exit after their current task. */
  public static void resize(ThreadPoolExecutor pool, int threadsMax) {
    int size = PoolSize.of(threadsMax);
    pool.setMaximumPoolSize(Math.max(size, pool.getCorePoolSize()));
    pool.setCorePoolSize(size);
    pool.setMaximumPoolSize(size);
  }

  /** Starts the work on a new thread with the given name. */
  public static <T> CompletableFuture<T> start(String threadName, Callable<T> work) {
    CompletableFuture<T> outcome = new CompletableFuture<>();
    try {
      daemon(threadName, () -> run(work, outcome)).start();
    } catch (OutOfMemoryError e) {
      outcome.completeExceptionally(new IOException("cannot start a thread", e));
    }
    return outcome;
  }

  private static <T> void run(Callable<T> work, CompletableFuture<T> outcome) {
    try {
      outcome.complete(work.call());
    } catch (Throwable e) {
      outcome.completeExceptionally(e);
    }
  }

  /**
   * Waits for started work.
   *
   * @param what name of the resource that does the work, for messages
   * @throws WorkTimeoutException if it takes longer than {@code waitMax}
   * @throws IOException if the work fails; other exceptions are wrapped as the cause
   */
  public static <T> T await(String what, CompletableFuture<T> work, Duration waitMax)
      throws IOException {
    try {
      return work.get(waitMax.toMillis(), TimeUnit.MILLISECONDS);
    } catch (ExecutionException e) {
      if (e.getCause() instanceof IOException failure) {
        throw failure;
      }
      throw new IOException("internal error in " + what + ": " + e.getCause(), e.getCause());
    } catch (TimeoutException e) {
      throw new WorkTimeoutException(what, waitMax, e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted while waiting for " + what);
    }
  }
}
