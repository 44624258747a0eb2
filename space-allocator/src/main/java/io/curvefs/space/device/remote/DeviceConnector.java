package io.curvefs.space.device.remote;

import io.curvefs.space.device.UnusableDeviceException;
import java.io.IOException;

/** Opens connections to one device of one server. Thread-safe. */
public interface DeviceConnector {

  /** Returns the device's name for messages. */
  String name();

  /**
   * Opens a connection.
   *
   * @param deadlineNanos the deadline, on {@link System#nanoTime}
   * @throws UnusableDeviceException if a retry would not help
   */
  DeviceTransport connect(long deadlineNanos) throws IOException;

  /** Returns one sentence of troubleshooting advice for an unresponsive server. */
  String troubleshootingHint();
}
