package io.curvefs.client.file.volume;

import java.time.Duration;
import java.util.function.LongSupplier;

/**
 * Limits how long a block mapping from a metaserver may be used. Blocks freed just after the
 * response are reallocated once the quarantine period has passed. A write or discard must therefore
 * start within a quarter of that period. Its {@linkplain WriteIntents intent} covers any further
 * delay. A reader checks the time again after reading, and refreshes mappings after half the
 * period. The metaservers' safety margin covers clock drift between hosts.
 */
final class BlockMapTtl {
  private static final long TRANSFER_NANOS_MAX = Duration.ofHours(1).toNanos();

  private final long quarantineNanos;
  private final LongSupplier nanoTime;

  BlockMapTtl(Duration quarantine, LongSupplier nanoTime) {
    this.quarantineNanos = quarantine.toNanos();
    this.nanoTime = nanoTime;
  }

  /** Returns the timeout of one device operation; at most an hour. */
  Duration transferTimeout() {
    return Duration.ofNanos(Math.min(quarantineNanos / 4, TRANSFER_NANOS_MAX));
  }

  /** Returns the time after which no block write can still be in flight. */
  Duration writeInFlightMax() {
    return transferTimeout().multipliedBy(2);
  }

  /** Whether a reader may use a mapping requested at the given time without refreshing it. */
  boolean isFresh(long requestedAt) {
    return nanoTime.getAsLong() - requestedAt < quarantineNanos / 2;
  }

  /** Whether a write or discard may start with a mapping requested at the given time. */
  boolean mayChange(long requestedAt) {
    return nanoTime.getAsLong() - requestedAt < quarantineNanos / 4;
  }

  /**
   * Whether data read so far with a mapping requested at the given time is guaranteed to belong to
   * the file.
   */
  boolean mayTrust(long requestedAt) {
    return nanoTime.getAsLong() - requestedAt < quarantineNanos;
  }
}
