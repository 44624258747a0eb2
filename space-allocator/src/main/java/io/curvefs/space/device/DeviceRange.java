package io.curvefs.space.device;

import java.io.IOException;
import java.nio.ByteBuffer;

/**
 * Whole blocks in a row.
 *
 * @param offset of the first byte
 * @param length in bytes, at least one block
 */
public record DeviceRange(long offset, long length) {

  /** Checks that both are blocks. */
  public DeviceRange {
    if (offset < 0 || length <= 0 || (offset | length) % BlockDevice.BLOCK_BYTES != 0) {
      throw new IllegalArgumentException(
          "not whole blocks of " + BlockDevice.BLOCK_BYTES + " bytes: " + offset + "+" + length);
    }
    Math.addExact(offset, length); // the end must be addressable too
  }

  /** What a buffer covers of a device. */
  public static DeviceRange of(ByteBuffer buffer, long offset) {
    if (!buffer.isDirect()) {
      throw new IllegalArgumentException("a device needs direct buffers");
    }
    return new DeviceRange(offset, buffer.remaining());
  }

  /** The first byte behind the range. */
  public long end() {
    return offset + length;
  }

  /**
   * The same range.
   *
   * @throws IOException when the device ends before it
   */
  public DeviceRange within(ReadableDevice device) throws IOException {
    if (end() > device.size()) {
      throw new IOException(
          device.name()
              + " has "
              + device.size()
              + " bytes, so "
              + offset
              + "+"
              + length
              + " is out of range. If it was enlarged, this host does not see that yet: rescan"
              + " the device here.");
    }
    return this;
  }
}
