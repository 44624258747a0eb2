package io.curvefs.objectstore.aws;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Set;
import java.util.function.LongSupplier;

/**
 * Aborts GETs that take far longer than recent ones of similar size, so that their callers can
 * re-issue them. Thread-safe.
 */
final class Stragglers {
  /** Shorter delays are as likely to come from this host as from the store. */
  static final Duration DELAY_MIN = Duration.ofMillis(500);

  /** One abort is earned by this many completed GETs. */
  static final int GETS_PER_ABORT = 20;

  private static final int BURST_MAX = 16;
  private static final int PEERS_MIN = 16;
  private static final int SMOOTHING = 16;

  /** Below this size the time of a GET is all latency. */
  private static final int SMALL_BYTES = 128 << 10;

  /** What an aborted GET fails with. */
  static final class AbortedException extends IOException {
    AbortedException() {
      super("much slower than other requests");
    }
  }

  /** Recent GETs whose sizes are within a factor of two. */
  private static final class Peers {
    long count;
    double meanNanos;
    double deviationNanos;

    /** Of the completed GETs that were not overdue, the one that began last. */
    long lastSequence;

    double overdueNanos() {
      return Math.max((double) DELAY_MIN.toNanos(), 3 * meanNanos + 4 * deviationNanos);
    }
  }

  /** A GET in flight. */
  record Get(long sequence, int sizeClass, long beganNanos, Runnable abort) {}

  private final LongSupplier nanoClock;

  @GuardedBy("this")
  private final Map<Integer, Peers> bySize = new HashMap<>();

  /** Those that may be aborted, oldest first. */
  @GuardedBy("this")
  private final Set<Get> watched = new LinkedHashSet<>();

  @GuardedBy("this")
  private long sequence;

  /** Completed GETs that no abort has been charged to. */
  @GuardedBy("this")
  private int credit;

  Stragglers(LongSupplier nanoClock) {
    this.nanoClock = nanoClock;
  }

  /**
   * @param abortable false for a GET that is itself re-issued
   * @param abort must not block; never runs after {@link #ended}
   */
  synchronized Get began(int bytes, boolean abortable, Runnable abort) {
    int sizeClass = Integer.numberOfLeadingZeros(Math.max(SMALL_BYTES, bytes) - 1);
    Get get = new Get(++sequence, sizeClass, nanoClock.getAsLong(), abort);
    if (abortable) {
      watched.add(get);
    }
    return get;
  }

  synchronized void ended(Get get, boolean success) {
    watched.remove(get);
    if (!success) {
      return;
    }
    credit = Math.min(BURST_MAX * GETS_PER_ABORT, credit + 1);
    double nanos = (double) (nanoClock.getAsLong() - get.beganNanos);
    Peers peers = bySize.computeIfAbsent(get.sizeClass, size -> new Peers());
    if (nanos <= peers.overdueNanos()) {
      peers.lastSequence = Math.max(peers.lastSequence, get.sequence);
    }
    double weight = 1.0 / (double) Math.min(SMOOTHING, ++peers.count);
    peers.meanNanos += weight * (nanos - peers.meanNanos);
    peers.deviationNanos += weight * (Math.abs(nanos - peers.meanNanos) - peers.deviationNanos);
  }

  /**
   * Aborts the overdue GETs that a later peer has overtaken, or that are alone. When all GETs are
   * slow together, the cause is the link or the store. To be called often.
   */
  synchronized void abortOverdue() {
    long now = nanoClock.getAsLong();
    boolean alone = watched.size() == 1;
    for (var all = watched.iterator(); all.hasNext() && credit >= GETS_PER_ABORT; ) {
      Get get = all.next();
      Peers peers = bySize.get(get.sizeClass);
      if (peers != null
          && peers.count >= PEERS_MIN
          && (double) (now - get.beganNanos) > peers.overdueNanos()
          && (alone || peers.lastSequence > get.sequence)) {
        all.remove();
        credit -= GETS_PER_ABORT;
        get.abort.run();
      }
    }
  }
}
