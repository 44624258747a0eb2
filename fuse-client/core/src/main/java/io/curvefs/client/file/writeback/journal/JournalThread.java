package io.curvefs.client.file.writeback.journal;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.TimeoutException;

/**
 * A thread that reads or writes segments. It is never interrupted, because that would close the
 * segment that it is using.
 */
public final class JournalThread {
  private final Scheduler scheduler;
  private final String name;
  private final CompletableFuture<Void> exited = new CompletableFuture<>();

  public JournalThread(Scheduler scheduler, String name) {
    this.scheduler = scheduler;
    this.name = name;
  }

  /** Starts the thread. Call once. */
  public void start(Runnable body) {
    ExecutorService pool = scheduler.newPool(name, 1, 1);
    pool.execute(
        () -> {
          try {
            body.run();
          } finally {
            exited.complete(null);
          }
        });
    pool.shutdown();
  }

  /** Waits until the thread has exited. Returns false on timeout. */
  @CanIgnoreReturnValue
  public boolean join(Duration timeout) throws InterruptedException {
    try {
      scheduler.await(exited, timeout);
      return true;
    } catch (ExecutionException | TimeoutException e) {
      return false;
    }
  }
}
