package io.curvefs.client.objects;

import io.curvefs.client.inspect.InodeReads;
import io.curvefs.objectstore.ObjectStoreException;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;

/** A thread pool for blocking object store calls. */
final class StoreThreads implements AutoCloseable {
  private final ExecutorService threads;
  private final int count;

  StoreThreads(int count) {
    this.count = count;
    this.threads =
        Executors.newFixedThreadPool(
            count,
            task -> {
              Thread thread = new Thread(task, "bucket");
              thread.setDaemon(true);
              return thread;
            });
  }

  <T> Future<T> begin(Callable<T> call) {
    return threads.submit(call);
  }

  static <T> T await(Future<T> result) throws IOException {
    try {
      return result.get();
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
  final class Line<T> {
    private final Deque<Future<T>> begun = new ArrayDeque<>();
    private final InodeReads.Visitor<T> taker;

    Line(InodeReads.Visitor<T> taker) {
      this.taker = taker;
    }

    /** Submits a call. Blocks while there are already two outstanding calls per thread. */
    void add(Callable<T> call) throws IOException {
      if (begun.size() >= 2 * count) {
        taker.visit(await(begun.remove()));
      }
      begun.add(begin(call));
    }

    void finish() throws IOException {
      while (!begun.isEmpty()) {
        taker.visit(await(begun.remove()));
      }
    }
  }

  @Override
  public void close() {
    threads.shutdownNow();
  }
}
