package io.curvefs.client.meta.table;

import java.util.Arrays;

/** Decodes the fields that a {@link RecordWriter} wrote, in the same order. Not thread-safe. */
public final class RecordReader {
  private static final byte[] EMPTY = {};

  private final byte[] data;
  private int position;

  public RecordReader(byte[] data) {
    this.data = data;
  }

  public long unsigned() {
    long value = 0;
    for (int shift = 0; ; shift += 7) {
      byte next = data[position++];
      value |= (next & 0x7fL) << shift;
      if (next >= 0) {
        return value;
      }
    }
  }

  public long signed() {
    long value = unsigned();
    return (value >>> 1) ^ -(value & 1);
  }

  public byte[] bytes() {
    int length = (int) unsigned();
    position += length;
    return length == 0 ? EMPTY : Arrays.copyOfRange(data, position - length, position);
  }

  public boolean hasMore() {
    return position < data.length;
  }
}
