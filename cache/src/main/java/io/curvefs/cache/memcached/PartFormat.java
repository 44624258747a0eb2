package io.curvefs.cache.memcached;

import io.curvefs.cache.BlockId;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.UUID;
import java.util.stream.IntStream;

/**
 * The name and the bytes of a part on a server, all integers big-endian:
 *
 * <pre>
 *   magic                   8 bytes "CurvePrt"
 *   version                 int, 1 or 2
 *   namespace               2 longs, the UUID of the file system
 *   slice, index, length    long, int, int: the block
 *   part, bytes             int, int: which part, and the bytes of content that follow the header
 *   seal                    of all of the above and the content; 1: {@link CrcSeal}, 2: {@link KeyedSeal}
 *   content
 * </pre>
 *
 * The header proves whose bytes these are, so that what stands under a wrong key is as bad as a
 * flipped bit. Immutable.
 */
final class PartFormat {
  private static final long MAGIC = 0x4375727665507274L; // CurvePrt
  private static final int IDENTITY_BYTES = 8 + 4 + 16 + 8 + 4 + 4 + 4 + 4;

  private final int version;
  private final UUID namespace;
  private final PartSeal seal;
  private final String keyPrefix;

  private PartFormat(int version, UUID namespace, PartSeal seal, String ofKey) {
    this.version = version;
    this.namespace = namespace;
    this.seal = seal;
    this.keyPrefix =
        "cfs%d:%016x%016x:%s"
            .formatted(
                version,
                namespace.getMostSignificantBits(),
                namespace.getLeastSignificantBits(),
                ofKey);
  }

  /** Version 1, which shows damage; anybody can make such values. */
  static PartFormat unsigned(UUID namespace) {
    return new PartFormat(1, namespace, new CrcSeal(), "");
  }

  /**
   * Version 2, which only holders of the key can make. Its names tell the key, so that mounts with
   * another one, or none, do not delete these values as damaged.
   */
  static PartFormat signed(UUID namespace, KeyedSeal seal) {
    return new PartFormat(2, namespace, seal, seal.fingerprint() + ":");
  }

  /**
   * The name of one part: {@code cfs1:<file system, 32 hex digits>:<block>:<part>}, or {@code
   * cfs2:<file system>:<fingerprint>:<block>:<part>}; at most 250 bytes of ASCII without blanks, as
   * memcached wants.
   */
  String key(BlockId id, int part) {
    return keyPrefix + id + ":" + part;
  }

  /** The names of all parts of a block. */
  List<String> keys(BlockId id) {
    return IntStream.range(0, PartLayout.count(id)).mapToObj(part -> key(id, part)).toList();
  }

  /** The name of the block's {@linkplain DownloadLeases download lease}. */
  String leaseKey(BlockId id) {
    return keyPrefix + id + ":lease";
  }

  /** Whether both give parts the same names. */
  boolean namesAs(PartFormat other) {
    return keyPrefix.equals(other.keyPrefix);
  }

  /** Bytes before the content. */
  int headerBytes() {
    return IDENTITY_BYTES + seal.bytes();
  }

  /** Bytes of the whole value. */
  int valueBytes(BlockId id, int part) {
    return headerBytes() + PartLayout.length(id, part);
  }

  /** Appends a header for this content to {@code value}. */
  void putHeader(ByteBuffer value, BlockId id, int part, List<ByteBuffer> content) {
    ByteBuffer identity = identity(id, part);
    value.put(identity.duplicate()).put(seal.of(identity, content));
  }

  /**
   * Whether header and content are those of the part.
   *
   * @param header of {@link #headerBytes}
   * @param content as long as the part, from position to limit of each buffer
   */
  boolean isPart(BlockId id, int part, ByteBuffer header, List<ByteBuffer> content) {
    ByteBuffer identity = identity(id, part);
    byte[] found = new byte[seal.bytes()];
    header.get(IDENTITY_BYTES, found);
    return identity.equals(header.slice(0, IDENTITY_BYTES)) && seal.fits(found, identity, content);
  }

  private ByteBuffer identity(BlockId id, int part) {
    ByteBuffer identity = ByteBuffer.allocate(IDENTITY_BYTES).putLong(MAGIC).putInt(version);
    identity.putLong(namespace.getMostSignificantBits());
    identity.putLong(namespace.getLeastSignificantBits());
    identity.putLong(id.slice()).putInt(id.index()).putInt(id.length());
    return identity.putInt(part).putInt(PartLayout.length(id, part)).flip();
  }
}
