package io.curvefs.metaserver.coordinator;

import java.time.Duration;

/** An exponentially weighted moving average of events per second. Not thread-safe. */
final class RecentAverage {
  /** The decay time constant: a sample of this age has weight 1/e. */
  private static final long MEMORY_NANOS = Duration.ofMinutes(2).toNanos();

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
    double left = nanos == 0 ? 1 : Math.exp((double) (last - now) / MEMORY_NANOS);
    events = events * left + more;
    nanos = nanos * left + during;
    last = now;
  }

  /** Returns the rate, or 0 if there is no sample yet. */
  double perSecond() {
    return nanos == 0 ? 0 : events * Duration.ofSeconds(1).toNanos() / nanos;
  }
}
