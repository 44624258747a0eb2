package io.curvefs.objectstore.testing;

import java.time.Instant;
import java.util.Arrays;
import java.util.Map;

/**
 * One version of an object in a {@link MemoryBucket}.
 *
 * @param etag without quotes
 * @param versionId {@code "null"} if the bucket was unversioned
 * @param metadata the {@code x-amz-meta-} headers, by their full lower-case names
 */
public record MemoryObject(
    String key,
    long size,
    String etag,
    String versionId,
    Instant modified,
    String storageClass,
    Map<String, String> metadata,
    ContentReader content) {

  static final String STANDARD = "STANDARD";

  /** The storage class of delete markers. */
  static final String DELETED = "DELETED";

  /** Returns a range of an object. */
  public interface ContentReader {
    byte[] read(long offset, int length);
  }

  static ContentReader contentOf(byte[] bytes) {
    return (offset, length) -> Arrays.copyOfRange(bytes, (int) offset, (int) offset + length);
  }

  /** Returns a byte of an object that was made by {@link MemoryBucket#putGenerated}. */
  public static byte generatedByte(long seed, long offset) {
    long mixed = (offset + seed * 0x632BE59BD9B4E019L) * 0x9E3779B97F4A7C15L;
    return (byte) (((mixed ^ (mixed >>> 29)) * 0xBF58476D1CE4E5B9L) >>> 56);
  }

  public byte[] read(long offset, int length) {
    return content.read(offset, length);
  }

  public byte[] bytes() {
    return read(0, Math.toIntExact(size));
  }

  boolean isDeleteMarker() {
    return storageClass.equals(DELETED);
  }

  boolean isArchived() {
    return storageClass.equals("GLACIER") || storageClass.equals("DEEP_ARCHIVE");
  }
}
