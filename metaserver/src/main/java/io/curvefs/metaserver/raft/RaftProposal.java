package io.curvefs.metaserver.raft;

import com.alipay.sofa.jraft.Closure;
import com.alipay.sofa.jraft.Status;
import com.alipay.sofa.jraft.error.RaftError;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.LogEntry;
import io.curvefs.runtime.rpc.NotLeaderException;
import java.util.concurrent.CompletableFuture;

/**
 * An in-flight log entry proposed by this leader.
 *
 * @param <O> the replica's outcome type
 */
final class RaftProposal<O> implements Closure {
  private final long begun = System.nanoTime();
  private final LogEntry entry;
  private final CompletableFuture<O> outcome = new CompletableFuture<>();

  RaftProposal(LogEntry entry) {
    this.entry = entry;
  }

  LogEntry entry() {
    return entry;
  }

  /** Returns the time since the proposal was created. */
  long ageNanos() {
    return System.nanoTime() - begun;
  }

  CompletableFuture<O> outcome() {
    return outcome;
  }

  void succeed(O value) {
    outcome.complete(value);
  }

  void fail(Throwable cause) {
    outcome.completeExceptionally(cause);
  }

  /**
   * Called by JRaft. A failure status means that the entry will not be applied for this proposal;
   * whether it was committed is unknown.
   */
  @Override
  public void run(Status status) {
    if (status.isOk()) {
      return; // applied: the state machine has completed the outcome
    }
    RaftError error = status.getRaftError();
    if (error == RaftError.EBUSY) {
      fail(
          new ErrorCodeException(
              ErrorCode.BUSY, "the group's queue is full, or a leader transfer is in progress"));
    } else {
      fail(new NotLeaderException(null));
    }
  }
}
