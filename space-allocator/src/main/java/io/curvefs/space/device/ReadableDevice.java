package io.curvefs.space.device;

import java.io.IOException;
import java.nio.ByteBuffer;

/** The read-only operations of a device. */
public interface ReadableDevice {

  /** Returns the device's name for messages: its URI without the password. */
  String name();

  /**
   * Returns the device's size in bytes as of open or the last refresh, rounded down to whole
   * blocks.
   */
  long size();

  /** Fills the buffer from the device. After a failure its content is undefined. */
  void read(ByteBuffer into, long offset) throws IOException;
}
