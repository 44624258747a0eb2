package io.curvefs.cli.dump;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.bulk.BatchClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicReference;

/**
 * Runs the steps of a load in parallel, each after its dependencies. A step is limited by the
 * timeouts of its requests, and none starts after a failure. Used by one thread.
 *
 * <p>Invariant: a step depends only on steps that are already scheduled, so a wait for capacity
 * always ends.
 */
final class LoadSteps implements AutoCloseable {
  /** The number of requests in flight. A Raft group batches those that arrive together. */
  private static final int THREADS = 96;

  /** Bounds the memory of the steps that are scheduled but not finished. */
  private static final int WEIGHT_MAX = 32 * BatchClient.ENTRIES;

  private final ExecutorService threads;
  private final Semaphore capacity;
  private final AtomicReference<Throwable> failure = new AtomicReference<>();

  @FunctionalInterface
  interface Step {
    void run() throws IOException;
  }

  LoadSteps(Scheduler scheduler) {
    threads = scheduler.newElasticPool("load", THREADS);
    capacity = scheduler.newSemaphore(WEIGHT_MAX, false);
  }

  /**
   * Schedules a step once there is capacity for it.
   *
   * @param weight its memory, as a number of batch entries from 1 to {@link BatchClient#ENTRIES}
   * @param path named in the message if a request of the step fails
   * @throws IOException if any step has failed
   */
  CompletableFuture<?> after(
      CompletableFuture<?> dependencies, int weight, ByteString path, Step step)
      throws IOException {
    acquire(weight);
    return dependencies
        .thenRunAsync(() -> run(path, step), threads)
        .whenComplete(
            (done, failed) -> {
              if (failed != null) {
                failure.compareAndSet(null, failed);
              }
              capacity.release(weight);
            });
  }

  private void run(ByteString path, Step step) {
    try {
      if (failure.get() == null) {
        step.run();
      }
    } catch (ErrorCodeException e) {
      throw new CompletionException(cannotCreate(path, e));
    } catch (IOException e) {
      throw new CompletionException(e);
    }
  }

  static IOException cannotCreate(ByteString path, ErrorCodeException cause) {
    return new IOException(
        DumpTextCodec.of(path) + " cannot be created: " + cause.getMessage(), cause);
  }

  /** Waits until all steps have succeeded. */
  void awaitAll() throws IOException {
    acquire(WEIGHT_MAX);
  }

  private void acquire(int weight) throws IOException {
    try {
      capacity.acquire(weight);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw (IOException) new InterruptedIOException("interrupted").initCause(e);
    }
    Throwable failed = failure.get();
    if (failed != null) {
      throw failed.getCause() instanceof IOException known
          ? new IOException(known.getMessage(), known)
          : new IOException("a step has failed: " + failed, failed);
    }
  }

  @Override
  public void close() {
    threads.shutdownNow();
  }
}
