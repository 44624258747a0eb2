package io.curvefs.metaserver.session;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.SessionId;
import java.util.Collection;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * The wait for the leases that earlier leaders granted, which this leader cannot recall. Invariant:
 * while the term lasts, the wait ends only when every session that may hold one has reported or
 * ended, or after the longest possible lease period. Thread-safe.
 */
final class EarlierTermLeases {
  /** The lock of the lease table. */
  private final Object lock;

  @GuardedBy("lock")
  private final Set<SessionId> holders;

  private final CompletableFuture<@Nullable Void> settled = new CompletableFuture<>();
  private final long termBegan;
  private final long settledAt;

  EarlierTermLeases(Object lock, Collection<SessionId> holders, long now) {
    this.lock = lock;
    this.holders = new HashSet<>(holders);
    this.termBegan = now;
    this.settledAt = termBegan + LeasePeriods.DEFAULT.metadata().toNanos();
    if (holders.isEmpty()) {
      settled.complete(null);
    }
  }

  /** Returns a future that completes when the wait is over. */
  CompletableFuture<@Nullable Void> settled() {
    return settled;
  }

  /** Returns how much longer the wait may last; negative if {@link #expire} is overdue. */
  long maxWaitNanos(long now) {
    return settled.isDone() ? 0 : settledAt - now;
  }

  /** Whether the wait began no later than this time and is not over. */
  boolean isWaitingSince(long time) {
    return !settled.isDone() && termBegan - time <= 0;
  }

  void remove(SessionId session) {
    boolean all;
    synchronized (lock) {
      all = holders.remove(session) && holders.isEmpty();
    }
    if (all) {
      settled.complete(null);
    }
  }

  void retainOnly(Set<SessionId> sessions) {
    boolean all;
    synchronized (lock) {
      holders.retainAll(sessions);
      all = holders.isEmpty();
    }
    if (all) {
      settled.complete(null);
    }
  }

  /** Ends the wait if every earlier lease has expired. */
  void expire(long now) {
    if (settledAt - now <= 0) {
      settled.complete(null);
    }
  }

  /** Releases all waiters at the end of the term. */
  void close() {
    settled.complete(null);
  }
}
