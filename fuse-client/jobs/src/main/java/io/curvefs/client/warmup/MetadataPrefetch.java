package io.curvefs.client.warmup;

import io.curvefs.client.job.JobReservation;
import io.curvefs.client.job.MemoryAllowance;
import io.curvefs.error.ErrorCodeException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;

/**
 * A metadata request of a job, which a worker can send before the job's thread needs the response.
 * That thread would otherwise spend most of its time on these requests. Only for that thread.
 */
final class MetadataPrefetch<T> {
  /** The heap for a page of a listing, or for a batch of block lists. */
  private static final int RESPONSE_BYTES = 1 << 20;

  private final FutureTask<T> task;
  private final JobReservation reservation;
  private final MemoryAllowance memory;
  private boolean started;

  @FunctionalInterface
  interface Request<T> {
    T send() throws ErrorCodeException;
  }

  MetadataPrefetch(JobReservation reservation, Request<T> request) {
    this.task = new FutureTask<>(request::send);
    this.reservation = reservation;
    this.memory = reservation.allowance(0);
  }

  /** Returns false if the job's budget has no worker or no memory for it. Call it at most once. */
  boolean tryStart() {
    started = memory.tryAdd(RESPONSE_BYTES) && reservation.tryStartWorker(0, task);
    if (!started) {
      memory.close();
    }
    return started;
  }

  /** Returns the response. Sends the request on this thread unless a worker has it. */
  T get() throws ErrorCodeException, InterruptedException {
    if (!started) {
      task.run();
    }
    try {
      return task.get();
    } catch (ExecutionException e) {
      if (e.getCause() instanceof ErrorCodeException failure) {
        throw failure;
      }
      if (e.getCause() instanceof RuntimeException bug) {
        throw bug;
      }
      throw new IllegalStateException(e.getCause());
    } finally {
      memory.close();
    }
  }
}
