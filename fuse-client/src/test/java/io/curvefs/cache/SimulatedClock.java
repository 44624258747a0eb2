package io.curvefs.cache;

import java.time.Instant;
import java.time.InstantSource;

/** A clock that only the simulation advances. */
public final class SimulatedClock implements InstantSource {
  private static final long START_MILLIS = Instant.parse("2026-01-01T00:00:00Z").toEpochMilli();

  private long nanos;

  public long nanoTime() {
    return nanos;
  }

  public void advance(long elapsedNanos) {
    nanos += elapsedNanos;
  }

  public void waitUntil(long nanoTime) {
    nanos = Math.max(nanos, nanoTime);
  }

  @Override
  public long millis() {
    return START_MILLIS + nanos / 1_000_000;
  }

  @Override
  public Instant instant() {
    return Instant.ofEpochMilli(millis());
  }
}
