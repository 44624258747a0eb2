package io.curvefs.client.file.volume;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.runtime.flow.RecentFailure;
import java.time.Duration;
import java.util.Optional;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Counts and logs the time for which a mount's writes wait for freed blocks. Thread-safe. */
final class SpaceWaitReporter {
  private static final Logger log = LoggerFactory.getLogger(SpaceWaitReporter.class);

  /** Shorter waits are usually for blocks that another mount or Raft group has to return. */
  private static final long WARNING_WAIT_NANOS = Duration.ofSeconds(3).toNanos();

  private static final long WARNING_INTERVAL_NANOS = Duration.ofMinutes(1).toNanos();

  private final Supplier<Duration> quarantine;
  private final LongSupplier nanoTime;
  private final RecentFailure longWait;

  @GuardedBy("this")
  private long waitedNanos;

  @GuardedBy("this")
  private long countedUntil;

  @GuardedBy("this")
  private long nextWarningAt;

  SpaceWaitReporter(Supplier<Duration> quarantine, LongSupplier nanoTime) {
    this.quarantine = quarantine;
    this.nanoTime = nanoTime;
    this.longWait = new RecentFailure(nanoTime);
    this.countedUntil = nanoTime.getAsLong();
    this.nextWarningAt = countedUntil;
  }

  /** Records that a write has waited since {@code begun}. Overlapping waits count once. */
  void record(String poolSet, long begun) {
    boolean isDue;
    synchronized (this) {
      long now = nanoTime.getAsLong();
      waitedNanos += Math.min(now - begun, now - countedUntil);
      countedUntil = now;
      if (now - begun < WARNING_WAIT_NANOS) {
        return;
      }
      isDue = now - nextWarningAt >= 0;
      nextWarningAt = isDue ? now + WARNING_INTERVAL_NANOS : nextWarningAt;
    }
    String cause =
        ("writes are waiting for space: poolset '%s' has no free blocks, and freed ones stay in"
                + " quarantine for %d s; leave room for all that is written in that time, with"
                + " 'curvefs volume add' or 'curvefs volume expand'")
            .formatted(poolSet, quarantine.get().toSeconds());
    longWait.record(cause);
    if (isDue) {
      log.warn("{}", cause);
    }
  }

  /** Returns the warning if a write has waited for long lately. */
  Optional<String> cause() {
    return longWait.cause();
  }

  synchronized double waitedSeconds() {
    return (double) waitedNanos / 1e9;
  }
}
