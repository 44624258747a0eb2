package io.curvefs.metaserver.coordinator.backup;

import java.util.Collections;
import java.util.List;
import java.util.concurrent.TimeUnit;

/**
 * Delays one file system's snapshots so that garbage collection, which their holds suspend, gets a
 * turn. A run of snapshots without a gap admits new ones during its first {@link #RUN_NANOS}, and
 * for as long as one from that period is open, since a delay would gain nothing then. Not
 * thread-safe.
 */
final class CollectionGaps {
  private static final long RUN_NANOS = TimeUnit.MINUTES.toNanos(5);
  private static final long GAP_NANOS = TimeUnit.SECONDS.toNanos(30);

  private long runStart;
  private long lastHeld;

  /** The newest hold that was seen during the first period of the run. */
  private long lastEarlyHold;

  CollectionGaps(long now) {
    runStart = now;
    lastHeld = now;
  }

  /** Records the ids of the open snapshot holds. Renewals call this several times per gap. */
  void observe(long now, List<Long> holds) {
    if (!holds.isEmpty()) {
      lastHeld = now;
      if (now - runStart < RUN_NANOS) {
        lastEarlyHold = Collections.max(holds);
      }
    } else if (now - lastHeld >= GAP_NANOS) {
      runStart = now;
    }
  }

  /** Whether another snapshot may start; call after {@link #observe}. */
  boolean admits(long now, List<Long> holds) {
    return now - runStart < RUN_NANOS || holds.stream().anyMatch(id -> id <= lastEarlyHold);
  }
}
