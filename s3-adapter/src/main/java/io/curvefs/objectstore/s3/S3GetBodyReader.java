package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.ObjectStoreMetrics;
import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/**
 * Reads the body of one GET into the caller's buffers and verifies that it is exactly the requested
 * range. May run several times for one call, each time from the first byte.
 */
record S3GetBodyReader(
    int objectLength, int offset, int length, List<ByteBuffer> into, ObjectStoreMetrics metrics) {

  boolean whole() {
    return length == objectLength;
  }

  /** The value of the Range header. */
  String range() {
    return "bytes=" + offset + "-" + lastByte();
  }

  /**
   * Reads and verifies the body of a response.
   *
   * @return the number of bytes read
   * @throws DamagedBodyException if the body does not match the request
   */
  int read(S3HttpResponse response) throws IOException {
    requireExpected(response);
    CRC32C crc = new CRC32C();
    try {
      fill(response, crc);
      if (response.read(ByteBuffer.allocate(1)) >= 0) {
        throw new DamagedBodyException("more than the " + length + " bytes requested");
      }
    } catch (EOFException e) {
      throw new DamagedBodyException("its body ends early", e);
    }
    if (whole()) {
      requireSame(response.header(BodyChecksum.HEADER), crc);
    }
    return length;
  }

  private void requireExpected(S3HttpResponse response) throws IOException {
    String announced = response.header("content-length");
    if (announced != null && !announced.equals(Integer.toString(length))) {
      throw new DamagedBodyException("its body has " + announced + " bytes instead of " + length);
    }
    String contentRange = response.header("content-range");
    String expected = "bytes " + offset + "-" + lastByte() + "/" + objectLength;
    if (!whole() && !expected.equals(contentRange)) {
      throw new DamagedBodyException("requested " + expected + ", got " + contentRange);
    }
  }

  private void fill(S3HttpResponse response, CRC32C crc) throws IOException {
    ByteBuffer[] targets = new ByteBuffer[into.size()];
    Arrays.setAll(targets, i -> into.get(i).slice());
    for (int at = 0; at < targets.length; at++) {
      while (targets[at].hasRemaining()) {
        long count = response.read(targets, at);
        if (count < 0) {
          throw new DamagedBodyException("its body ends early");
        }
        metrics.received(count);
      }
      if (whole()) {
        crc.update(targets[at].flip());
      }
    }
  }

  private static void requireSame(@Nullable String written, CRC32C read) throws IOException {
    String found = BodyChecksum.hex(read);
    if (written != null && !written.equalsIgnoreCase(found)) {
      throw new DamagedBodyException("its CRC32C is " + found + " instead of " + written);
    }
  }

  private int lastByte() {
    return offset + length - 1;
  }
}
