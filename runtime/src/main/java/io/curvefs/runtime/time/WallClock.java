package io.curvefs.runtime.time;

import io.curvefs.proto.Timestamp;
import java.time.Instant;

/** Supplies the time of day for file timestamps. Thread-safe. */
@FunctionalInterface
public interface WallClock {
  WallClock SYSTEM = () -> of(Instant.now());

  /** Seconds from 1970 to the start of 2026. */
  long SECONDS_TO_2026 = 1_767_225_600;

  /** Leaves headroom below 2^30 for ids that are incremented from this value. */
  int ID_SECONDS_MAX = (1 << 30) - (1 << 24);

  Timestamp now();

  /** Returns the current time in milliseconds since 1970. */
  default long millis() {
    Timestamp now = now();
    return now.getSeconds() * 1000 + now.getNanos() / 1_000_000;
  }

  /** Returns the current time in microseconds since 1970. */
  default long micros() {
    Timestamp now = now();
    return now.getSeconds() * 1_000_000 + now.getNanos() / 1000;
  }

  /**
   * Returns the seconds since the start of 2026, for ids that must stay unique after metadata is
   * restored from a backup. At least 1 and below 2^30; capped, so that a clock that is decades
   * ahead does not exhaust the ids.
   */
  default int idSeconds() {
    long seconds = now().getSeconds() - SECONDS_TO_2026;
    return (int) Math.max(1, Math.min(seconds, ID_SECONDS_MAX));
  }

  static Timestamp of(Instant instant) {
    return Timestamp.newBuilder()
        .setSeconds(instant.getEpochSecond())
        .setNanos(instant.getNano())
        .build();
  }
}
