package io.curvefs.metaserver.session;

import java.util.concurrent.atomic.LongAdder;

/**
 * Counts the lease recalls and notices of one group, over all terms in which this server led.
 * Thread-safe.
 */
public final class RecallCounters {
  final LongAdder recalls = new LongAdder();
  final LongAdder notices = new LongAdder();
  final LongAdder waits = new LongAdder();
  final LongAdder waitNanos = new LongAdder();
  final LongAdder timeouts = new LongAdder();

  /** Recalls, counted once for each holder. */
  public long recalls() {
    return recalls.sum();
  }

  /** Notices of changes to open files, counted once for each watcher. */
  public long notices() {
    return notices.sum();
  }

  /** Changes that have begun to wait for a recall. */
  public long waits() {
    return waits.sum();
  }

  /** The total length of the waits that have ended. */
  public double waitSeconds() {
    return waitNanos.sum() / 1e9;
  }

  /** Holders whose lease expired before they acknowledged a recall. */
  public long timeouts() {
    return timeouts.sum();
  }
}
