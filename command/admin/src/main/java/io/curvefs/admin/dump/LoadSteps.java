package io.curvefs.admin.dump;

import com.google.protobuf.ByteString;
import io.curvefs.cli.parallel.FailFastTasks;
import io.curvefs.cli.parallel.WorkerPool;
import io.curvefs.cli.parallel.WorkerPool.InterruptPolicy;
import io.curvefs.client.meta.bulk.BatchClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.util.concurrent.CompletableFuture;

/**
 * Runs the steps of a load in parallel, each after its dependencies. A step is limited by the
 * timeouts of its requests, and none starts after a failure. Used by one thread.
 */
final class LoadSteps implements AutoCloseable {
  /** The number of requests in flight. A Raft group batches those that arrive together. */
  private static final int THREADS = 96;

  /** Bounds the memory of the steps that are scheduled but not finished. */
  private static final int WEIGHT_MAX = 32 * BatchClient.ENTRIES;

  private final WorkerPool threads;
  private final FailFastTasks steps;

  LoadSteps(Scheduler scheduler) {
    threads = new WorkerPool(scheduler, "load", THREADS, InterruptPolicy.FAIL);
    steps = new FailFastTasks(threads, WEIGHT_MAX);
  }

  /**
   * Schedules a step once there is capacity for it.
   *
   * @param weight its memory, as a number of batch entries from 1 to {@link BatchClient#ENTRIES}
   * @param path named in the message if a request of the step fails
   * @throws IOException if any step has failed
   */
  CompletableFuture<?> after(
      CompletableFuture<?> dependencies, int weight, ByteString path, FailFastTasks.Task step)
      throws IOException {
    CompletableFuture<?> ended = steps.startAfter(dependencies, weight, () -> run(path, step));
    requireNoFailure();
    return ended;
  }

  private static void run(ByteString path, FailFastTasks.Task step) throws IOException {
    try {
      step.run();
    } catch (ErrorCodeException e) {
      throw cannotCreate(path, e);
    }
  }

  static IOException cannotCreate(ByteString path, ErrorCodeException cause) {
    return new IOException(
        DumpTextCodec.of(path) + " cannot be created: " + cause.getMessage(), cause);
  }

  /** Waits until all steps have succeeded. */
  void awaitAll() throws IOException {
    steps.awaitIdle();
    requireNoFailure();
  }

  private void requireNoFailure() throws IOException {
    Throwable failed = steps.failure();
    if (failed != null) {
      throw failed instanceof IOException known
          ? new IOException(known.getMessage(), known)
          : new IOException("a step has failed: " + failed, failed);
    }
  }

  @Override
  public void close() {
    threads.close();
  }
}
