package io.curvefs.metaserver.integrity;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.WireFormat;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import java.io.IOException;
import java.util.zip.CRC32C;

/**
 * A 64-bit digest of a replica's rows. It is equal on all replicas that have applied the same log,
 * whichever releases applied it:
 *
 * <ul>
 *   <li>The order of different fields in a value does not count, because an earlier release writes
 *       the fields that it does not know last.
 *   <li>The stored replies to requests do not count, because replicas may have stored them without
 *       a newer field.
 * </ul>
 *
 * <p>Servers of different releases compare their digests, so the algorithm must never change. Not
 * thread-safe.
 */
final class RowDigest {
  private static final byte REPLIES = RowKeys.slots()[0];

  /** Deeper than any of our messages. File data may also look like nested messages. */
  private static final int DEPTH_MAX = 8;

  private final CRC32C checksum = new CRC32C();
  private long digest;
  private long rows;

  /** Adds the next row in key order. */
  void add(Row row) {
    if (row.key()[0] != REPLIES) {
      digest = mix(digest + ofBytes(row.key(), 0, row.key().length));
      digest = mix(digest + ofValue(row.value(), 0, row.value().length, 0));
      rows++;
    }
  }

  long value() {
    return digest;
  }

  long rows() {
    return rows;
  }

  /** Hashes bytes as a protobuf message if they have that form, and otherwise as they are. */
  private long ofValue(byte[] bytes, int offset, int length, int depth) {
    CodedInputStream in = CodedInputStream.newInstance(bytes, offset, length);
    long sum = 0;
    int previous = 0;
    long position = 0; // among the values of a repeated field, whose order does count
    try {
      while (!in.isAtEnd()) {
        int tag = in.readRawVarint32();
        position = tag == previous ? position + 1 : 0;
        previous = tag;
        long field;
        switch (depth < DEPTH_MAX && tag >>> 3 != 0 ? WireFormat.getTagWireType(tag) : -1) {
          case WireFormat.WIRETYPE_VARINT -> field = in.readRawVarint64();
          case WireFormat.WIRETYPE_FIXED32 -> field = in.readRawLittleEndian32();
          case WireFormat.WIRETYPE_FIXED64 -> field = in.readRawLittleEndian64();
          case WireFormat.WIRETYPE_LENGTH_DELIMITED -> {
            int size = in.readRawVarint32();
            int start = offset + in.getTotalBytesRead();
            in.skipRawBytes(size);
            field = ofValue(bytes, start, size, depth + 1);
          }
          default -> {
            return ofBytes(bytes, offset, length);
          }
        }
        sum += mix(mix((position << 32) + tag) + field);
      }
    } catch (IOException notAMessage) {
      return ofBytes(bytes, offset, length);
    }
    return mix(sum + length);
  }

  private long ofBytes(byte[] bytes, int offset, int length) {
    checksum.reset();
    checksum.update(bytes, offset, length);
    return mix(((long) length << 32) + checksum.getValue());
  }

  /**
   * The finalizer of SplitMix64, in which every bit of the input affects every bit of the output.
   */
  private static long mix(long value) {
    long mixed = value + 0x9E3779B97F4A7C15L;
    mixed = (mixed ^ (mixed >>> 30)) * 0xBF58476D1CE4E5B9L;
    mixed = (mixed ^ (mixed >>> 27)) * 0x94D049BB133111EBL;
    return mixed ^ (mixed >>> 31);
  }
}
