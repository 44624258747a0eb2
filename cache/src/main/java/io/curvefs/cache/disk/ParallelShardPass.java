package io.curvefs.cache.disk;

import io.curvefs.cache.queue.AbandonableCallRunner;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/**
 * One pass over the subdirectories of a cache directory, or as many other parts of it. The calling
 * thread starts alone, and adds threads as it finds files, so a small cache needs none.
 */
final class ParallelShardPass {
  /** The caller adds a thread each time it has processed this many files. */
  static final int FILES_PER_THREAD = 4096;

  /** The work on one subdirectory. Must be thread-safe, and must end if it is interrupted. */
  interface ShardTask {
    /** Returns the number of files that it has processed. */
    int run(int shard) throws IOException;
  }

  private final ShardTask task;
  private final AtomicInteger nextShard = new AtomicInteger();
  private final AtomicReference<@Nullable Throwable> failure = new AtomicReference<>();
  private final List<Thread> helpers = new ArrayList<>();

  private ParallelShardPass(ShardTask task) {
    this.task = task;
  }

  /**
   * Runs the task once for each subdirectory, or until it fails. Returns when all threads have
   * ended, unless the caller is interrupted; it then interrupts them.
   *
   * @param threadsMax including the calling thread
   */
  static void run(int threadsMax, ShardTask task) throws IOException {
    ParallelShardPass pass = new ParallelShardPass(task);
    pass.work(threadsMax - 1);
    pass.awaitHelpers();
  }

  private void work(int helpersMax) {
    try {
      long files = 0;
      for (int shard = nextShard.getAndIncrement();
          shard < CacheDirectoryScanner.SHARDS && failure.get() == null;
          shard = nextShard.getAndIncrement()) {
        files += task.run(shard);
        if (helpersMax > 0) {
          startHelpers(Math.min(helpersMax, files / FILES_PER_THREAD));
        }
      }
    } catch (IOException | RuntimeException | Error e) {
      failure.compareAndSet(null, e);
    }
  }

  private void startHelpers(long count) {
    try {
      while (helpers.size() < count) {
        Thread helper = AbandonableCallRunner.daemon("curvefs-cache-scan", () -> work(0));
        helper.start();
        helpers.add(helper);
      }
    } catch (OutOfMemoryError e) {
      // The host's thread limit is reached, and the running threads do the rest.
    }
  }

  private void awaitHelpers() throws IOException {
    try {
      for (Thread helper : helpers) {
        helper.join();
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      failure.compareAndSet(null, new InterruptedIOException("the scan was cancelled"));
      helpers.forEach(Thread::interrupt);
    }
    Throwable first = failure.get();
    if (first instanceof IOException e) {
      throw e;
    } else if (first instanceof RuntimeException e) {
      throw e;
    } else if (first instanceof Error e) {
      throw e;
    }
  }
}
