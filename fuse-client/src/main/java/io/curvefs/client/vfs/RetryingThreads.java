package io.curvefs.client.vfs;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.github.benmanes.caffeine.cache.RemovalCause;
import com.github.benmanes.caffeine.cache.Scheduler;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import org.jspecify.annotations.Nullable;

/**
 * The threads that got ESTALE and may be retrying. Linux retries a system call only once, so a
 * successor must know them too. All threads whose id is unknown share the id 0. Thread-safe.
 */
final class RetryingThreads {
  private static final int THREADS_MAX = 10_000;

  private final MountState state;
  private final Cache<Integer, StateRecord> threads =
      Caffeine.newBuilder()
          .maximumSize(THREADS_MAX)
          .expireAfterWrite(NameResolver.RETRY_PERIOD)
          .scheduler(Scheduler.systemScheduler())
          .executor(Runnable::run)
          .removalListener(
              (@Nullable Integer thread, @Nullable StateRecord last, RemovalCause cause) ->
                  removeAfterReply(last))
          .build();

  RetryingThreads(MountState state) {
    this.state = state;
    for (StateRecord thread : state.inherited(RecordKind.RETRYING_THREAD)) {
      threads.put((int) thread.get(0), thread);
    }
  }

  /** The retry may be resent until it has its reply. */
  private void removeAfterReply(@Nullable StateRecord record) {
    if (record != null) {
      state.currentRequest().afterReply(record::remove);
    }
  }

  void add(int thread) {
    threads.put(thread, state.add(RecordKind.RETRYING_THREAD, thread));
  }

  /** Returns whether the thread may be retrying, and forgets it unless its id is 0. */
  boolean take(int thread) {
    return threads.getIfPresent(thread) != null
        && (thread == 0 || threads.asMap().remove(thread) != null);
  }

  boolean contains(int thread) {
    return threads.getIfPresent(thread) != null;
  }

  boolean isEmpty() {
    return threads.asMap().isEmpty();
  }
}
