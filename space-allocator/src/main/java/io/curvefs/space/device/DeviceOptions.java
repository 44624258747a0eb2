package io.curvefs.space.device;

import java.time.Duration;
import java.util.function.LongSupplier;

/**
 * Options for opening a device.
 *
 * @param timeout the timeout of every operation except a flush, including reconnects; 1 second to 1
 *     hour
 * @param connectionsMax the number of connections to a server that allows several, 1 to 64
 * @param verifier verifies the device's identity on open and whenever it may have been replaced
 * @param leaseNanos the clock, in nanoseconds, on which the caller's write lease expires; must keep
 *     running while the host is suspended
 * @param unused whether to reject a local block device that is mounted or claimed by another
 *     program
 * @param discards whether {@link BlockDevice#discard} is enabled
 */
public record DeviceOptions(
    Duration timeout,
    int connectionsMax,
    DeviceVerifier verifier,
    LongSupplier leaseNanos,
    boolean unused,
    boolean discards) {
  /** A 30-second timeout, four connections and no identity check. */
  public static final DeviceOptions DEFAULT =
      new DeviceOptions(
          Duration.ofSeconds(30), 4, DeviceVerifier.ANY, System::nanoTime, false, true);

  private static final int FLUSH_FACTOR = 20;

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
   * Returns the timeout of a flush, counted from when it is sent. It is 20 times the normal
   * timeout, because a flush persists the cached data of many writes.
   */
  public Duration flushTimeout() {
    return timeout.multipliedBy(FLUSH_FACTOR);
  }

  public DeviceOptions withTimeout(Duration newTimeout) {
    return new DeviceOptions(newTimeout, connectionsMax, verifier, leaseNanos, unused, discards);
  }

  public DeviceOptions withConnectionsMax(int connections) {
    return new DeviceOptions(timeout, connections, verifier, leaseNanos, unused, discards);
  }

  /** Returns a copy that accepts only the device that the given verifier accepts. */
  public DeviceOptions withVerifier(DeviceVerifier newVerifier) {
    return new DeviceOptions(timeout, connectionsMax, newVerifier, leaseNanos, unused, discards);
  }

  /** Returns a copy with a different clock for the caller's write lease. */
  public DeviceOptions withLeaseClock(LongSupplier clock) {
    return new DeviceOptions(timeout, connectionsMax, verifier, clock, unused, discards);
  }

  /** Returns a copy that rejects devices that are in use, for a device that will be overwritten. */
  public DeviceOptions onlyUnused() {
    return new DeviceOptions(timeout, connectionsMax, verifier, leaseNanos, true, discards);
  }

  public DeviceOptions withoutDiscards() {
    return new DeviceOptions(
        timeout, connectionsMax, verifier, leaseNanos, unused, /* discards= */ false);
  }
}
