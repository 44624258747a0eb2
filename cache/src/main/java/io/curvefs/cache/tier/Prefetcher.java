package io.curvefs.cache.tier;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cache.BlockId;
import io.curvefs.cache.queue.OwnThread;
import java.io.IOException;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.Consumer;

/** Runs prefetches, each block once, on as many threads as the {@link LoadScheduler} admits. */
final class Prefetcher implements AutoCloseable {
  static final Duration STOP_MAX = Duration.ofSeconds(5);

  private static final int IDLE_SECONDS_MAX = 10;

  private final LoadScheduler scheduler;
  private final int pendingMax;
  private final Consumer<BlockId> work;
  private final Duration stopMax;
  private final ThreadPoolExecutor threads =
      new ThreadPoolExecutor(
          0,
          Integer.MAX_VALUE,
          IDLE_SECONDS_MAX,
          TimeUnit.SECONDS,
          new SynchronousQueue<>(),
          task -> OwnThread.daemon("curvefs-prefetch", task));
  private final Set<BlockId> pending = ConcurrentHashMap.newKeySet();
  private final LongAdder dropped = new LongAdder();

  /**
   * @param pendingMax blocks that are queued or in flight
   * @param stopMax how long {@link #close} waits for work that hangs
   */
  Prefetcher(LoadScheduler scheduler, int pendingMax, Consumer<BlockId> work, Duration stopMax) {
    this.scheduler = scheduler;
    this.pendingMax = pendingMax;
    this.work = work;
    this.stopMax = stopMax;
  }

  /** Returns false if too many blocks are pending. */
  @CanIgnoreReturnValue
  boolean submit(BlockId id) {
    if (pending.size() >= pendingMax) {
      return pending.contains(id);
    }
    if (pending.add(id)) {
      scheduler.submit(id, () -> start(id));
    }
    return true;
  }

  private boolean start(BlockId id) {
    try {
      threads.execute(() -> run(id));
      return true;
    } catch (RejectedExecutionException | OutOfMemoryError e) { // closed, or the limit of threads
      pending.remove(id);
      dropped.increment();
      return false;
    }
  }

  private void run(BlockId id) {
    try {
      work.accept(id);
    } finally {
      pending.remove(id);
      scheduler.done(id);
    }
  }

  void countDropped() {
    dropped.increment();
  }

  long dropped() {
    return dropped.sum();
  }

  /**
   * Drops what waits, interrupts what runs; on another thread, for who interrupts one that is stuck
   * in a disk waits for that disk.
   */
  @Override
  public void close() {
    try {
      OwnThread.await("prefetching", OwnThread.begin("curvefs-prefetch-end", this::end), stopMax);
    } catch (IOException e) {
      // What is left ends with the process.
    }
  }

  private boolean end() throws InterruptedException {
    threads.shutdownNow();
    return threads.awaitTermination(stopMax.toMillis(), TimeUnit.MILLISECONDS);
  }
}
