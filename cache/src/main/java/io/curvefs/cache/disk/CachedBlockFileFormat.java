package io.curvefs.cache.disk;

import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.runtime.io.ChecksummedBuffers;
import io.curvefs.runtime.io.Checksums;
import io.curvefs.runtime.io.UnitChecksums;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.UUID;

/**
 * The on-disk format of a cached block, version 1, all integers big-endian:
 *
 * <pre>
 * content                 id.length() bytes, first so that it is page-aligned
 * checksums               one CRC32C (int) per 16 KiB of content, rounded up
 * magic                   8 bytes "CurveBlk"
 * version                 int, 1
 * namespace               2 longs, the UUID of the file system, XOR the block's history and data version
 * slice, index, length    long, int, int
 * checksum                CRC32C (int) of everything from the checksums to here
 * </pre>
 *
 * Everything after the content is called the tail. It identifies the block, so a misnamed file is
 * detected like a flipped bit, and it allows a range to be verified without reading the whole
 * block.
 *
 * <p>The file of a short block ({@link #isShort}) contains only the content, so that the kernel can
 * read it directly. The parts of the tail that cannot be derived from the name (the content
 * checksums and the final checksum) are stored in the extended attribute {@link #ATTRIBUTE}. If
 * that is too long to stay in the inode, {@link #SUMMARY_ATTRIBUTE} may repeat the final checksum.
 * Without xattr support, the tail follows the content as usual. This class is stateless and does no
 * I/O.
 */
final class CachedBlockFileFormat {
  /** Content bytes covered by one checksum. Divides the page size. */
  static final int CHECKSUM_UNIT_BYTES = UnitChecksums.UNIT_BYTES;

  /**
   * Name of the attribute in the user namespace, see xattr(7). A short name leaves more inode space
   * for the value.
   */
  static final String ATTRIBUTE = "crc";

  /** Name of the optional attribute that holds only the final checksum of the tail. */
  static final String SUMMARY_ATTRIBUTE = "sum";

  /** The longest content whose {@link #ATTRIBUTE} fits into a 256-byte ext4 inode. */
  private static final int UNSUMMARIZED_BYTES_MAX = 256 << 10;

  private static final long MAGIC = 0x4375727665426c6bL; // CurveBlk
  private static final int VERSION = 1;
  private static final int FOOTER_BYTES = 8 + 4 + 16 + 8 + 4 + 4 + 4;

  private CachedBlockFileFormat() {}

  static int tailBytes(SliceBlockId id) {
    int pieces = (id.length() + CHECKSUM_UNIT_BYTES - 1) / CHECKSUM_UNIT_BYTES;
    return pieces * Integer.BYTES + FOOTER_BYTES;
  }

  /** Returns the size of a block's file including the tail. */
  static int fileBytes(SliceBlockId id) {
    return id.length() + tailBytes(id);
  }

  /**
   * Returns whether the block is stored without a trailing tail, provided the file system supports
   * xattrs.
   */
  static boolean isShort(SliceBlockId id) {
    return id.length() < FileContentVersionId.BYTES_MIN;
  }

  /** Returns whether a complete file of this block can have the given length. */
  static boolean isValidFileLength(SliceBlockId id, long fileBytes) {
    return fileBytes == fileBytes(id) || (isShort(id) && fileBytes == id.length());
  }

  /** Returns whether a short block gets a {@link #SUMMARY_ATTRIBUTE}. */
  static boolean hasSummary(SliceBlockId id) {
    return id.length() > UNSUMMARIZED_BYTES_MAX;
  }

  /** Returns the final checksum, which covers the block's identity and its content checksums. */
  static int tailChecksum(SliceBlockId id, ByteBuffer tail) {
    return tail.getInt(tailBytes(id) - Integer.BYTES);
  }

  static int attributeBytes(SliceBlockId id) {
    return tailBytes(id) - FOOTER_BYTES + Integer.BYTES;
  }

  /** Returns the value of {@link #ATTRIBUTE} for a short block. */
  static ByteBuffer attribute(SliceBlockId id, ByteBuffer tail) {
    return ByteBuffer.allocate(attributeBytes(id))
        .put(tail.slice(0, attributeBytes(id) - Integer.BYTES))
        .putInt(tailChecksum(id, tail))
        .flip();
  }

