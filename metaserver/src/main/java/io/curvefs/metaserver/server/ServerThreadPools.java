package io.curvefs.metaserver.server;

import io.curvefs.runtime.time.QueueFullException;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** Creates a metaserver's pools of named daemon threads. The caller shuts them down. */
final class ServerThreadPools {
  /** Maximum number of requests queued for each thread pool. */
  private static final int POOL_QUEUE_MAX = 1024;

  private ServerThreadPools() {}

  static ScheduledExecutorService scheduler(String name, int threads) {
    return Executors.newScheduledThreadPool(threads, new DefaultThreadFactory(name, true));
  }

  /**
   * Creates a bounded pool. Requests that overflow the queue are rejected, and their clients retry.
   */
  static ExecutorService pool(String name, int threads) {
    return new ThreadPoolExecutor(
        threads,
        threads,
        0,
        TimeUnit.SECONDS,
        new ArrayBlockingQueue<>(POOL_QUEUE_MAX),
        new DefaultThreadFactory(name, true),
        (task, pool) -> {
          throw pool.isShutdown()
              ? new RejectedExecutionException("the metaserver is stopping")
              : new QueueFullException(name);
        });
  }

  /** Creates a pool that starts each task at once. The caller limits the number of tasks. */
  static ExecutorService onDemand(String name) {
    return Executors.newCachedThreadPool(new DefaultThreadFactory(name, true));
  }
}
