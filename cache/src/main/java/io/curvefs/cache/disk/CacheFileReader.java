package io.curvefs.cache.disk;

import io.curvefs.cache.SliceBlockId;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/** Reads a block's cache file and verifies everything it reads. */
final class CacheFileReader {
  /**
   * Alignment of direct reads: a multiple of any device's requirement, and longer than any tail.
   */
  static final int ALIGNMENT = 4096;

  private static final ThreadLocal<ByteBuffer> DIRECT_TAIL =
      ThreadLocal.withInitial(
          () ->
              ByteBuffer.allocateDirect(2 * ALIGNMENT).alignedSlice(ALIGNMENT).slice(0, ALIGNMENT));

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
    List<ByteBuffer> content = into.stream().map(ByteBuffer::slice).toList();
    ByteBuffer tail = file.tail();
    if (file.direct()) {
      tail = readDirectly(file, id, into);
    } else if (tail == null) {
      tail = readWithTail(file, id, from, into);
    } else {
      read(file, from, into, 0);
    }
    CachedBlockFileFormat.checkTail(namespace, id, tail);
    CachedBlockFileFormat.checkContent(id, tail, from, content);
  }

  /** Reads the whole file, which ends within the page after the content, and returns its tail. */
  private static ByteBuffer readDirectly(OpenCacheFile file, SliceBlockId id, List<ByteBuffer> into)
      throws IOException {
    ByteBuffer tail = DIRECT_TAIL.get().clear();
    List<ByteBuffer> buffers = new ArrayList<>(into);
    buffers.add(tail);
    for (long read = 0; read <= id.length(); ) {
      long count = read % ALIGNMENT == 0 ? file.content().read(buffers, read) : 0;
      requireMore(count);
      read += count;
    }
    return tail.flip();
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
