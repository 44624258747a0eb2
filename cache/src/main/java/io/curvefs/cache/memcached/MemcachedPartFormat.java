package io.curvefs.cache.memcached;

import io.curvefs.cache.SliceBlockId;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.UUID;
import java.util.stream.IntStream;

/**
 * The key and value format of a block part in memcached, all integers big-endian:
 *
 * <pre>
 * magic                   8 bytes "CurvePrt"
 * version                 int, 1 or 2
 * namespace               2 longs, the UUID of the file system, XOR the block's history and data version
 * slice, index, length    long, int, int: the block
 * part, bytes             int, int: the part number, and the content length after the header
 * integrity tag           over all of the above and the content; 1: {@link CrcIntegrityTag}, 2: {@link MacIntegrityTag}
 * content
 * </pre>
 *
 * The header identifies the part, so a value under the wrong key is detected like a flipped bit.
 * Immutable.
 */
final class MemcachedPartFormat {
  private static final long MAGIC = 0x4375727665507274L; // CurvePrt
  private static final int IDENTITY_BYTES = 8 + 4 + 16 + 8 + 4 + 4 + 4 + 4;

  private final int version;
  private final UUID namespace;
  private final PartIntegrityTag integrityTag;
  private final String keyPrefix;

  private MemcachedPartFormat(
      int version, UUID namespace, PartIntegrityTag integrityTag, String ofKey) {
    this.version = version;
    this.namespace = namespace;
    this.integrityTag = integrityTag;
    this.keyPrefix =
        "cfs%d:%016x%016x:%s"
            .formatted(
                version,
                namespace.getMostSignificantBits(),
                namespace.getLeastSignificantBits(),
                ofKey);
  }

  /** Returns format version 1, which detects corruption but not forgery. */
  static MemcachedPartFormat unsigned(UUID namespace) {
    return new MemcachedPartFormat(1, namespace, new CrcIntegrityTag(), "");
  }

  /**
   * Returns format version 2, whose values only holders of the secret key can create. Its memcached
   * keys include the secret's fingerprint, so that mounts with another secret, or none, do not
   * delete these values as damaged.
   */
  static MemcachedPartFormat signed(UUID namespace, MacIntegrityTag integrityTag) {
    return new MemcachedPartFormat(2, namespace, integrityTag, integrityTag.fingerprint() + ":");
  }

  /**
   * Returns the memcached key of a part: {@code cfs1:<file system, 32 hex digits>:<block>:<part>},
   * or {@code cfs2:<file system>:<fingerprint>:<block>:<part>}. At most 250 ASCII bytes without
   * spaces, as memcached requires.
   */
  String key(SliceBlockId id, int part) {
    return keyPrefix + id + ":" + part;
  }

  /** The names of all parts of a block. */
  List<String> keys(SliceBlockId id) {
    return IntStream.range(0, MemcachedPartLayout.count(id))
        .mapToObj(part -> key(id, part))
        .toList();
  }

  /** The name of the block's {@linkplain DownloadLeases download lease}. */
  String leaseKey(SliceBlockId id) {
    return keyPrefix + id + ":lease";
  }

  boolean hasSameKeys(MemcachedPartFormat other) {
    return keyPrefix.equals(other.keyPrefix);
  }

  /** Returns the size of the header that precedes the content. */
  int headerBytes() {
    return IDENTITY_BYTES + integrityTag.bytes();
  }

  /** Returns the size of the whole value. */
  int valueBytes(SliceBlockId id, int part) {
    return headerBytes() + MemcachedPartLayout.length(id, part);
  }

  /** Appends a header for this content to {@code value}. */
  void putHeader(ByteBuffer value, SliceBlockId id, int part, List<ByteBuffer> content) {
    ByteBuffer identity = identity(id, part);
    value.put(identity.duplicate()).put(integrityTag.compute(identity, content));
  }

  /**
   * Returns whether header and content are valid for the part.
   *
   * @param header a buffer of {@link #headerBytes} bytes
   * @param content buffers whose remaining bytes add up to the part's length
   */
  boolean verify(SliceBlockId id, int part, ByteBuffer header, List<ByteBuffer> content) {
    ByteBuffer identity = identity(id, part);
    byte[] found = new byte[integrityTag.bytes()];
    header.get(IDENTITY_BYTES, found);
    return identity.equals(header.slice(0, IDENTITY_BYTES))
        && integrityTag.verify(found, identity, content);
  }

  private ByteBuffer identity(SliceBlockId id, int part) {
    ByteBuffer identity = ByteBuffer.allocate(IDENTITY_BYTES).putLong(MAGIC).putInt(version);
    identity.putLong(namespace.getMostSignificantBits() ^ id.history());
    identity.putLong(namespace.getLeastSignificantBits() ^ id.dataVersion());
    identity.putLong(id.slice()).putInt(id.index()).putInt(id.length());
    return identity.putInt(part).putInt(MemcachedPartLayout.length(id, part)).flip();
  }
}
