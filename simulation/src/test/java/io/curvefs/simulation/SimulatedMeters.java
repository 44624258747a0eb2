package io.curvefs.simulation;

import io.curvefs.runtime.time.HostClock;
import io.micrometer.core.instrument.Clock;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.simple.SimpleConfig;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;

/** Makes meters use simulated time, because some of their values are sent in requests. */
record SimulatedMeters(HostClock clock) implements Clock {
  static MeterRegistry newRegistry(HostClock clock) {
    return new SimpleMeterRegistry(SimpleConfig.DEFAULT, new SimulatedMeters(clock));
  }

  @Override
  public long wallTime() {
    return clock.millis();
  }

  @Override
  public long monotonicTime() {
    return clock.nanoTime();
  }
}
