package io.curvefs.space.device.remote;

import java.io.IOException;

/** Thrown when a connection breaks. Whether its commands were executed is unknown. */
public final class ConnectionLostException extends IOException {
  private static final long serialVersionUID = 1;

  public ConnectionLostException(String message) {
    super(message);
  }
}
