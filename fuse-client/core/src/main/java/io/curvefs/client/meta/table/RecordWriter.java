package io.curvefs.client.meta.table;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import java.util.Arrays;

/** Encodes the fields of a record as varints, for {@link RecordReader}. Not thread-safe. */
public final class RecordWriter {
  private static final int VARINT_BYTES_MAX = 10;

  private byte[] data = new byte[128];
  private int size;

  /** Writes any value; those from 0 to 127 take one byte. */
  @CanIgnoreReturnValue
  public RecordWriter unsigned(long value) {
    reserve(VARINT_BYTES_MAX);
    size = write(data, size, value);
    return this;
  }

  /** Writes any value; those from -64 to 63 take one byte. */
  @CanIgnoreReturnValue
  public RecordWriter signed(long value) {
    return unsigned((value << 1) ^ (value >> 63));
  }

  @CanIgnoreReturnValue
  public RecordWriter bytes(byte[] value) {
    unsigned(value.length);
    reserve(value.length);
    System.arraycopy(value, 0, data, size, value.length);
    size += value.length;
    return this;
  }

  public byte[] toBytes() {
    return Arrays.copyOf(data, size);
  }

  private void reserve(int bytes) {
    if (size + bytes > data.length) {
      data = Arrays.copyOf(data, 2 * data.length + bytes);
    }
  }

  /** Writes a varint and returns the position after it. */
  static int write(byte[] into, int position, long value) {
    int at = position;
    long rest = value;
    for (; (rest & ~0x7fL) != 0; rest >>>= 7) {
      into[at++] = (byte) (rest | 0x80);
    }
    into[at++] = (byte) rest;
    return at;
  }

  /** Returns the size of the varint for a length. */
  static int sizeOf(int length) {
    return length < 0x80 ? 1 : (38 - Integer.numberOfLeadingZeros(length)) / 7;
  }
}
