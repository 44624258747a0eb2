package io.curvefs.client.bench;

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
public final class Crew implements AutoCloseable {
  private static final int CLOSE_SECONDS_MAX = 10;

  private final ExecutorService threads = Executors.newCachedThreadPool();

  /** The work of one thread. */
  @FunctionalInterface
  public interface Task {
    void run(int member) throws Exception;
  }

  /**
   * Runs the task concurrently on {@code members} threads and waits for all of them. The first
   * failure interrupts the others.
   *
   * @return seconds from the common start until the last thread finished
   */
  public double run(int members, Task task) throws IOException {
    CountDownLatch ready = new CountDownLatch(members);
    CountDownLatch go = new CountDownLatch(1);
    CountDownLatch ended = new CountDownLatch(members);
    AtomicReference<@Nullable Throwable> failure = new AtomicReference<>();
    Thread[] running = new Thread[members];
    try {
      for (int i = 0; i < members; i++) {
        int member = i;
        threads.execute(
            () -> {
              running[member] = Thread.currentThread();
              ready.countDown();
              try {
                go.await();
                task.run(member);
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

  /** Processes one item on a worker thread. */
  @FunctionalInterface
  public interface Step<T> {
    void run(int member, T thing) throws IOException;
  }

  /** Like {@link #run}, but distributes the items in order, each to the next free worker. */
  public <T> double share(int members, List<T> things, Step<T> step) throws IOException {
    AtomicInteger next = new AtomicInteger();
    return run(
        members,
        member -> {
          int index;
          while ((index = next.getAndIncrement()) < things.size()) {
            step.run(member, things.get(index));
          }
        });
  }

  /** Allocates one direct buffer per worker. */
  public static List<ByteBuffer> buffers(int members, int bytes) {
    return Stream.generate(() -> ByteBuffer.allocateDirect(bytes)).limit(members).toList();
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
