package io.curvefs.space.device;

import java.io.IOException;

/**
 * Verifies that a device is the expected one. The device at an address can change from one
 * connection to the next, so this check runs before any other I/O whenever such a change is
 * possible.
 */
@FunctionalInterface
public interface Recognition {
  /** Accepts any device, for callers that verify it themselves. */
  Recognition ANY = device -> {};

  /**
   * Verifies a device. May be called concurrently.
   *
   * @throws DeviceRefusedException if it is a different device
   * @throws IOException if its identity could not be determined
   */
  void require(ReadableDevice device) throws IOException;
}
