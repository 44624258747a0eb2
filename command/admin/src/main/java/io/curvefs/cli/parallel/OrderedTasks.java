package io.curvefs.cli.parallel;

import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;

/**
 * Runs calls in parallel, and passes their results to a consumer on the submitting thread, in
 * submission order. A call's failure is thrown in place of its result; later calls continue until
 * the pool is closed. Not thread-safe.
 */
public final class OrderedTasks<T> {
  /** Receives the results. */
  @FunctionalInterface
  public interface ResultConsumer<T> {
    void accept(T result) throws IOException;
  }

  private record Pending<T>(CompletableFuture<T> result, long bytes) {}

  private final WorkerPool pool;
  private final int pendingMax;
  private final long pendingBytesMax;
  private final ResultConsumer<T> consumer;
  private final Deque<Pending<T>> pending = new ArrayDeque<>();
  private long pendingBytes;

  /** Allows two pending calls per thread. */
  public OrderedTasks(WorkerPool pool, ResultConsumer<T> consumer) {
    this(pool, 2 * pool.threadsMax, Long.MAX_VALUE, consumer);
  }

  /**
   * Sets the bounds on pending calls, which are those whose results are not consumed yet.
   *
   * @param pendingBytesMax exceeded only by a single call that is larger
   */
  public OrderedTasks(
      WorkerPool pool, int pendingMax, long pendingBytesMax, ResultConsumer<T> consumer) {
    this.pool = pool;
    this.pendingMax = pendingMax;
    this.pendingBytesMax = pendingBytesMax;
    this.consumer = consumer;
  }

  /** Submits a call, after consuming as many results as the bounds require. */
  public void add(Callable<T> call) throws IOException {
    add(0, call);
  }

  /** Like {@link #add(Callable)}, for a call that holds memory. */
  public void add(long bytes, Callable<T> call) throws IOException {
    makeRoom(bytes);
    pending.add(new Pending<>(pool.submit(call), bytes));
    pendingBytes += bytes;
  }

  /** Adds a result that is already known. It is consumed after those of the earlier calls. */
  public void addResult(T result) throws IOException {
    makeRoom(0);
    pending.add(new Pending<>(CompletableFuture.completedFuture(result), 0));
  }

  /** Consumes all remaining results. */
  public void finish() throws IOException {
    while (!pending.isEmpty()) {
      consumeOldest();
    }
  }

  private void makeRoom(long bytes) throws IOException {
    while (!pending.isEmpty()
        && (pending.size() >= pendingMax || pendingBytes + bytes > pendingBytesMax)) {
      consumeOldest();
    }
  }

  private void consumeOldest() throws IOException {
    Pending<T> oldest = pending.remove();
    pendingBytes -= oldest.bytes();
    consumer.accept(pool.await(oldest.result()));
  }
}
