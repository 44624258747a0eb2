package io.curvefs.runtime.metrics;

import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import java.time.Duration;

/**
 * Creates request latency timers. All have the same histogram buckets, so that they can be
 * aggregated and compared.
 */
public final class LatencyTimers {
  /** Upper bounds of the buckets. Kept few, because each adds a time series per operation. */
  private static final Duration[] BUCKETS = {
    Duration.ofNanos(100_000),
    Duration.ofNanos(500_000),
    Duration.ofMillis(1),
    Duration.ofMillis(5),
    Duration.ofMillis(10),
    Duration.ofMillis(50),
    Duration.ofMillis(100),
    Duration.ofMillis(500),
    Duration.ofSeconds(1),
    Duration.ofSeconds(5),
    Duration.ofSeconds(30)
  };

  private LatencyTimers() {}

  /**
   * Returns the timer with this name and tags, creating it on first use.
   *
   * @param tags alternating keys and values
   */
  public static Timer timer(MeterRegistry registry, String name, String... tags) {
    return Timer.builder(name).tags(tags).serviceLevelObjectives(BUCKETS).register(registry);
  }
}
