package io.curvefs.runtime.time;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * A monotonic clock that stops one second after the last report of progress, and continues from
 * there at the next. A timeout on this clock excludes the time in which the process was paused or
 * starved. Invariant: it never runs faster than the underlying clock. Thread-safe.
 */
public final class ProgressClock {
  private static final long GAP_NANOS_MAX = TimeUnit.SECONDS.toNanos(1);

  private final LongSupplier nanoTime;

  @GuardedBy("this")
  private long lastProgressAt;

  @GuardedBy("this")
  private long valueAtLastProgress;

  public ProgressClock(LongSupplier nanoTime) {
    this.nanoTime = nanoTime;
    this.lastProgressAt = nanoTime.getAsLong();
  }

  public synchronized void recordProgress() {
    long now = nanoTime.getAsLong();
    valueAtLastProgress = valueAt(now);
    lastProgressAt = now;
  }

  public synchronized long nanos() {
    return valueAt(nanoTime.getAsLong());
  }

  @GuardedBy("this")
  private long valueAt(long now) {
    return valueAtLastProgress + Math.min(now - lastProgressAt, GAP_NANOS_MAX);
  }
}
