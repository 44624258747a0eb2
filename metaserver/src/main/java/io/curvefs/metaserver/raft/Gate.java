package io.curvefs.metaserver.raft;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Admits proposals to the log. While the gate is briefly closed, proposals queue here in order.
 * Thread-safe.
 */
final class Gate {
  private record Waiting(CompletableFuture<?> outcome, Runnable propose) {}

  /** Number of admitted proposals that have no outcome yet. */
  @GuardedBy("this")
  private int underWay;

  @GuardedBy("this")
  private final Queue<Waiting> waiting = new ArrayDeque<>();

  /** Non-null while the gate is closed. Completes once no proposal is in flight. */
  @GuardedBy("this")
  private @Nullable CompletableFuture<@Nullable Void> drained;

  /**
   * Submits a proposal, or queues it while the gate is closed.
   *
   * @param outcome the proposal's outcome
   * @param propose appends the proposal to the log; must not block
   */
  void pass(CompletableFuture<?> outcome, Runnable propose) {
    synchronized (this) {
      if (drained != null) {
        waiting.add(new Waiting(outcome, propose));
        return;
      }
      underWay++;
    }
    go(outcome, propose);
  }

  private void go(CompletableFuture<?> outcome, Runnable propose) {
    outcome.whenComplete((done, failure) -> ended());
    propose.run();
  }

  private void ended() {
    CompletableFuture<@Nullable Void> last;
    synchronized (this) {
      underWay--;
      last = underWay == 0 ? drained : null;
    }
    if (last != null) {
      last.complete(null);
    }
  }

  /**
   * Closes the gate until {@link #open}.
   *
   * @return a future that completes once all admitted proposals have an outcome
   */
  synchronized CompletableFuture<@Nullable Void> shut() {
    if (drained == null) {
      drained = new CompletableFuture<>();
      if (underWay == 0) {
        drained.complete(null);
      }
    }
    return drained;
  }

  synchronized void open() {
    drained = null;
    while (!waiting.isEmpty()) { // ahead of any new proposal
      Waiting next = waiting.remove();
      underWay++;
      go(next.outcome, next.propose);
    }
  }
}
