package io.curvefs.space.device.identity;

import io.curvefs.space.device.DeviceVerifier;
import io.curvefs.space.device.ReadableDevice;
import java.io.IOException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.LongSupplier;

/**
 * Verifies a device's identity before its first use, after a failure and after an idle period. A
 * logical unit can be replaced under a session, and a disk under an open descriptor; during the
 * replacement, commands either fail or are not issued. Thread-safe and lock-free: concurrent
 * callers each run the check.
 *
 * <p>I/O to the wrong volume fails immediately, because that volume may stay there indefinitely.
 * The size is not part of the identity, because mounts keep the old size during an expansion.
 */
public final class DeviceIdentityCheck {
  /** A volume cannot be swapped for another within this time. */
  private static final long IDLE_NANOS_MAX = 100_000_000;

  private final DeviceVerifier verifier;
  private final LongSupplier leaseNanos;

  /** The number of failures so far, and (below) its value at the last verification. */
  private final AtomicInteger failures = new AtomicInteger();

  private volatile int failuresAtLastCheck = -1;
  private volatile long usedNanos;

  /**
   * Creates a check.
   *
   * @param verifier verifies the device
   * @param leaseNanos a clock that keeps running while this host is suspended, because the device
   *     may be replaced during that time
   */
  public DeviceIdentityCheck(DeviceVerifier verifier, LongSupplier leaseNanos) {
    this.verifier = verifier;
    this.leaseNanos = leaseNanos;
  }

  /**
   * Verifies the device if necessary. Must be called before each operation.
   *
   * @param device the underlying device, without this check
   * @return the duration of the verification in nanoseconds; 0 if none was needed
   * @throws io.curvefs.space.device.UnusableDeviceException if the device has been replaced
   */
  public long verifyIfNeeded(ReadableDevice device) throws IOException {
    int before = failures.get();
    long began = leaseNanos.getAsLong();
    if (failuresAtLastCheck == before && began - usedNanos <= IDLE_NANOS_MAX) {
      return 0;
    }
    verifier.verify(device);
    long ended = leaseNanos.getAsLong();
    usedNanos = ended;
    failuresAtLastCheck = before;
    return ended - began;
  }

  /** Records a successful operation. */
  public void succeeded() {
    usedNanos = leaseNanos.getAsLong();
  }

  /** Records a failed operation, which forces a new verification. */
  public void failed() {
    failures.incrementAndGet();
  }
}
