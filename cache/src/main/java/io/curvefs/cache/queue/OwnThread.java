package io.curvefs.cache.queue;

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
 * Threads for work that may never end, as a system call on a disk that hangs: nobody can call it
 * back. Whoever needs it waits within a bound, and leaves the thread behind then.
 */
public final class OwnThread {
  /** What takes longer, and is no more than a look at some files, hangs. */
  public static final Duration ANSWER_MAX = Duration.ofSeconds(5);

  private static final int IDLE_SECONDS_MAX = 10;

  private OwnThread() {}

  /** The work has not ended in time, and goes on. */
  public static final class NoAnswerException extends IOException {
    private static final long serialVersionUID = 1;

    private NoAnswerException(String what, Duration waited, TimeoutException cause) {
      super(what + " has not responded for " + waited.toSeconds() + " s", cause);
    }
  }

  /** A thread, not started yet, that does not keep the process alive. */
  public static Thread daemon(String name, Runnable work) {
    Thread thread = new Thread(work, name);
    thread.setDaemon(true);
    return thread;
  }

  /** Up to so many such threads while there is work; none are kept for long without. */
  public static ThreadPoolExecutor pool(String name, int most, BlockingQueue<Runnable> queue) {
    ThreadPoolExecutor threads =
        new ThreadPoolExecutor(
            most, most, IDLE_SECONDS_MAX, TimeUnit.SECONDS, queue, work -> daemon(name, work));
    threads.allowCoreThreadTimeOut(true);
    return threads;
  }

  /** Begins the work on a thread of that name. */
  public static <T> CompletableFuture<T> begin(String threadName, Callable<T> work) {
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
   * Waits for work that was begun.
   *
   * @param what is asked to do it, for messages
   * @throws NoAnswerException if it takes longer than {@code waitMax}
   * @throws IOException of the work, or with what else it has thrown as its cause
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
      throw new NoAnswerException(what, waitMax, e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted while waiting for " + what);
    }
  }
}
