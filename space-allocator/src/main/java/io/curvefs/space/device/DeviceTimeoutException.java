package io.curvefs.space.device;

import java.io.IOException;

/**
 * Thrown when a device operation times out. The device may still access the operation's buffer
 * later.
 */
public final class DeviceTimeoutException extends IOException {
  private static final long serialVersionUID = 1;

  /** Creates an exception whose message names the device, the operation and the fix. */
  public DeviceTimeoutException(String message) {
    super(message);
  }
}
