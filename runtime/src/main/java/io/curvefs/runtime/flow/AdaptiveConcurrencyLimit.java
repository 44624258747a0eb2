package io.curvefs.runtime.flow;

import java.time.Duration;

/**
 * How many transfers of similar size to keep in flight, so that the number follows bandwidth times
 * latency without knowing either.
 *
 * <p>While the link has spare capacity, more concurrent transfers do not make each one slower. Once
 * the link, the store or the CPUs are saturated, they only queue. The limit therefore grows while
 * transfers take less than twice the best recent time and shrinks while they take longer, which
 * settles near twice the bandwidth-delay product. On a link so slow that transfers take seconds it
 * falls to one, so that they do not time each other out. Not thread-safe: its owner guards it.
 */
public final class AdaptiveConcurrencyLimit {
  /** The limit at the start, and the lowest on any link that is not slow. */
  public static final int INITIAL = 8;

  /** A transfer that takes longer marks a slow link. */
  static final Duration SLOW = Duration.ofSeconds(5);

  /** A first transfer that takes less marks a fast link, on which the limit starts higher. */
  private static final Duration FAST = Duration.ofMillis(400);

  /** After a pause of this length the link is measured again. */
  static final Duration IDLE = Duration.ofSeconds(1);

  private static final double QUEUEING = 2;

  /** Below this multiple of the best time the limit grows fast. */
  private static final double UNLOADED = 1.4;

  private static final int SMOOTHING = 8;

  private final int max;
  private double limit;
  private double averageNanos;
  private double bestNanos;
  private long lastEndNanos;

  /**
   * @param max the highest limit, 1 or more
   */
  public AdaptiveConcurrencyLimit(int max) {
    this.max = max;
    this.limit = Math.min(INITIAL, max);
  }

  public int limit() {
    return (int) limit;
  }

  /**
   * Records a successful transfer.
   *
   * @param beganNanos its start time on the monotonic clock
   * @param limited whether other transfers were waiting for this limit
   */
  public void completed(long beganNanos, long endedNanos, boolean limited) {
    double nanos = (double) Math.max(1, endedNanos - beganNanos);
    if (averageNanos == 0 || beganNanos - lastEndNanos > IDLE.toNanos()) {
      averageNanos = nanos;
      bestNanos = nanos;
      if (nanos < (double) FAST.toNanos()) {
        limit = Math.min(max, Math.max(limit, 4 * INITIAL));
      }
    }
    lastEndNanos = endedNanos;
    // A single straggler must not look like congestion.
    averageNanos += (Math.min(nanos, 2 * QUEUEING * averageNanos) - averageNanos) / SMOOTHING;
    bestNanos = Math.min(bestNanos, averageNanos);
    if (Math.min(nanos, averageNanos) > (double) SLOW.toNanos()) {
      limit = Math.max(1, limit / 2);
    } else if (averageNanos <= QUEUEING * bestNanos) {
      limit = Math.min(max, limited ? limit + step() : limit);
    } else if (limit > INITIAL) {
      limit = Math.max(INITIAL, limit - 0.5);
    } else {
      bestNanos = averageNanos; // this client is not the cause: the latency itself has risen
    }
  }

  /** Growth per transfer: a step of 1 doubles the limit in each round trip. */
  private double step() {
    if (averageNanos >= UNLOADED * bestNanos || limit < INITIAL) {
      return 0.25;
    }
    return limit < 4 * INITIAL ? 2 : 1;
  }
}
