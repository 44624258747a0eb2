package io.curvefs.metaserver.membership;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Sends a query at most once per interval. The callers during an interval share the next query, so
 * each gets the response to one that was sent after its call. Thread-safe.
 */
final class ThrottledQuery<T> {
  private final Supplier<CompletableFuture<T>> query;
  private final Executor afterInterval;

  /** Completes when the current interval ends. Null if there is none. */
  @GuardedBy("this")
  private @Nullable CompletableFuture<Boolean> interval;

  /** The response to the query that follows the interval. Null if nobody waits for it. */
  @GuardedBy("this")
  private @Nullable CompletableFuture<T> next;

  /** Creates the query with an executor that delays each task by the interval. */
  ThrottledQuery(Supplier<CompletableFuture<T>> query, Executor afterInterval) {
    this.query = query;
    this.afterInterval = afterInterval;
  }

  CompletableFuture<T> get() {
    synchronized (this) {
      if (interval != null) {
        if (next == null) {
          next = interval.thenCompose(ended -> send());
        }
        return next.copy();
      }
      interval = new CompletableFuture<>();
    }
    return send();
  }

  private CompletableFuture<T> send() {
    afterInterval.execute(this::endInterval);
    return query.get();
  }

  private void endInterval() {
    CompletableFuture<Boolean> ended;
    synchronized (this) {
      ended = Objects.requireNonNull(interval);
      interval = next == null ? null : new CompletableFuture<>();
      next = null;
    }
    ended.complete(true);
  }
}
