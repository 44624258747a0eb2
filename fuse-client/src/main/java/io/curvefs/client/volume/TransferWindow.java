package io.curvefs.client.volume;

import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/**
 * Transfers of one piece of work that run side by side, a few at a time. One thread, which ends
 * with {@link #await} whatever happens: nothing is under way then.
 */
final class TransferWindow {
  /** At a time: more does not make a device faster, and each takes its memory. */
  private static final int MAX = 4;

  private final Executor threads;
  private final Deque<CompletableFuture<?>> running = new ArrayDeque<>();
  private @Nullable IOException failure;

  TransferWindow(Executor threads) {
    this.threads = threads;
  }

  /** One of them. */
  @FunctionalInterface
  interface Transfer {
    void run() throws IOException;
  }

  /**
   * Begins a transfer, when enough others have ended.
   *
   * @throws IOException when an earlier one failed: this one is not begun
   */
  void begin(Transfer transfer) throws IOException {
    awaitPlace();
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
   * Waits until enough others have ended: {@link #begin} does not wait then.
   *
   * @throws IOException when one has failed
   */
  void awaitPlace() throws IOException {
    awaitUntil(MAX - 1);
  }

  /**
   * Waits for all.
   *
   * @throws IOException when one failed
   */
  void await() throws IOException {
    awaitUntil(0);
  }

  /** Each ends within a bound: its device's, or that of a thread that is waited for. */
  private void awaitUntil(int left) throws IOException {
    while (running.size() > left) {
      try {
        running.removeFirst().join();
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
