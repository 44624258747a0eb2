package io.curvefs.cache.memcached;

import io.curvefs.cache.CacheTierCounters;
import io.curvefs.cache.queue.AbandonableCallRunner;
import io.curvefs.cache.queue.TierWriteQueue.IoAction;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadPoolExecutor;
import org.jspecify.annotations.Nullable;

/**
 * Stores blocks while they are being uploaded. Their writer keeps them in its own buffer meanwhile,
 * which bounds the queue and slows the writer to the servers' speed. Thread-safe.
 */
final class MemcachedWriteThrough implements AutoCloseable {
  private static final int THREADS_MIN = 16;

  private final ThreadPoolExecutor threads =
      AbandonableCallRunner.pool(
          "curvefs-memcached-write", THREADS_MIN, new LinkedBlockingQueue<>());
  private final Duration queuedMax;
  private final CacheTierCounters counters;

  /**
   * @param queuedMax a block that has waited longer for its turn is dropped
   */
  MemcachedWriteThrough(Duration queuedMax, CacheTierCounters counters) {
    this.queuedMax = queuedMax;
    this.counters = counters;
  }

  synchronized void setThreadsMax(int wanted) {
    AbandonableCallRunner.resize(threads, Math.max(THREADS_MIN, wanted));
  }

  /** Never blocks. The future completes normally once the block is stored or given up. */
  CompletableFuture<@Nullable Void> submit(IoAction store) {
    CompletableFuture<@Nullable Void> done = new CompletableFuture<>();
    long deadline = System.nanoTime() + queuedMax.toNanos();
    try {
      threads.execute(() -> run(store, deadline, done));
    } catch (RejectedExecutionException e) { // closed
      counters.drops.increment();
      done.complete(null);
    }
    return done;
  }

  private void run(IoAction store, long deadline, CompletableFuture<@Nullable Void> done) {
    try {
      if (System.nanoTime() - deadline < 0) {
        store.run();
      } else {
        counters.drops.increment();
      }
    } catch (IOException e) {
      counters.errors.increment();
    } finally {
      done.complete(null);
    }
  }

  /** Queued stores still run, and fail at once if the servers are closed. */
  @Override
  public void close() {
    threads.shutdown();
  }
}
