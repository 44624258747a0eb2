package io.curvefs.metaserver.simulation;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * One term of a leader. It lasts until the leader steps down, which may be after the next election.
 */
final class Leadership {
  final SimulatedReplica<?> replica;
  final long term;

  /** The uncommitted end of the leader's log. */
  final List<Proposal> uncommitted = new ArrayList<>();

  /** The number of uncommitted entries that the hooks have seen. */
  int reportedCount;

  /** When a majority last confirmed this leader. */
  long confirmedNanos;

  boolean isCommitScheduled;

  /** The outcome of the transfer in progress, if any. */
  @Nullable CompletableFuture<Boolean> transfer;

  Leadership(SimulatedReplica<?> replica, long term, long nowNanos) {
    this.replica = replica;
    this.term = term;
    this.confirmedNanos = nowNanos;
  }
}
