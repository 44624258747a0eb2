package io.curvefs.cache.disk;

import io.curvefs.cache.BlockId;
import io.curvefs.cache.WholeFile;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.UUID;
import java.util.zip.CRC32C;

/**
 * The bytes of a block's file, version 1, all integers big-endian:
 *
 * <pre>
 *   content                 id.length() bytes, first so that it lies on page boundaries
 *   checksums               one CRC32C (int) per started 16 KiB of content
 *   magic                   8 bytes "CurveBlk"
 *   version                 int, 1
 *   namespace               2 longs, the UUID of the file system
 *   slice, index, length    long, int, int
 *   checksum                CRC32C (int) of everything from the checksums to here
 * </pre>
 *
 * What follows the content is called the tail. It proves whose bytes these are, so that a file
 * under a wrong name is as bad as a flipped bit; and a range is checked without reading the whole
 * block.
 *
 * <p>The file of a short block ({@link #isShort}) is its content and nothing else, so that a kernel
 * can read it by itself. What the name does not say of the tail, the checksums and the last one, is
 * the file's attribute {@link #ATTRIBUTE}: few enough bytes for most file systems to keep them with
 * the inode. Where files have no attributes, the tail follows as in others. Pure.
 */
final class BlockFormat {
  /** Content bytes under one checksum. Divides a page. */
  static final int PIECE_BYTES = 16 << 10;

  /** Of the user's extended attributes, xattr(7). A short name leaves room for what it has. */
  static final String ATTRIBUTE = "crc";

  private static final long MAGIC = 0x4375727665426c6bL; // CurveBlk
  private static final int VERSION = 1;
  private static final int FOOTER_BYTES = 8 + 4 + 16 + 8 + 4 + 4 + 4;

  private BlockFormat() {}

  static int tailBytes(BlockId id) {
    int pieces = (id.length() + PIECE_BYTES - 1) / PIECE_BYTES;
    return pieces * Integer.BYTES + FOOTER_BYTES;
  }

  /** The most that a block's file has. */
  static int fileBytes(BlockId id) {
    return id.length() + tailBytes(id);
  }

  /** Whether the block's file is its content alone, if its file system can do that. */
  static boolean isShort(BlockId id) {
    return id.length() < WholeFile.BYTES_MIN;
  }

  /** Whether a file of that length can be the block's, and whole. */
  static boolean canBe(BlockId id, long fileBytes) {
    return fileBytes == fileBytes(id) || (isShort(id) && fileBytes == id.length());
  }

  static int attributeBytes(BlockId id) {
    return tailBytes(id) - FOOTER_BYTES + Integer.BYTES;
  }

  /** What a short block's file has for {@link #ATTRIBUTE}. */
  static ByteBuffer attribute(BlockId id, ByteBuffer tail) {
    return ByteBuffer.allocate(attributeBytes(id))
        .put(tail.slice(0, attributeBytes(id) - Integer.BYTES))
        .putInt(tail.getInt(tailBytes(id) - Integer.BYTES))
        .flip();
  }

  /**
   * The tail that {@link #attribute} was made of.
   *
   * @throws CorruptBlockException if it cannot be the block's
   */
  static ByteBuffer tailOf(UUID namespace, BlockId id, ByteBuffer attribute)
      throws CorruptBlockException {
    if (attribute.remaining() != attributeBytes(id)) {
      throw new CorruptBlockException("checksums are missing or do not belong to block " + id);
    }
    int last = attributeBytes(id) - Integer.BYTES;
    ByteBuffer tail = ByteBuffer.allocate(tailBytes(id)).put(attribute.slice(0, last));
    putFooter(tail, namespace, id);
    return tail.putInt(tail.position() - Integer.BYTES, attribute.getInt(last)).flip();
  }

  /** The tail of a file with this content, ready to be written. */
  static ByteBuffer tail(UUID namespace, BlockId id, List<ByteBuffer> content) {
    ByteBuffer tail = ByteBuffer.allocate(tailBytes(id));
    for (ByteBuffer part : content) {
      for (int at = part.position(); at < part.limit(); at += PIECE_BYTES) {
        tail.putInt(checksum(part, at));
      }
    }
    putFooter(tail, namespace, id);
    return tail.flip();
  }

  /**
   * Checks that {@code tail} is whole and belongs to the block.
   *
   * @throws CorruptBlockException if not
   */
  static void checkTail(UUID namespace, BlockId id, ByteBuffer tail) throws CorruptBlockException {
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
   * Checks content against a checked tail.
   *
   * @param offset where in the block the content starts; at a piece, as each of its buffers does
   * @throws CorruptBlockException if a checksum differs
   */
  static void checkContent(BlockId id, ByteBuffer tail, int offset, List<ByteBuffer> content)
      throws CorruptBlockException {
    int piece = offset / PIECE_BYTES;
    for (ByteBuffer part : content) {
      for (int at = part.position(); at < part.limit(); at += PIECE_BYTES) {
        if (tail.getInt(piece * Integer.BYTES) != checksum(part, at)) {
          throw new CorruptBlockException("damaged content of block " + id);
        }
        piece++;
      }
    }
  }

  private static void putFooter(ByteBuffer tail, UUID namespace, BlockId id) {
    tail.putLong(MAGIC).putInt(VERSION);
    tail.putLong(namespace.getMostSignificantBits()).putLong(namespace.getLeastSignificantBits());
    tail.putLong(id.slice()).putInt(id.index()).putInt(id.length());
    CRC32C checksum = new CRC32C();
    checksum.update(tail.duplicate().flip());
    tail.putInt((int) checksum.getValue());
  }

  /** Checksum of the piece that starts at {@code from}. */
  private static int checksum(ByteBuffer part, int from) {
    CRC32C checksum = new CRC32C();
    checksum.update(part.slice(from, Math.min(PIECE_BYTES, part.limit() - from)));
    return (int) checksum.getValue();
  }
}
