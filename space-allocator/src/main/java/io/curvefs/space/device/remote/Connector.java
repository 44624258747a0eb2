package io.curvefs.space.device.remote;

import io.curvefs.space.device.DeviceRefusedException;
import java.io.IOException;

/** Opens connections to one device of one server. Thread-safe. */
public interface Connector {

  /** Returns the device's name for messages. */
  String name();

  /**
   * Opens a connection.
   *
   * @param deadlineNanos the deadline, on {@link System#nanoTime}
   * @throws DeviceRefusedException if a retry would not help
   */
  Wire connect(long deadlineNanos) throws IOException;

  /** Returns one sentence of troubleshooting advice for an unresponsive server. */
  String remedy();
}
