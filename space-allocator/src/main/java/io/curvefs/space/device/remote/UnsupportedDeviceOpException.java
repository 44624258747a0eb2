package io.curvefs.space.device.remote;

import java.io.IOException;

/** Thrown when the server reports that it does not support this kind of command on this device. */
public final class UnsupportedDeviceOpException extends IOException {
  private static final long serialVersionUID = 1;

  public UnsupportedDeviceOpException(String message) {
    super(message);
  }
}
