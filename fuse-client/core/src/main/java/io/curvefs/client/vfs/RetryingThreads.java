package io.curvefs.client.vfs;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.github.benmanes.caffeine.cache.RemovalCause;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import java.time.Duration;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * The threads that got ESTALE and may be retrying. Linux retries a system call only once, so a
 * successor must know them too. A retry can wait for the metaservers for any time, so a thread is
 * remembered until its next open. All threads whose id is unknown share the id 0. Thread-safe.
 */
final class RetryingThreads {
  private static final int THREADS_MAX = 10_000;

  /** Long enough for a path walk on a slow cluster. */
  private static final Duration RETRY_PERIOD = Duration.ofSeconds(10);

  private final MountState state;
  private final LongSupplier nanoClock;
  private final Cache<Integer, StateRecord> threads =
      Caffeine.newBuilder()
          .maximumSize(THREADS_MAX)
          .executor(Runnable::run)
          .removalListener(this::onRemoval)
          .build();

  private volatile long retryPeriodEnd;

  RetryingThreads(MountState state, LongSupplier nanoClock) {
    this.state = state;
    this.nanoClock = nanoClock;
    this.retryPeriodEnd = nanoClock.getAsLong();
    for (StateRecord thread : state.inherited(RecordKind.RETRYING_THREAD)) {
      threads.put((int) thread.get(0), thread);
      startRetryPeriod();
    }
  }

  private void onRemoval(@Nullable Integer thread, @Nullable StateRecord last, RemovalCause cause) {
    removeAfterReply(last);
  }

  /** The retry may be resent until it has its reply. */
  private void removeAfterReply(@Nullable StateRecord record) {
    if (record != null) {
      state.currentRequest().afterReply(record::remove);
    }
  }

  void add(int thread) {
    startRetryPeriod();
    threads.put(thread, state.add(RecordKind.RETRYING_THREAD, thread));
  }

  /**
   * Returns whether the thread's open may be a retry, and forgets the thread. No open shows that
   * all threads with the id 0 have finished their retries, so the retry period decides for them.
   */
  boolean take(int thread) {
    return contains(thread)
        && (thread == 0 ? isRetryPeriod() : threads.asMap().remove(thread) != null);
  }

  boolean contains(int thread) {
    return threads.getIfPresent(thread) != null;
  }

  /** Whether any thread got ESTALE recently. */
  boolean isRetryPeriod() {
    return retryPeriodEnd - nanoClock.getAsLong() > 0;
  }

  private void startRetryPeriod() {
    retryPeriodEnd = nanoClock.getAsLong() + RETRY_PERIOD.toNanos();
  }
}
