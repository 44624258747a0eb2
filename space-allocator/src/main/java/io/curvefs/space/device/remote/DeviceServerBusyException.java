package io.curvefs.space.device.remote;

import java.io.IOException;

/** Thrown when the server did not execute a command and the command should be retried. */
public final class DeviceServerBusyException extends IOException {
  private static final long serialVersionUID = 1;

  public DeviceServerBusyException(String message) {
    super(message);
  }
}
