package io.curvefs.client.vfs;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.function.LongSupplier;

/**
 * The clock by which tracked directory entries expire. It stops while a path walk may be stalled,
 * by a request that waits for a metaserver or by a pause or restart of this process, so that the
 * open at the end of the walk is still validated against the entries that the walk used.
 *
 * <p>The clock stays less than {@link PathWalkDentryTracker#GRACE} ahead of the start of any such
 * request. One thread calls {@link #observe}; any thread may read the clock.
 */
final class PathWalkClock {
  /** A request of this age is stalled. Also how far the clock runs without an observation. */
  private static final long STEP_NANOS = PathWalkDentryTracker.GRACE.toNanos() / 2;

  /** How long a walk may take after its stall, while connections are still being restored. */
  static final Duration RECOVERY = Duration.ofSeconds(5);

  private final LongSupplier nanoTime;
  private final Deque<Stall> stalls = new ArrayDeque<>();
  private long observedAt;
  private volatile long limit;

  private record Stall(long began, long observedAt) {}

  PathWalkClock(LongSupplier nanoTime) {
    this.nanoTime = nanoTime;
    this.observedAt = nanoTime.getAsLong();
    this.limit = observedAt + STEP_NANOS;
  }

  long nanos() {
    return earlier(nanoTime.getAsLong(), limit);
  }

  /**
   * Stops the clock because requests have waited in the kernel for this worker. Call it before the
   * first {@link #observe}.
   */
  void observeRestart() {
    stalls.add(new Stall(observedAt, observedAt));
  }

  /**
   * Advances the clock. Call it twice a second.
   *
   * @param oldestStart when the oldest request in flight that may delay a path walk began, or the
   *     current time if there is none
   */
  void observe(long oldestStart) {
    long now = nanoTime.getAsLong();
    boolean wasPaused = now - observedAt > 2 * STEP_NANOS; // requests have waited in the kernel
    long began = wasPaused ? earlier(oldestStart, observedAt) : oldestStart;
    if (now - began >= STEP_NANOS) {
      stalls.add(new Stall(began, now));
    }
    stalls.removeIf(stall -> now - stall.observedAt > RECOVERY.toNanos());
    observedAt = now;
    limit =
        stalls.stream().mapToLong(Stall::began).reduce(now + STEP_NANOS, PathWalkClock::earlier);
  }

  private static long earlier(long one, long other) {
    return one - other < 0 ? one : other;
  }
}
