package io.curvefs.cache.memcached;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.page.PagePool;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/**
 * Splits a block into parts and computes their position on the hash ring. All parts except the last
 * are {@link #BYTES} long. Stateless.
 *
 * <p>Parts are well below the default item limit of 1 MiB. Smaller ones fill only 88 % of a
 * server's memory, and larger ones add traffic to small reads. All hosts must agree on the size, so
 * a server with too small a limit is not used. All parts of a block are on one server, so that one
 * round trip reads it and a failed server loses only its own blocks.
 */
final class MemcachedPartLayout {
  /**
   * Content size of a part. A multiple of the page size, so that parts start on page boundaries.
   */
  static final int BYTES = 512 << 10;

  private static final int PAGES = BYTES / PagePool.PAGE_BYTES;

  private MemcachedPartLayout() {}

  /** Returns the number of parts of the block, 1 or more. */
  static int count(SliceBlockId id) {
    return partAt(id.length() - 1) + 1;
  }

  /** The part that holds the byte at {@code offset} of its block. */
  static int partAt(int offset) {
    return offset / BYTES;
  }

  /** Returns the content size of one part. */
  static int length(SliceBlockId id, int part) {
    return Math.min(BYTES, id.length() - part * BYTES);
  }

  /** The bytes of one part, as views of a block's content in buffers of any sizes. */
  static List<ByteBuffer> slice(List<ByteBuffer> content, int part) {
    List<ByteBuffer> slices = new ArrayList<>();
    int from = part * BYTES;
    for (ByteBuffer piece : content) {
      int start = Math.max(0, from);
      int end = Math.min(piece.remaining(), from + BYTES);
      if (start < end) {
        slices.add(piece.slice(piece.position() + start, end - start));
      }
      from -= piece.remaining();
    }
    return slices;
  }

  /**
   * Returns the pages that hold one part.
   *
   * @param pages the block's pages, starting at a part boundary
   * @param part part number relative to that boundary
   */
  static <T> List<T> pagesOf(List<T> pages, int part) {
    int from = part * PAGES;
    return pages.subList(from, Math.min(pages.size(), from + PAGES));
  }

  /**
   * Returns the position of the block, and thus of all its parts, on the {@linkplain HashRing
   * ring}.
   */
  static long hash(UUID namespace, SliceBlockId id) {
    long hash = mix(namespace.getMostSignificantBits());
    hash = mix(hash ^ namespace.getLeastSignificantBits());
    hash = mix(hash ^ id.slice());
    return mix(hash ^ ((long) id.index() << 32 | id.length()));
  }

  /** The finalizer of MurmurHash3: each bit of the input changes half of the output. */
  private static long mix(long bits) {
    long mixed = (bits ^ bits >>> 33) * 0xff51afd7ed558ccdL;
    mixed = (mixed ^ mixed >>> 33) * 0xc4ceb9fe1a85ec53L;
    return mixed ^ mixed >>> 33;
  }
}
