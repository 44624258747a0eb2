package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.ObjectVersion;
import io.curvefs.objectstore.s3.http.S3HttpResponse;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.HexFormat;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/**
 * Reads a range of a replica's object and verifies every byte of it.
 *
 * <p>The stored checksum covers only the whole object. The first read of a part therefore fetches
 * the whole object, verifies it and computes a checksum for each unit. Later reads fetch only the
 * units that they touch, and compare them with those checksums.
 */
final class ReplicaBodyReader implements GetBodyReader {
  private static final int UNIT_BYTES = 64 << 10;

  /** The range that the caller wants, with its buffers. */
  private final S3GetBodyReader wanted;

  private final String key;
  private final int objectLength;
  private int @Nullable [] unitChecksums;

  /** The first byte requested from the replica. */
  private final int start;

  private final int end;

  /**
   * @param unitChecksums from an earlier read of the object, if any
   */
  ReplicaBodyReader(
      String key,
      int objectLength,
      int offset,
      int length,
      List<ByteBuffer> into,
      int @Nullable [] unitChecksums,
      ObjectStoreMetrics metrics) {
    this.wanted = new S3GetBodyReader(objectLength, offset, length, into, null, false, metrics);
    this.key = key;
    this.objectLength = objectLength;
    this.unitChecksums = unitChecksums;
    this.start = unitChecksums == null ? 0 : offset / UNIT_BYTES * UNIT_BYTES;
    this.end =
        unitChecksums == null
            ? objectLength
            : Math.min(objectLength, unitsFor(offset + length) * UNIT_BYTES);
  }

  private static int unitsFor(int bytes) {
    return (bytes + UNIT_BYTES - 1) / UNIT_BYTES;
  }

  /** Returns the verified checksums of the units; null unless a part of the object was read. */
  int @Nullable [] unitChecksums() {
    return unitChecksums;
  }

  @Override
  public SortedMap<String, String> requestHeaders() {
    SortedMap<String, String> headers = new TreeMap<>();
    if (length() < objectLength) {
      headers.put("range", "bytes=" + start + "-" + (end - 1));
    }
    return headers;
  }

  @Override
  public int length() {
    return end - start;
  }

  @Override
  public @Nullable ObjectVersion imported() {
    return null;
  }

  @Override
  public int read(S3HttpResponse response) throws IOException {
    if (wanted.length() == objectLength) {
      requireChecksum(response);
      return wanted.read(response);
    }
    int[] known = unitChecksums;
    String written = known == null ? requireChecksum(response) : "";
    int[] found = new int[unitsFor(objectLength)];
    CRC32C whole = new CRC32C();
    ByteBuffer unit = ByteBuffer.allocate(UNIT_BYTES);
    for (int at = start; at < end; at += UNIT_BYTES) {
      fill(response, unit.clear().limit(Math.min(UNIT_BYTES, end - at)));
      int index = at / UNIT_BYTES;
      CRC32C crc = new CRC32C();
      crc.update(unit.array(), 0, unit.limit());
      found[index] = (int) crc.getValue();
      if (known == null) {
        whole.update(unit.array(), 0, unit.limit());
      } else if (found[index] != known[index]) {
        throw new DamagedBodyException("its bytes at " + at + " differ from an earlier read");
      }
      copyWanted(unit, at);
    }
    if (response.read(unit.clear()) >= 0) {
      throw new DamagedBodyException("more than the " + length() + " bytes requested");
    }
    if (known == null) {
      String crc = HexFormat.of().toHexDigits((int) whole.getValue());
      if (!written.equalsIgnoreCase(crc)) {
        throw new DamagedBodyException("its CRC32C is " + crc + " instead of " + written);
      }
      unitChecksums = found;
    }
    return length();
  }

  private String requireChecksum(S3HttpResponse response) throws ObjectStoreException {
    String written = response.header(BodyChecksum.HEADER);
    if (written == null) {
      throw new ObjectStoreException(
          Kind.CORRUPT,
          "'%s' has no %s: copy the objects again with their metadata (rclone: --metadata)"
              .formatted(key, BodyChecksum.HEADER));
    }
    return written;
  }

  private void fill(S3HttpResponse response, ByteBuffer unit) throws IOException {
    while (unit.hasRemaining()) {
      int count = response.read(unit);
      if (count < 0) {
        throw new DamagedBodyException("its body ends early");
      }
      wanted.metrics().received(count);
    }
  }

  /** Copies the part of a unit that the caller wants. */
  private void copyWanted(ByteBuffer unit, int unitStart) {
    int targetStart = (int) wanted.offset();
    for (ByteBuffer target : wanted.into()) {
      int from = Math.max(targetStart, unitStart);
      int to = Math.min(targetStart + target.remaining(), unitStart + unit.limit());
      if (from < to) {
        target.put(target.position() + from - targetStart, unit, from - unitStart, to - from);
      }
      targetStart += target.remaining();
    }
  }
}
