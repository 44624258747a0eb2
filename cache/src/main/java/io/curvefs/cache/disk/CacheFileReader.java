package io.curvefs.cache.disk;

import io.curvefs.cache.SliceBlockId;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.UUID;

/** Reads a block's cache file and verifies everything it reads. */
final class CacheFileReader {
  /**
   * Alignment of direct reads: a multiple of any device's requirement, and longer than any tail.
   */
  static final int ALIGNMENT = 4096;

  /** Holds the content after the last aligned offset, and the tail. */
  private static final ThreadLocal<ByteBuffer> DIRECT_TAIL =
      ThreadLocal.withInitial(
          () ->
              ByteBuffer.allocateDirect(3 * ALIGNMENT)
                  .alignedSlice(ALIGNMENT)
                  .slice(0, 2 * ALIGNMENT));

  private CacheFileReader() {}

  /**
   * Fills the direct buffers with verified content.
   *
   * @param from start offset in the block; it and the start of each buffer must be aligned to
   *     {@link CachedBlockFileFormat#CHECKSUM_UNIT_BYTES}
   * @throws CorruptBlockException if the file is truncated, damaged or not this block's
   */
  static void read(
      OpenCacheFile file, UUID namespace, SliceBlockId id, int from, List<ByteBuffer> into)
      throws IOException {
    List<ByteBuffer> content = new ArrayList<>(into.size());
    for (ByteBuffer part : into) {
      content.add(part.slice());
    }
    ByteBuffer trailer = null;
    if (file.direct()) {
      trailer = readDirectly(file, id, into);
    } else if (file.tail() == null && file.tailChecksum() == null) {
      trailer = readWithTail(file, id, from, into);
    } else {
      read(file, from, into, 0);
    }
    Integer tailChecksum = file.tailChecksum();
    if (tailChecksum != null) {
      CachedBlockFileFormat.checkWhole(namespace, id, tailChecksum, content);
      return;
    }
    ByteBuffer tail = Objects.requireNonNullElse(file.tail(), trailer);
    CachedBlockFileFormat.checkTail(namespace, id, tail);
    CachedBlockFileFormat.checkContent(id, tail, from, content);
  }

  /** Returns whether {@link #read} can fill this buffer, even with a direct read. */
  static boolean canFill(ByteBuffer buffer) {
    return buffer.isDirect() && buffer.alignmentOffset(buffer.position(), ALIGNMENT) == 0;
  }

  /** Reads the whole block, and returns what follows the content. */
  private static ByteBuffer readDirectly(OpenCacheFile file, SliceBlockId id, List<ByteBuffer> into)
      throws IOException {
    int unaligned = id.length() % ALIGNMENT;
    ByteBuffer last = into.get(into.size() - 1);
    ByteBuffer end = DIRECT_TAIL.get().clear();
    List<ByteBuffer> buffers = new ArrayList<>(into);
    buffers.set(into.size() - 1, last.slice(last.position(), last.remaining() - unaligned));
    buffers.add(end);
    boolean tailFollows = file.tail() == null && file.tailChecksum() == null;
    long bytes = tailFollows ? CachedBlockFileFormat.fileBytes(id) : id.length();
    for (long read = 0; read < bytes; ) {
      long count = read % ALIGNMENT == 0 ? file.content().read(buffers, file.offset() + read) : 0;
      requireMore(count);
      read += count;
    }
    last.position(last.limit() - unaligned).put(end.slice(0, unaligned));
    return end.slice(unaligned, end.position() - unaligned);
  }

  /** Reads the content and returns the tail that follows it. */
  private static ByteBuffer readWithTail(
      OpenCacheFile file, SliceBlockId id, int from, List<ByteBuffer> into) throws IOException {
    // Read one extra byte to detect a file that is too long.
    ByteBuffer tail = DIRECT_TAIL.get().clear().limit(CachedBlockFileFormat.tailBytes(id) + 1);
    boolean toTheEnd = from + into.stream().mapToInt(ByteBuffer::remaining).sum() == id.length();
    if (toTheEnd) {
      List<ByteBuffer> both = new ArrayList<>(into); // a single disk read
      both.add(tail);
      read(file, from, both, 1);
    } else {
      read(file, id.length(), List.of(tail), 1);
      read(file, from, into, 0);
    }
    return tail.flip();
  }

  /** Fills the buffers, tolerating up to {@code missingMax} missing bytes at the end. */
  private static void read(OpenCacheFile file, int from, List<ByteBuffer> into, int missingMax)
      throws IOException {
    long at = file.offset() + from;
    while (into.get(into.size() - 1).remaining() > missingMax) {
      long count = file.content().read(into, at);
      requireMore(count);
      at += count;
    }
  }

  private static void requireMore(long read) throws CorruptBlockException {
    if (read == 0) {
      throw new CorruptBlockException("file is truncated");
    }
  }
}
