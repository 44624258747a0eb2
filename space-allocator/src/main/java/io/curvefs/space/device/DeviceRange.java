package io.curvefs.space.device;

import java.io.IOException;
import java.nio.ByteBuffer;

/**
 * A contiguous, block-aligned byte range of a device.
 *
 * @param offset the offset of the first byte
 * @param length the length in bytes, at least one block
 */
public record DeviceRange(long offset, long length) {

  /** Checks that offset and length are block-aligned. */
  public DeviceRange {
    if (offset < 0 || length <= 0 || (offset | length) % BlockDevice.BLOCK_BYTES != 0) {
      throw new IllegalArgumentException(
          "not whole blocks of " + BlockDevice.BLOCK_BYTES + " bytes: " + offset + "+" + length);
    }
    Math.addExact(offset, length); // the end must be addressable too
  }

  /** Returns the range that a buffer covers at a device offset. */
  public static DeviceRange of(ByteBuffer buffer, long offset) {
    if (!buffer.isDirect()) {
      throw new IllegalArgumentException("a device needs direct buffers");
    }
    return new DeviceRange(offset, buffer.remaining());
  }

  /** Returns the offset of the first byte after the range. */
  public long end() {
    return offset + length;
  }

  /**
   * Checks that this range is within the device and returns it.
   *
   * @throws IOException if it extends past the end of the device
   */
  public DeviceRange within(ReadableDevice device) throws IOException {
    if (end() > device.size()) {
      throw new IOException(
          ("%s has %s bytes, so %s+%s is out of range. If it was enlarged, this host does"
                  + " not see that yet: rescan the device here.")
              .formatted(device.name(), device.size(), offset, length));
    }
    return this;
  }
}
