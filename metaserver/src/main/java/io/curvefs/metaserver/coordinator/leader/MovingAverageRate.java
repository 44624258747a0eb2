package io.curvefs.metaserver.coordinator.leader;

import java.time.Duration;

/** An exponentially weighted moving average of events per second. Not thread-safe. */
final class MovingAverageRate {
  /** The decay time constant: a sample of this age has weight 1/e. */
  private static final long DECAY_NANOS = Duration.ofMinutes(2).toNanos();

  private double events;
  private double nanos;
  private long last;

  /**
   * Adds a sample.
   *
   * @param more the number of new events
   * @param during the sample's duration in nanoseconds
   * @param now the current time on the monotonic clock
   */
  void add(long more, long during, long now) {
    double decay = nanos == 0 ? 1 : Math.exp((double) (last - now) / DECAY_NANOS);
    events = events * decay + more;
    nanos = nanos * decay + during;
    last = now;
  }

  /** Returns the rate, or 0 if there is no sample yet. */
  double perSecond() {
    return nanos == 0 ? 0 : events * Duration.ofSeconds(1).toNanos() / nanos;
  }
}
