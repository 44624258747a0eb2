package io.curvefs.cli.inspect;

import io.curvefs.client.inspect.UncachedInodeReader;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;

/** A thread pool for blocking object store calls. */
public final class ObjectStoreCallPool implements AutoCloseable {
  private final ExecutorService threads;
  private final Scheduler scheduler;
  private final int count;

  public ObjectStoreCallPool(int count) {
    this(Scheduler.SYSTEM, count);
  }

  public ObjectStoreCallPool(Scheduler scheduler, int count) {
    this.scheduler = scheduler;
    this.count = count;
    this.threads = scheduler.newElasticPool("bucket", count);
  }

  <T> CompletableFuture<T> submit(Callable<T> call) {
    CompletableFuture<T> result = new CompletableFuture<>();
    threads.execute(
        () -> {
          try {
            result.complete(call.call());
          } catch (Exception | Error e) {
            result.completeExceptionally(e);
          }
        });
    return result;
  }

  <T> T await(CompletableFuture<T> result) throws IOException {
    try {
      return scheduler.await(result);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw ObjectStoreException.interrupted("waiting for the bucket", e);
    } catch (ExecutionException e) {
      if (e.getCause() instanceof IOException failure) {
        throw failure;
      }
      throw new IllegalStateException(e.getCause());
    }
  }

  /**
   * Runs calls in parallel, and passes their results to the submitting thread in submission order.
   */
  public final class OrderedPipeline<T> {
    private final Deque<CompletableFuture<T>> inFlight = new ArrayDeque<>();
    private final UncachedInodeReader.ResultVisitor<T> consumer;

    public OrderedPipeline(UncachedInodeReader.ResultVisitor<T> consumer) {
      this.consumer = consumer;
    }

    /** Submits a call. Blocks while there are already two outstanding calls per thread. */
    public void add(Callable<T> call) throws IOException {
      if (inFlight.size() >= 2 * count) {
        consumer.visit(await(inFlight.remove()));
      }
      inFlight.add(submit(call));
    }

    public void finish() throws IOException {
      while (!inFlight.isEmpty()) {
        consumer.visit(await(inFlight.remove()));
      }
    }
  }

  @Override
  public void close() {
    threads.shutdownNow();
  }
}
