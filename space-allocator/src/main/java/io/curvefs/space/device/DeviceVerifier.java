package io.curvefs.space.device;

import java.io.IOException;

/**
 * Verifies that a device is the expected one. The device at an address can change from one
 * connection to the next, so this check runs before any other I/O whenever such a change is
 * possible.
 */
@FunctionalInterface
public interface DeviceVerifier {
  /** Accepts any device, for callers that verify it themselves. */
  DeviceVerifier ANY = device -> {};

  /**
   * Verifies a device. May be called concurrently.
   *
   * @throws UnusableDeviceException if it is a different device
   * @throws IOException if its identity could not be determined
   */
  void verify(ReadableDevice device) throws IOException;
}
