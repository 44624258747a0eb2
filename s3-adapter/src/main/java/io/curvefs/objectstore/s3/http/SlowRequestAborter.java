package io.curvefs.objectstore.s3.http;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Set;
import java.util.function.LongSupplier;

/**
 * Aborts requests of one verb that take far longer than recent ones of similar size, so that their
 * callers can re-issue them. Thread-safe.
 *
 * <p>A slow request is not hedged, because a parallel request would need another thread and buffer.
 */
public final class SlowRequestAborter {
  /** Budget: one abort is allowed per this many completed requests. */
  static final int REQUESTS_PER_ABORT = 20;

  private static final int BURST_MAX = 16;
  private static final int PEERS_MIN = 16;
  private static final int SMOOTHING = 16;

  /** Below this size, a request's duration is dominated by latency. */
  private static final int SMALL_BYTES = 128 << 10;

  /** The failure of an aborted request. */
  public static final class AbortedException extends IOException {
    public AbortedException() {
      super("much slower than other requests");
    }
  }

  /** Latency statistics of recent requests whose sizes are within a factor of two. */
  private static final class SizeClassStats {
    long count;
    double meanNanos;
    double deviationNanos;

    /** The highest sequence number among the completed requests that were not overdue. */
    long lastSequence;
  }

  /** A request in flight. */
  public record InFlightRequest(
      long sequence,
      int sizeClass,
      long beganNanos,
      LongSupplier delayedSinceNanos,
      Runnable abort) {}

  private final Duration delayMin;
  private final LongSupplier nanoClock;

  @GuardedBy("this")
  private final Map<Integer, SizeClassStats> bySize = new HashMap<>();

  /** The abortable requests, oldest first. */
  @GuardedBy("this")
  private final Set<InFlightRequest> watched = new LinkedHashSet<>();

  @GuardedBy("this")
  private long sequence;

  /** Completed requests that no abort has been charged to. */
  @GuardedBy("this")
  private int credit;

  /** Whether a request has succeeded since the last abort. If not, the store may be down. */
  @GuardedBy("this")
  private boolean hasSucceeded;

  /**
   * @param delayMin no request is aborted sooner
   */
  public SlowRequestAborter(Duration delayMin, LongSupplier nanoClock) {
    this.delayMin = delayMin;
    this.nanoClock = nanoClock;
  }

  /**
   * Registers a request that has started.
   *
   * @param abortable false for a request that is itself a reissue
   * @param delayedSinceNanos the time from which its delay counts; must not block
   * @param abort must not block; never runs after {@link #ended}
   */
  public synchronized InFlightRequest began(
      int bytes, boolean abortable, LongSupplier delayedSinceNanos, Runnable abort) {
    int sizeClass = Integer.numberOfLeadingZeros(Math.max(SMALL_BYTES, bytes) - 1);
    InFlightRequest request =
        new InFlightRequest(++sequence, sizeClass, nanoClock.getAsLong(), delayedSinceNanos, abort);
    if (abortable) {
      watched.add(request);
    }
    return request;
  }

  public synchronized void ended(InFlightRequest request, boolean success) {
    watched.remove(request);
    if (!success) {
      return;
    }
    hasSucceeded = true;
    credit = Math.min(BURST_MAX * REQUESTS_PER_ABORT, credit + 1);
    double nanos = (double) (nanoClock.getAsLong() - request.beganNanos);
    SizeClassStats peers = bySize.computeIfAbsent(request.sizeClass, size -> new SizeClassStats());
    if (nanos <= overdueNanos(peers)) {
      peers.lastSequence = Math.max(peers.lastSequence, request.sequence);
    }
    double weight = 1.0 / (double) Math.min(SMOOTHING, ++peers.count);
    peers.meanNanos += weight * (nanos - peers.meanNanos);
    peers.deviationNanos += weight * (Math.abs(nanos - peers.meanNanos) - peers.deviationNanos);
  }

  private double overdueNanos(SizeClassStats peers) {
    return Math.max((double) delayMin.toNanos(), 3 * peers.meanNanos + 4 * peers.deviationNanos);
  }

  /**
   * Aborts each overdue request that a later request of similar size has overtaken, or that is the
   * only one in flight. If all requests are slow at once, the cause is the link or the store, so
   * none is aborted. Must be called frequently.
   */
  public synchronized void abortOverdue() {
    if (!hasSucceeded) {
      return;
    }
    long now = nanoClock.getAsLong();
    boolean alone = watched.size() == 1;
    for (var all = watched.iterator(); all.hasNext() && credit >= REQUESTS_PER_ABORT; ) {
      InFlightRequest request = all.next();
      SizeClassStats peers = bySize.get(request.sizeClass);
      if (peers != null
          && peers.count >= PEERS_MIN
          && (double) (now - request.delayedSinceNanos.getAsLong()) > overdueNanos(peers)
          && (alone || peers.lastSequence > request.sequence)) {
        all.remove();
        hasSucceeded = false;
        credit -= REQUESTS_PER_ABORT;
        request.abort.run();
      }
    }
  }
}
