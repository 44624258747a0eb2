package io.curvefs.client.meta.session;

import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.time.Scheduler;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;

/**
 * Replaces {@link Object#wait} and {@link Object#notifyAll} with a wait that a {@link Scheduler}
 * controls. A waiter checks its condition and calls {@link #next} under the owner's lock, and waits
 * after releasing it. Not thread-safe: the owner's lock guards it.
 */
final class ChangeSignal {
  /** Null while nobody waits, so that a signal allocates nothing. */
  private @Nullable CompletableFuture<Boolean> next;

  /** Returns a future that the next {@link #signalAll} completes. */
  CompletableFuture<Boolean> next() {
    if (next == null) {
      next = new CompletableFuture<>();
    }
    return next;
  }

  void signalAll() {
    if (next != null) {
      next.complete(true);
      next = null;
    }
  }

  /** Waits for a result of {@link #next} or for the deadline, whichever comes first. */
  static void await(Scheduler scheduler, CompletableFuture<Boolean> change, Deadline deadline)
      throws InterruptedException {
    try {
      scheduler.await(change, deadline.left());
    } catch (TimeoutException e) {
      // the caller checks its deadline
    } catch (ExecutionException e) {
      throw new AssertionError("a signal cannot fail", e);
    }
  }
}
