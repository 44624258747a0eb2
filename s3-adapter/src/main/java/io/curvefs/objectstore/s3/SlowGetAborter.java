package io.curvefs.objectstore.s3;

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
 *
 * <p>A slow GET is not hedged, because a parallel request would need another thread and buffer.
 */
final class SlowGetAborter {
  /** Shorter delays are as likely to come from this host as from the store. */
  static final Duration DELAY_MIN = Duration.ofMillis(500);

  /** Budget: one abort is allowed per this many completed GETs. */
  static final int GETS_PER_ABORT = 20;

  private static final int BURST_MAX = 16;
  private static final int PEERS_MIN = 16;
  private static final int SMOOTHING = 16;

  /** Below this size, a GET's duration is dominated by latency. */
  private static final int SMALL_BYTES = 128 << 10;

  /** The failure of an aborted GET. */
  static final class AbortedException extends IOException {
    AbortedException() {
      super("much slower than other requests");
    }
  }

  /** Latency statistics of recent GETs whose sizes are within a factor of two. */
  private static final class SizeClassStats {
    long count;
    double meanNanos;
    double deviationNanos;

    /** The highest sequence number among the completed GETs that were not overdue. */
    long lastSequence;

    double overdueNanos() {
      return Math.max((double) DELAY_MIN.toNanos(), 3 * meanNanos + 4 * deviationNanos);
    }
  }

  /** A GET in flight. */
  record InFlightGet(long sequence, int sizeClass, long beganNanos, Runnable abort) {}

  private final LongSupplier nanoClock;

  @GuardedBy("this")
  private final Map<Integer, SizeClassStats> bySize = new HashMap<>();

  /** The abortable GETs, oldest first. */
  @GuardedBy("this")
  private final Set<InFlightGet> watched = new LinkedHashSet<>();

  @GuardedBy("this")
  private long sequence;

  /** Completed GETs that no abort has been charged to. */
  @GuardedBy("this")
  private int credit;

  SlowGetAborter(LongSupplier nanoClock) {
    this.nanoClock = nanoClock;
  }

  /**
   * Registers a GET that has started.
   *
   * @param abortable false for a GET that is itself a reissue
   * @param abort must not block; never runs after {@link #ended}
   */
  synchronized InFlightGet began(int bytes, boolean abortable, Runnable abort) {
    int sizeClass = Integer.numberOfLeadingZeros(Math.max(SMALL_BYTES, bytes) - 1);
    InFlightGet get = new InFlightGet(++sequence, sizeClass, nanoClock.getAsLong(), abort);
    if (abortable) {
      watched.add(get);
    }
    return get;
  }

  synchronized void ended(InFlightGet get, boolean success) {
    watched.remove(get);
    if (!success) {
      return;
    }
    credit = Math.min(BURST_MAX * GETS_PER_ABORT, credit + 1);
    double nanos = (double) (nanoClock.getAsLong() - get.beganNanos);
    SizeClassStats peers = bySize.computeIfAbsent(get.sizeClass, size -> new SizeClassStats());
    if (nanos <= peers.overdueNanos()) {
      peers.lastSequence = Math.max(peers.lastSequence, get.sequence);
    }
    double weight = 1.0 / (double) Math.min(SMOOTHING, ++peers.count);
    peers.meanNanos += weight * (nanos - peers.meanNanos);
    peers.deviationNanos += weight * (Math.abs(nanos - peers.meanNanos) - peers.deviationNanos);
  }

  /**
   * Aborts each overdue GET that a later GET of similar size has overtaken, or that is the only one
   * in flight. If all GETs are slow at once, the cause is the link or the store, so none is
   * aborted. Must be called frequently.
   */
  synchronized void abortOverdue() {
    long now = nanoClock.getAsLong();
    boolean alone = watched.size() == 1;
    for (var all = watched.iterator(); all.hasNext() && credit >= GETS_PER_ABORT; ) {
      InFlightGet get = all.next();
      SizeClassStats peers = bySize.get(get.sizeClass);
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
