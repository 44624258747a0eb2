package io.curvefs.metaserver.session;

import io.curvefs.id.SessionId;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * A session's lease, and the recalls that it has not acknowledged, oldest first. Invariant: the
 * lease expires at most one period after the oldest of them began. Not thread-safe.
 */
final class LeaseHolder {
  final SessionId session;
  final long lease;
  final int index;
  final Deque<LeaseRecall> recalls = new ArrayDeque<>();
  long until;

  /** Completes when there is a recall for this holder. */
  CompletableFuture<@Nullable Void> woken = new CompletableFuture<>();

  LeaseHolder(SessionId session, long lease, int index) {
    this.session = session;
    this.lease = lease;
    this.index = index;
  }
}
