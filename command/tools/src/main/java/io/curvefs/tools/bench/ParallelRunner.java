package io.curvefs.tools.bench;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Runs a task on several threads that start simultaneously. One caller at a time; {@link #close}
 * may be called from any thread.
 */
public final class ParallelRunner implements AutoCloseable {
  private static final int CLOSE_SECONDS_MAX = 10;

  private final ExecutorService threads = Executors.newCachedThreadPool();

  /** The work of one thread. */
  @FunctionalInterface
  public interface WorkerTask {
    void run(int worker) throws Exception;
  }

  /**
   * Runs the task concurrently on {@code workers} threads and waits for all of them. The first
   * failure interrupts the others.
   *
   * @return seconds from the common start until the last thread finished
   */
  public double run(int workers, WorkerTask task) throws IOException {
    CountDownLatch ready = new CountDownLatch(workers);
    CountDownLatch go = new CountDownLatch(1);
    CountDownLatch ended = new CountDownLatch(workers);
    AtomicReference<@Nullable Throwable> failure = new AtomicReference<>();
    Thread[] running = new Thread[workers];
    try {
      for (int i = 0; i < workers; i++) {
        int worker = i;
        threads.execute(
            () -> {
              running[worker] = Thread.currentThread();
              ready.countDown();
              try {
                go.await();
                task.run(worker);
              } catch (Throwable e) { // rethrown to the caller
                if (failure.compareAndSet(null, e)) {
                  interruptOthers(running);
                }
              } finally {
                ended.countDown();
              }
            });
      }
      ready.await();
      long begin = System.nanoTime();
      go.countDown();
      ended.await();
      long end = System.nanoTime();
      rethrow(failure.get());
      return (end - begin) / 1e9;
    } catch (RejectedExecutionException | InterruptedException e) {
      throw (IOException) new InterruptedIOException("interrupted").initCause(e);
    }
  }

  @FunctionalInterface
  public interface ItemProcessor<T> {
    void run(int worker, T item) throws IOException;
  }

  /** Like {@link #run}, but distributes the items in order, each to the next free worker. */
  public <T> double processAll(int workers, List<T> items, ItemProcessor<T> step)
      throws IOException {
    AtomicInteger next = new AtomicInteger();
    return run(
        workers,
        worker -> {
          int index;
          while ((index = next.getAndIncrement()) < items.size()) {
            step.run(worker, items.get(index));
          }
        });
  }

  /** Allocates one direct buffer per worker. */
  public static List<ByteBuffer> buffers(int workers, int bytes) {
    return Stream.generate(() -> ByteBuffer.allocateDirect(bytes)).limit(workers).toList();
  }

  private static void interruptOthers(Thread[] running) {
    for (Thread thread : running) {
      if (thread != Thread.currentThread()) {
        thread.interrupt();
      }
    }
  }

  private void rethrow(@Nullable Throwable failure) throws IOException {
    if (failure == null) {
      return;
    }
    if (threads.isShutdown()) {
      throw (IOException) new InterruptedIOException("interrupted").initCause(failure);
    }
    if (failure instanceof IOException e) {
      throw e;
    }
    if (failure instanceof RuntimeException e) {
      throw e;
    }
    throw new IllegalStateException(failure);
  }

  /** Interrupts running workers and waits briefly for them. Idempotent. */
  @Override
  public void close() {
    threads.shutdownNow();
    try {
      threads.awaitTermination(CLOSE_SECONDS_MAX, TimeUnit.SECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
