package io.curvefs.client.file.volume;

import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/**
 * Runs the transfers of one task in parallel, a few at a time. Not thread-safe. The caller must
 * always finish with {@link #await}, after which no transfer is in flight.
 */
final class ParallelTransferRunner {
  /** Maximum concurrent transfers. More would not speed up a device, and each needs a buffer. */
  private static final int MAX = 4;

  private final Executor threads;
  private final Scheduler scheduler;
  private final Deque<CompletableFuture<?>> running = new ArrayDeque<>();
  private @Nullable IOException failure;

  ParallelTransferRunner(Executor threads, Scheduler scheduler) {
    this.threads = threads;
    this.scheduler = scheduler;
  }

  @FunctionalInterface
  interface Transfer {
    void run() throws IOException;
  }

  /**
   * Starts a transfer as soon as a slot is free.
   *
   * @throws IOException if an earlier transfer failed; this one is then not started
   */
  void submit(Transfer transfer) throws IOException {
    awaitSlot();
    Runnable task =
        () -> {
          try {
            transfer.run();
          } catch (IOException e) {
            throw new CompletionException(e);
          }
        };
    running.addLast(CompletableFuture.runAsync(task, threads));
  }

  /**
   * Waits for a free slot, so that the next {@link #submit} does not block.
   *
   * @throws IOException if a transfer has failed
   */
  void awaitSlot() throws IOException {
    awaitUntil(MAX - 1);
  }

  /**
   * Waits for all transfers.
   *
   * @throws IOException if a transfer has failed
   */
  void await() throws IOException {
    awaitUntil(0);
  }

  /**
   * Waits until at most {@code left} transfers remain. Each is bounded by its device's timeout, or
   * by that of the transfer whose thread it waits for.
   */
  private void awaitUntil(int left) throws IOException {
    while (running.size() > left) {
      try {
        scheduler.join(running.removeFirst());
      } catch (CompletionException e) {
        if (failure == null) {
          failure =
              e.getCause() instanceof IOException io
                  ? io
                  : new IOException("internal error", e.getCause());
        }
      }
    }
    if (failure != null) {
      throw failure;
    }
  }
}
