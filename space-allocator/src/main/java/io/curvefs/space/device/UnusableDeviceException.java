package io.curvefs.space.device;

import java.io.IOException;

/** Thrown when a device responds but cannot be used as the requested volume. Not retryable. */
public class UnusableDeviceException extends IOException {
  private static final long serialVersionUID = 1;

  /** Creates an exception whose message names the device, the problem and the fix. */
  public UnusableDeviceException(String message) {
    super(message);
  }

  /** Creates a copy of an earlier failure, for rethrowing. */
  public UnusableDeviceException(UnusableDeviceException before) {
    super(before.getMessage(), before);
  }
}
