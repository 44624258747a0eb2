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
public final class ProposalGate {
  private record QueuedProposal(CompletableFuture<?> outcome, Runnable propose) {}

  /** Number of admitted proposals that have no outcome yet. */
  @GuardedBy("this")
  private int inFlight;

  @GuardedBy("this")
  private final Queue<QueuedProposal> waiting = new ArrayDeque<>();

  /** Number of calls to {@link #close} without a matching {@link #open}. */
  @GuardedBy("this")
  private int pauses;

  /** Non-null while the gate is closed. Completes once no proposal is in flight. */
  @GuardedBy("this")
  private @Nullable CompletableFuture<@Nullable Void> drained;

  /**
   * Submits a proposal, or queues it while the gate is closed.
   *
   * @param outcome the proposal's outcome
   * @param propose appends the proposal to the log; must not block
   */
  public void submit(CompletableFuture<?> outcome, Runnable propose) {
    synchronized (this) {
      if (drained != null) {
        waiting.add(new QueuedProposal(outcome, propose));
        return;
      }
      inFlight++;
    }
    dispatch(outcome, propose);
  }

  /** Returns the number of submitted proposals that have no outcome yet. */
  public synchronized int pending() {
    return inFlight + waiting.size();
  }

  private void dispatch(CompletableFuture<?> outcome, Runnable propose) {
    outcome.whenComplete((done, failure) -> onCompleted());
    propose.run();
  }

  private void onCompleted() {
    CompletableFuture<@Nullable Void> last;
    synchronized (this) {
      inFlight--;
      last = inFlight == 0 ? drained : null;
    }
    if (last != null) {
      last.complete(null);
    }
  }

  /**
   * Closes the gate until each caller has called {@link #open} once.
   *
   * @return a future that completes once all admitted proposals have an outcome
   */
  public synchronized CompletableFuture<@Nullable Void> close() {
    pauses++;
    if (drained == null) {
      drained = new CompletableFuture<>();
      if (inFlight == 0) {
        drained.complete(null);
      }
    }
    return drained;
  }

  public synchronized void open() {
    if (--pauses > 0) {
      return;
    }
    drained = null;
    while (!waiting.isEmpty()) { // ahead of any new proposal
      QueuedProposal next = waiting.remove();
      inFlight++;
      dispatch(next.outcome, next.propose);
    }
  }
}
