package io.curvefs.space.device;

import java.time.Duration;
import java.util.function.LongSupplier;

/**
 * How a device is used.
 *
 * @param timeout bound of every operation but a flush, reconnections included; 1 second to 1 hour
 * @param connectionsMax connections to a server that allows several, 1 to 64
 * @param recognition asked when the device is opened, and whenever it may have become another
 * @param leaseNanos the clock by which the caller's right to write runs out, in nanoseconds: one
 *     that goes on while the host is suspended
 * @param unused refuse a block device of this host that is mounted, or that another program claims
 * @param discards whether {@link BlockDevice#discard} may do anything
 */
public record DeviceOptions(
    Duration timeout,
    int connectionsMax,
    Recognition recognition,
    LongSupplier leaseNanos,
    boolean unused,
    boolean discards) {
  /** 30 seconds, four connections, any device. */
  public static final DeviceOptions DEFAULT =
      new DeviceOptions(Duration.ofSeconds(30), 4, Recognition.ANY, System::nanoTime, false, true);

  private static final int FLUSH_FACTOR = 20;

  /** Checks the ranges. */
  public DeviceOptions {
    if (timeout.compareTo(Duration.ofSeconds(1)) < 0
        || timeout.compareTo(Duration.ofHours(1)) > 0) {
      throw new IllegalArgumentException(
          "the volume I/O timeout must be 1 second to 1 hour, not " + timeout);
    }
    if (connectionsMax < 1 || connectionsMax > 64) {
      throw new IllegalArgumentException("1 to 64 connections, not " + connectionsMax);
    }
  }

  /**
   * Bound of a flush once it was sent: twenty times as long, for it brings to the medium what many
   * writes have left in a cache.
   */
  public Duration flushTimeout() {
    return timeout.multipliedBy(FLUSH_FACTOR);
  }

  /** The same with another bound. */
  public DeviceOptions withTimeout(Duration bound) {
    return new DeviceOptions(bound, connectionsMax, recognition, leaseNanos, unused, discards);
  }

  /** The same with another number of connections. */
  public DeviceOptions withConnectionsMax(int connections) {
    return new DeviceOptions(timeout, connections, recognition, leaseNanos, unused, discards);
  }

  /** The same for one device alone. */
  public DeviceOptions recognisedBy(Recognition one) {
    return new DeviceOptions(timeout, connectionsMax, one, leaseNanos, unused, discards);
  }

  /** The same for a caller whose right to write runs out by another clock. */
  public DeviceOptions leasedBy(LongSupplier clock) {
    return new DeviceOptions(timeout, connectionsMax, recognition, clock, unused, discards);
  }

  /** The same for a device that is going to be overwritten. */
  public DeviceOptions onlyUnused() {
    return new DeviceOptions(timeout, connectionsMax, recognition, leaseNanos, true, discards);
  }

  /** The same for a device that is never told what is not needed. */
  public DeviceOptions withoutDiscards() {
    return new DeviceOptions(
        timeout, connectionsMax, recognition, leaseNanos, unused, /* discards= */ false);
  }
}
