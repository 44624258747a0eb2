package io.curvefs.cache.tier;

import io.curvefs.cache.BlockId;
import io.curvefs.cache.queue.OwnThread;
import java.io.IOException;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.Consumer;

/** Bounded background work, one piece per block at a time. What exceeds the bound is dropped. */
final class Prefetcher implements AutoCloseable {
  private static final Duration STOP_MAX = Duration.ofSeconds(5);

  private final Consumer<BlockId> work;
  private final Duration stopMax;
  private final ThreadPoolExecutor threads;
  private final Set<BlockId> pending = ConcurrentHashMap.newKeySet();
  private final LongAdder dropped = new LongAdder();

  Prefetcher(int threadsMax, int queueMax, Consumer<BlockId> work) {
    this(threadsMax, queueMax, work, STOP_MAX);
  }

  /**
   * @param stopMax how long its end waits for work that hangs
   */
  Prefetcher(int threadsMax, int queueMax, Consumer<BlockId> work, Duration stopMax) {
    this.work = work;
    this.stopMax = stopMax;
    this.threads =
        OwnThread.pool("curvefs-prefetch", threadsMax, new ArrayBlockingQueue<>(queueMax));
  }

  void submit(BlockId id) {
    if (!pending.add(id)) {
      return;
    }
    try {
      threads.execute(() -> run(id));
    } catch (RejectedExecutionException e) { // full or closed
      pending.remove(id);
      dropped.increment();
    }
  }

  private void run(BlockId id) {
    try {
      work.accept(id);
    } finally {
      pending.remove(id);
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
