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
 * version                 int, 1 or 3
 * namespace               2 longs, the UUID of the file system, XOR the block's history and data version
 * slice, index, length    long, int, int: the block
 * part, bytes             int, int: the part number, and the content length after the header
 * tag                     over all of the above and the content
 * content                 in its stored form; 1: {@link CrcPartCodec}, 3: {@link EncryptingPartCodec}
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
  private final PartCodec codec;
  private final String keyPrefix;

  private MemcachedPartFormat(int version, UUID namespace, PartCodec codec, String ofKey) {
    this.version = version;
    this.namespace = namespace;
    this.codec = codec;
    this.keyPrefix =
        "cfs%d:%016x%016x:%s"
            .formatted(
                version,
                namespace.getMostSignificantBits(),
                namespace.getLeastSignificantBits(),
                ofKey);
  }

  /** Returns format version 1, which detects corruption, but neither hides nor authenticates. */
  static MemcachedPartFormat plain(UUID namespace) {
    return new MemcachedPartFormat(1, namespace, new CrcPartCodec(), "");
  }

  /**
   * Returns format version 3, whose values only holders of the cache key can read or create. Its
   * memcached keys include that key's fingerprint, so that mounts with another one, or none, do not
   * delete these values as damaged.
   */
  static MemcachedPartFormat encrypted(UUID namespace, EncryptingPartCodec codec) {
    return new MemcachedPartFormat(3, namespace, codec, codec.fingerprint() + ":");
  }

  /**
   * Returns the memcached key of a part: {@code cfs1:<file system, 32 hex digits>:<block>:<part>},
   * or {@code cfs3:<file system>:<fingerprint>:<block>:<part>}. At most 250 ASCII bytes without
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

  /** Returns a hash that is the same on all hosts that have the same keys. */
  int keysHash() {
    return keyPrefix.hashCode();
  }

  /** Returns the size of the header that precedes the content. */
  int headerBytes() {
    return IDENTITY_BYTES + codec.tagBytes();
  }

  /** Returns the size of the whole value. */
  int valueBytes(SliceBlockId id, int part) {
    return headerBytes() + MemcachedPartLayout.length(id, part);
  }

  /** Appends the whole value for this content to {@code value}. The content does not change. */
  void encode(ByteBuffer value, SliceBlockId id, int part, List<ByteBuffer> content) {
    ByteBuffer identity = identity(id, part);
    codec.encode(identity, content, value.put(identity.duplicate()));
  }

  /**
   * Replaces the rest of a value with the part's content, in place.
   *
   * @param header a buffer of {@link #headerBytes} bytes
   * @param stored buffers whose remaining bytes add up to the part's length
   * @return whether the value is valid for the part; if not, nobody may read the buffers
   */
  boolean decode(SliceBlockId id, int part, ByteBuffer header, List<ByteBuffer> stored) {
    ByteBuffer identity = identity(id, part);
    byte[] tag = new byte[codec.tagBytes()];
    header.get(IDENTITY_BYTES, tag);
    return identity.equals(header.slice(0, IDENTITY_BYTES)) && codec.decode(identity, tag, stored);
  }

  private ByteBuffer identity(SliceBlockId id, int part) {
    ByteBuffer identity = ByteBuffer.allocate(IDENTITY_BYTES).putLong(MAGIC).putInt(version);
    identity.putLong(namespace.getMostSignificantBits() ^ id.history());
    identity.putLong(namespace.getLeastSignificantBits() ^ id.dataVersion());
    identity.putLong(id.slice()).putInt(id.index()).putInt(id.length());
    return identity.putInt(part).putInt(MemcachedPartLayout.length(id, part)).flip();
  }
}
