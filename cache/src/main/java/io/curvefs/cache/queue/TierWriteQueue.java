package io.curvefs.cache.queue;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.page.PagedBytes;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A queue and thread pool that write content to one slower tier. Asynchronous writes are bounded in
 * bytes, and the excess is dropped, which is acceptable for a cache. The bound follows the rate of
 * the tier, because a longer queue would only take memory. Thread-safe.
 */
public final class TierWriteQueue implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(TierWriteQueue.class);
  private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(5);

  /** The minimum queue capacity, so that a slow tier does not drop a burst of read-ahead. */
  static final long BURST_BYTES = 256L << 20;

  /** Beyond a burst, the queue holds what the tier writes in about this time. */
  private static final Duration BACKLOG = Duration.ofSeconds(2);

  /** Work that may fail. */
  @FunctionalInterface
  public interface IoAction {
    void run() throws IOException;
  }

  private final String destinationName;
  private final long bytesMax;
  private final LongSupplier nanoTime;
  private final ThreadPoolExecutor threads;
  private final AtomicLong queuedBytes = new AtomicLong();
  private volatile boolean abandoned;

  @GuardedBy("this")
  private int pending;

  /** Bytes of finished offers, decaying exponentially with the time constant {@link #BACKLOG}. */
  @GuardedBy("this")
  private double recentBytes;

  @GuardedBy("this")
  private long decayedAtNanos;

  /**
   * Creates a queue.
   *
   * @param destinationName name of the destination, for messages
   * @param threadName name of each thread
   * @param threadsMax maximum number of threads; idle ones exit
   * @param bytesMax maximum bytes of queued pages
   */
  public TierWriteQueue(String destinationName, String threadName, int threadsMax, long bytesMax) {
    this(destinationName, threadName, threadsMax, bytesMax, System::nanoTime);
  }

  TierWriteQueue(
      String destinationName,
      String threadName,
      int threadsMax,
      long bytesMax,
      LongSupplier nanoTime) {
    this.nanoTime = nanoTime;
    this.decayedAtNanos = nanoTime.getAsLong();
    this.destinationName = destinationName;
    this.bytesMax = bytesMax;
    // The queue is bounded by bytesMax and by the number of synchronous callers.
    this.threads = AbandonableCallRunner.pool(threadName, threadsMax, new LinkedBlockingQueue<>());
  }

  /** Work, and a cleanup action that runs whether the work was executed or dropped. */
  private class QueuedTask implements Runnable {
    private final Runnable work;
    private final Runnable cleanup;

    QueuedTask(Runnable work, Runnable cleanup) {
      this.work = work;
      this.cleanup = cleanup;
    }

    @Override
    public void run() {
      try {
        work.run();
      } catch (Throwable e) { // keep the thread alive for the other tasks
        log.error("internal error in {}", destinationName, e);
      } finally {
        end();
      }
    }

    void end() {
      cleanup.run();
      addPending(-1);
    }
  }

  /** An asynchronous task, which may be dropped. */
  private final class DroppableTask extends QueuedTask {
    final int heldBytes;

    DroppableTask(int heldBytes, Runnable work, Runnable cleanup) {
      super(work, cleanup);
      this.heldBytes = heldBytes;
    }
  }

  /**
   * Queues asynchronous work and retains the content until it has finished.
   *
   * @return false if the queue is full or closed
   */
  public boolean offer(PagedBytes content, Runnable work) {
    int held = content.heldBytes();
    if (queuedBytes.addAndGet(held) > Math.min(bytesMax, BURST_BYTES + addRecentBytes(0))) {
      queuedBytes.addAndGet(-held);
      return false;
    }
    content.retain();
    return execute(
        new DroppableTask(
            held,
            () -> {
              if (!abandoned) {
                work.run();
                addRecentBytes(held);
              }
            },
            () -> {
              queuedBytes.addAndGet(-held);
              content.release();
            }));
  }

  /**
   * Drops queued asynchronous tasks until this many bytes of content have been released.
   *
   * @return the number of tasks dropped
   */
  public int dropOffers(long bytes) {
    int dropped = 0;
    long left = bytes;
    for (Runnable waiting : threads.getQueue()) {
      if (left <= 0) {
        break;
      }
      if (waiting instanceof DroppableTask offer && threads.remove(offer)) {
        left -= offer.heldBytes;
        offer.end();
        dropped++;
      }
    }
    return dropped;
  }

  /**
   * Runs the work on a pool thread and waits for it. If the caller stops waiting, the call has no
   * effect: work that has not started never runs.
   *
   * @param content retained until the work has finished, even if the caller stops waiting; null for
   *     none
   * @param undo reverts work that finished after the caller stopped waiting
   * @throws IOException if the work fails or takes longer than {@code waitMax}
   */
  public void call(@Nullable PagedBytes content, Duration waitMax, IoAction work, Runnable undo)
      throws IOException {
    CompletableFuture<@Nullable Void> done = new CompletableFuture<>();
    if (content != null) {
      content.retain();
    }
    QueuedTask task =
        new QueuedTask(
            () -> run(work, done, undo),
            () -> {
              if (content != null) {
                content.release();
              }
            });
    if (!execute(task)) {
      throw new IOException(destinationName + " is closed");
    }
    try {
      await(done, waitMax);
    } finally {
      if (done.isCancelled() && threads.remove(task)) {
        task.end();
      }
    }
  }

  private static void run(IoAction work, CompletableFuture<@Nullable Void> done, Runnable undo) {
    if (done.isDone()) {
      return; // the caller stopped waiting
    }
    try {
      work.run();
    } catch (Throwable e) {
      done.completeExceptionally(e);
      return;
    }
    if (!done.complete(null)) {
      undo.run();
    }
  }

  private void await(CompletableFuture<@Nullable Void> done, Duration waitMax) throws IOException {
    try {
      done.get(waitMax.toMillis(), TimeUnit.MILLISECONDS);
    } catch (ExecutionException e) {
      if (e.getCause() instanceof IOException failure) {
        throw failure;
      }
      throw new IOException("work for " + destinationName + " failed: " + e.getCause(), e);
    } catch (TimeoutException e) {
      if (done.cancel(false)) {
        throw new IOException(
            destinationName + " did not respond within " + waitMax.toSeconds() + " s", e);
      }
      await(done, waitMax); // it completed just now
    } catch (InterruptedException e) {
      done.cancel(false);
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted while waiting for " + destinationName);
    }
  }

  private boolean execute(QueuedTask task) {
    addPending(1);
    try {
      threads.execute(task);
      return true;
    } catch (RejectedExecutionException | OutOfMemoryError e) {
      // closed, or no thread could be started
      threads.remove(task);
      task.end();
      return false;
    }
  }

  private synchronized long addRecentBytes(int bytes) {
    long now = nanoTime.getAsLong();
    recentBytes =
        recentBytes * Math.exp((double) (decayedAtNanos - now) / (double) BACKLOG.toNanos())
            + bytes;
    decayedAtNanos = now;
    return (long) recentBytes;
  }

  private synchronized void addPending(int more) {
    pending += more;
    notifyAll();
  }

  /** Returns the bytes of the offers that are queued or running. */
  public long queuedBytes() {
    return queuedBytes.get();
  }

  /** Returns whether a task is waiting for a thread. */
  public synchronized boolean hasBacklog() {
    return pending > threads.getMaximumPoolSize();
  }

  /** Changes the maximum number of threads. Surplus threads exit after their current task. */
  public synchronized void setThreadsMax(int threadsMax) {
    AbandonableCallRunner.resize(threads, threadsMax);
  }

  /** Returns whether no task is queued or running. */
  public synchronized boolean isIdle() {
    return pending == 0;
  }

  /** Waits until no task is queued or running; returns false on timeout. */
  public synchronized boolean awaitIdle(Duration waitMax) throws InterruptedException {
    long end = System.nanoTime() + waitMax.toNanos();
    while (pending > 0) {
      long left = end - System.nanoTime();
      if (left <= 0) {
        return false;
      }
      TimeUnit.NANOSECONDS.timedWait(this, left);
    }
    return true;
  }

  /** Waits briefly for queued tasks and drops the rest. */
  @Override
  public void close() {
    threads.shutdown();
    try {
      if (!threads.awaitTermination(CLOSE_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)) {
        abandoned = true;
        threads.awaitTermination(CLOSE_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
      }
    } catch (InterruptedException e) {
      abandoned = true;
      Thread.currentThread().interrupt();
    }
  }
}