  /**
   * Reconstructs the tail from a value produced by {@link #attribute}.
   *
   * @throws CorruptBlockException if the value cannot belong to the block
   */
  static ByteBuffer tailOf(UUID namespace, SliceBlockId id, ByteBuffer attribute)
      throws CorruptBlockException {
    if (attribute.remaining() != attributeBytes(id)) {
      throw new CorruptBlockException("checksums are missing or do not belong to block " + id);
    }
    int last = attributeBytes(id) - Integer.BYTES;
    ByteBuffer tail = ByteBuffer.allocate(tailBytes(id)).put(attribute.slice(0, last));
    putFooter(tail, namespace, id);
    return tail.putInt(tail.position() - Integer.BYTES, attribute.getInt(last)).flip();
  }

  /** Builds the tail for this content, ready to be written. */
  static ByteBuffer tail(UUID namespace, SliceBlockId id, List<ByteBuffer> content) {
    ByteBuffer tail = ByteBuffer.allocate(tailBytes(id));
    for (int checksum : ChecksummedBuffers.copyOf(content).checksums().units()) {
      tail.putInt(checksum);
    }
    putFooter(tail, namespace, id);
    return tail.flip();
  }

  /**
   * Checks that {@code tail} is intact and belongs to the block.
   *
   * @throws CorruptBlockException if not
   */
  static void checkTail(UUID namespace, SliceBlockId id, ByteBuffer tail)
      throws CorruptBlockException {
    if (tail.remaining() != tailBytes(id)) {
      throw new CorruptBlockException("wrong length for block " + id);
    }
    ByteBuffer expected = ByteBuffer.allocate(tailBytes(id));
    expected.put(tail.slice(0, tailBytes(id) - FOOTER_BYTES));
    putFooter(expected, namespace, id);
    if (!expected.flip().equals(tail)) {
      throw new CorruptBlockException("not the file of block " + id);
    }
  }

  /**
   * Verifies content against an already checked tail.
   *
   * @param offset offset of the content in the block; it and the start of each buffer must be
   *     aligned to {@link #CHECKSUM_UNIT_BYTES}
   * @throws CorruptBlockException on a checksum mismatch
   */
  static void checkContent(SliceBlockId id, ByteBuffer tail, int offset, List<ByteBuffer> content)
      throws CorruptBlockException {
    int piece = offset / CHECKSUM_UNIT_BYTES;
    for (ByteBuffer part : content) {
      for (int at = part.position(); at < part.limit(); at += CHECKSUM_UNIT_BYTES) {
        if (tail.getInt(piece * Integer.BYTES) != checksum(part, at)) {
          throw new CorruptBlockException("damaged content of block " + id);
        }
        piece++;
      }
    }
  }

  /**
   * Verifies the whole content against the final checksum of its tail.
   *
   * @throws CorruptBlockException if it is damaged, or not this block's
   */
  static void checkWhole(
      UUID namespace, SliceBlockId id, int tailChecksum, List<ByteBuffer> content)
      throws CorruptBlockException {
    if (tailChecksum(id, tail(namespace, id, content)) != tailChecksum) {
      throw new CorruptBlockException("damaged content of block " + id);
    }
  }

  private static void putFooter(ByteBuffer tail, UUID namespace, SliceBlockId id) {
    tail.putLong(MAGIC).putInt(VERSION);
    tail.putLong(namespace.getMostSignificantBits() ^ id.history())
        .putLong(namespace.getLeastSignificantBits() ^ id.dataVersion());
    tail.putLong(id.slice()).putInt(id.index()).putInt(id.length());
    tail.putInt(Checksums.crc32c(tail.duplicate().flip()));
  }

  /** Returns the checksum of the {@link #CHECKSUM_UNIT_BYTES} range that starts at {@code from}. */
  private static int checksum(ByteBuffer part, int from) {
    return Checksums.crc32c(part.slice(from, Math.min(CHECKSUM_UNIT_BYTES, part.limit() - from)));
  }
}
