package io.curvefs.client.tree;

import io.curvefs.client.meta.session.DeleterScope;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.Deleter;
import java.io.IOException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import org.jspecify.annotations.Nullable;

/**
 * Tasks that run in parallel and are awaited together. A task runs on a new worker if the job and
 * the budget have one to spare, and otherwise on the calling thread. Nothing is queued, so a tree
 * is walked depth first, with memory that depends only on its depth. Used by one thread of the job.
 */
public final class TaskGroup {
  private final TreeJobContext job;
  private final Semaphore spareWorkers;
  private final Semaphore finished = new Semaphore(0);
  private int started;

  /** A part of a job. An exception fails the whole job. */
  @FunctionalInterface
  public interface Task {
    void run() throws IOException;
  }

  TaskGroup(TreeJobContext job, Semaphore spareWorkers) {
    this.job = job;
    this.spareWorkers = spareWorkers;
  }

  public void run(Task task) throws IOException {
    job.checkCancelled();
    // Threads that wait to continue after a join come first, which bounds their number.
    if (spareWorkers.hasQueuedThreads() || !spareWorkers.tryAcquire()) {
      task.run();
      return;
    }
    Deleter deleter = DeleterScope.current();
    Runnable work =
        () -> {
          try {
            DeleterScope.run(deleter, task::run);
          } catch (IOException | RuntimeException | Error e) {
            job.fail(e);
          } finally {
            spareWorkers.release();
            finished.release();
          }
        };
    if (job.tryStartWorker(work)) {
      started++;
    } else {
      spareWorkers.release();
      task.run();
    }
  }

  /** Waits for the result of another task of the job. Another worker may run meanwhile. */
  public <T extends @Nullable Object> T await(CompletableFuture<T> result) {
    if (!result.isDone()) {
      spareWorkers.release();
      result.join();
      spareWorkers.acquireUninterruptibly();
    }
    return result.join();
  }

  /**
   * Waits for the tasks. Another worker may run meanwhile.
   *
   * @throws ErrorCodeException EINTR if the job has failed or was cancelled
   */
  public void join() throws ErrorCodeException {
    if (!finished.tryAcquire(started)) {
      spareWorkers.release();
      finished.acquireUninterruptibly(started);
      spareWorkers.acquireUninterruptibly();
    }
    started = 0;
    job.checkCancelled();
  }
}
