package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.ObjectVersion;
import io.curvefs.objectstore.s3.http.S3HttpResponse;
import io.curvefs.runtime.io.ChecksummedBuffers;
import io.curvefs.runtime.io.UnitChecksums;
import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.SortedMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Reads the body of one GET into the caller's buffers and verifies that it is exactly the requested
 * range.
 *
 * @param imported the expected version of an imported object; null for our own immutable objects,
 *     which have a checksum instead
 * @param sendsIfMatch whether the request names the expected ETag; the response's is checked anyway
 * @param acceptsGzip whether to ask the store not to decompress a gzip-encoded object
 */
record S3GetBodyReader(
    long objectLength,
    long offset,
    int length,
    List<ByteBuffer> into,
    @Nullable ObjectVersion imported,
    boolean sendsIfMatch,
    boolean acceptsGzip,
    ObjectStoreMetrics metrics)
    implements GetBodyReader {
  private static final int SKIP_BUFFER_BYTES = 64 << 10;

  S3GetBodyReader {
    Objects.checkFromIndexSize(offset, length, objectLength);
    long room = into.stream().mapToLong(ByteBuffer::remaining).sum();
    if (length < 1 || room != length) {
      throw new IllegalArgumentException("buffers of " + room + " bytes for a range of " + length);
    }
  }

  S3GetBodyReader(
      long objectLength,
      long offset,
      int length,
      List<ByteBuffer> into,
      @Nullable ObjectVersion imported,
      boolean sendsIfMatch,
      ObjectStoreMetrics metrics) {
    this(objectLength, offset, length, into, imported, sendsIfMatch, false, metrics);
  }

  S3GetBodyReader acceptingGzip() {
    return new S3GetBodyReader(
        objectLength, offset, length, into, imported, sendsIfMatch, true, metrics);
  }

  S3GetBodyReader withoutIfMatch() {
    return new S3GetBodyReader(
        objectLength, offset, length, into, imported, false, acceptsGzip, metrics);
  }

  private boolean whole() {
    return length == objectLength;
  }

  private boolean verifiesChecksum() {
    return whole() && imported == null;
  }

  @Override
  public SortedMap<String, String> requestHeaders() {
    SortedMap<String, String> headers = new TreeMap<>();
    if (!whole()) {
      headers.put("range", "bytes=" + offset + "-" + lastByte());
    }
    if (imported != null && sendsIfMatch) {
      headers.put("if-match", '"' + imported.etag() + '"');
    }
    if (acceptsGzip) {
      headers.put("accept-encoding", "gzip");
    }
    return headers;
  }

  @Override
  public int read(S3HttpResponse response) throws IOException {
    if (imported != null) {
      requireStoredEncoding(response);
      requireVersion(imported, response.header("etag"));
    }
    boolean ignoresRange = ignoresRange(response);
    if (!ignoresRange) {
      requireExpected(response);
    }
    UnitChecksums crc = new UnitChecksums();
    metrics.downloads().begin();
    try {
      if (ignoresRange) {
        skipToOffset(response);
      }
      fill(response, crc);
      if (!ignoresRange && response.read(ByteBuffer.allocate(1)) >= 0) {
        throw new DamagedBodyException("more than the " + length + " bytes requested");
      }
    } catch (EOFException e) {
      throw new DamagedBodyException("its body ends early", e);
    } finally {
      metrics.downloads().end();
    }
    if (verifiesChecksum()) {
      requireSame(response.header(BodyChecksum.HEADER), crc);
      if (into instanceof ChecksummedBuffers filled) {
        filled.setChecksums(crc);
      }
    }
    return length;
  }

  /** Google Cloud Storage reveals that it has decompressed an object, whatever the lengths. */
  private static void requireStoredEncoding(S3HttpResponse response) throws DamagedBodyException {
    if ("gzip".equals(response.header("x-goog-stored-content-encoding"))
        && response.header("content-encoding") == null) {
      throw new DamagedBodyException("the store has decompressed it");
    }
  }

  /** Whether the store sends all of a gzip-encoded object instead of the requested range. */
  private boolean ignoresRange(S3HttpResponse response) {
    return imported != null
        && !whole()
        && response.header("content-range") == null
        && "gzip".equals(response.header("content-encoding"))
        && Long.toString(objectLength).equals(response.header("content-length"));
  }

  private void skipToOffset(S3HttpResponse response) throws IOException {
    ByteBuffer discarded = ByteBuffer.allocate(SKIP_BUFFER_BYTES);
    for (long left = offset; left > 0; ) {
      int count = response.read(discarded.clear().limit((int) Math.min(left, SKIP_BUFFER_BYTES)));
      if (count < 0) {
        throw new EOFException();
      }
      metrics.received(count);
      left -= count;
    }
  }

  /** Checks the response's ETag, because some stores and proxies ignore If-Match. */
  private static void requireVersion(ObjectVersion expected, @Nullable String etag)
      throws ObjectStoreException {
    if (etag == null) {
      throw new ObjectStoreException(
          Kind.REJECTED,
          "reading '%s' failed: the response has no ETag, so the object's version cannot be verified"
              .formatted(expected.key()));
    }
    if (!expected.hasEtag(etag)) {
      throw new ObjectStoreException(
          Kind.CHANGED,
          "reading '%s' failed: the object has changed (ETag %s instead of \"%s\")"
              .formatted(expected.key(), etag, expected.etag()));
    }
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

  private void fill(S3HttpResponse response, UnitChecksums crc) throws IOException {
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
      if (verifiesChecksum()) {
        crc.update(targets[at].flip());
      }
    }
  }

  private void requireSame(@Nullable String written, UnitChecksums read) throws IOException {
    String found = BodyChecksum.hex(read);
    if (written == null) {
      metrics.countUnverified();
    } else if (!written.equalsIgnoreCase(found)) {
      throw new DamagedBodyException("its CRC32C is " + found + " instead of " + written);
    }
  }

  private long lastByte() {
    return offset + length - 1;
  }
}
