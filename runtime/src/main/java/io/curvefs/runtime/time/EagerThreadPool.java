package io.curvefs.runtime.time;

import io.netty.util.concurrent.DefaultThreadFactory;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.LinkedTransferQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** Thread pools that start a thread when none is idle, and queue tasks only at their maximum. */
final class EagerThreadPool {
  private static final long IDLE_SECONDS = 60;

  private EagerThreadPool() {}

  static ExecutorService of(String name, int threadsMax) {
    LinkedTransferQueue<Runnable> queue =
        new LinkedTransferQueue<>() {
          /** The executor starts a thread when this fails. */
          @Override
          public boolean offer(Runnable task) {
            return tryTransfer(task);
          }
        };
    return new ThreadPoolExecutor(
        1,
        threadsMax,
        IDLE_SECONDS,
        TimeUnit.SECONDS,
        queue,
        new DefaultThreadFactory(name, true),
        (task, pool) -> {
          if (pool.isShutdown()) {
            throw new RejectedExecutionException(name + " is shut down");
          }
          queue.put(task);
        });
  }
}
