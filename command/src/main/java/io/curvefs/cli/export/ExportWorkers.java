package io.curvefs.cli.export;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/** Runs the tasks of an export in parallel, without a queue, until one fails. Thread-safe. */
final class ExportWorkers implements AutoCloseable {
  private final int count;
  private final Runnable onFailure;
  private final Semaphore idle;
  private final AtomicReference<@Nullable Throwable> failure = new AtomicReference<>();
  private final ExecutorService threads =
      Executors.newCachedThreadPool(
          task -> {
            Thread thread = new Thread(task, "export");
            thread.setDaemon(true);
            return thread;
          });

  /** A task whose exception ends the export. */
  interface ExportTask {
    void run() throws IOException;
  }

  /** {@code onFailure} runs once, to make the running tasks end soon. */
  ExportWorkers(int count, Runnable onFailure) {
    this.count = count;
    this.onFailure = onFailure;
    this.idle = new Semaphore(count);
  }

  /** Waits for an idle worker and starts the task on it. */
  void start(ExportTask task) throws IOException {
    idle.acquireUninterruptibly();
    boolean started = false;
    try {
      requireRunning();
      threads.execute(
          () -> {
            try {
              runHere(task);
            } finally {
              idle.release();
            }
          });
      started = true;
    } finally {
      if (!started) {
        idle.release();
      }
    }
  }

  private void runHere(ExportTask task) {
    try {
      task.run();
    } catch (IOException | RuntimeException | Error e) {
      fail(e);
    }
  }

  /** Runs a task that starts others, and waits for all of them even if one fails. */
  void runAll(ExportTask starter) throws IOException {
    runHere(starter);
    idle.acquireUninterruptibly(count);
    idle.release(count);
    Throwable first = failure.get();
    if (first instanceof IOException expected) {
      throw expected;
    }
    if (first != null) {
      throw new IllegalStateException("the export failed unexpectedly", first);
    }
  }

  void fail(Throwable cause) {
    if (failure.compareAndSet(null, cause)) {
      onFailure.run();
    }
  }

  void requireRunning() throws InterruptedIOException {
    if (failure.get() != null) {
      throw new InterruptedIOException("the export has stopped");
    }
  }

  @Override
  public void close() {
    threads.shutdown();
  }
}
