package io.curvefs.client.file.object;

import io.curvefs.cache.page.BufferPage;
import io.curvefs.cache.page.PagePool;
import io.curvefs.client.file.DirtyRanges;
import io.curvefs.proto.BlockPlacement;
import io.curvefs.slice.ChunkLayout;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The dirty data in up to 4 MiB of a file: the pages that were written to, and the written byte
 * ranges. Not thread-safe.
 */
public final class DirtyBlock {
  static final int BYTES = ChunkLayout.BLOCK_BYTES;

  /** The maximum number of ranges. Each becomes an extent of at most 30 bytes in a commit. */
  private static final int RANGES_MAX = 65_536;

  private final @Nullable BufferPage[] pages = new BufferPage[BYTES / PagePool.PAGE_BYTES];
  private final DirtyRanges dirty = new DirtyRanges();

  /** The bases of the written bytes, by file offset. It is null until one of them has a base. */
  private @Nullable RangeMap<WriteOrigin> bases;

  private final BlockPlacement placement;

  /** See {@link DirtyBlocks}. */
  private boolean isRewritten;

  private @Nullable Long rewriteSeenNanos;

  DirtyBlock(BlockPlacement placement) {
    this.placement = placement;
  }

  BlockPlacement placement() {
    return placement;
  }

  /** Records the bases of a write, as far as they lie between two file offsets. */
  void setBases(long begin, long end, List<RangeMap.Part<WriteOrigin>> parts) {
    for (RangeMap.Part<WriteOrigin> part : parts) {
      if (bases == null && !part.value().equals(WriteOrigin.NONE)) {
        bases = new RangeMap<>(WriteOrigin.NONE);
      }
      if (bases != null) {
        bases.put(Math.max(begin, part.begin()), Math.min(end, part.end()), part.value());
      }
    }
  }

  @Nullable RangeMap<WriteOrigin> bases() {
    return bases;
  }

  /**
   * Copies data into the block.
   *
   * @param from the offset within the block
   * @param spare supplies missing pages; must hold at least as many as the range touches
   */
  void put(int from, ByteBuffer src, int length, Deque<BufferPage> spare) {
    int done = 0;
    while (done < length) {
      int at = from + done;
      int index = at / PagePool.PAGE_BYTES;
      int start = at % PagePool.PAGE_BYTES;
      int count = Math.min(PagePool.PAGE_BYTES - start, length - done);
      BufferPage page = pages[index];
      if (page == null) {
        page = spare.pop();
        pages[index] = page;
      }
      page.buffer().put(start, src, src.position(), count);
      src.position(src.position() + count);
      done += count;
    }
    dirty.add(from, from + length);
  }

  /** Removes and returns the last bytes of a dense block. Pages that become unused go to spare. */
  ByteBuffer removeLast(int count, Deque<BufferPage> spare) {
    int kept = dirty.bytes() - count;
    ByteBuffer removed = ByteBuffer.allocate(count);
    overlay(kept, kept + count, removed, 0);
    dirty.truncate(kept);
    for (int i = (kept + PagePool.PAGE_BYTES - 1) / PagePool.PAGE_BYTES; i < pages.length; i++) {
      BufferPage unused = pages[i];
      if (unused != null) {
        spare.push(unused);
        pages[i] = null;
      }
    }
    return removed;
  }

  /** Returns the written parts of a range. */
  List<DirtyRanges.DirtyRange> written(int from, int to) {
    return dirty.within(from, to);
  }

  /** Copies the written parts of a range over the destination. */
  void overlay(int from, int to, ByteBuffer dst, int dstFrom) {
    for (DirtyRanges.DirtyRange part : dirty.within(from, to)) {
      int at = dstFrom + part.from() - from;
      for (ByteBuffer piece : pieces(part)) {
        dst.put(at, piece, piece.position(), piece.remaining());
        at += piece.remaining();
      }
    }
  }

  private List<ByteBuffer> pieces(DirtyRanges.DirtyRange range) {
    List<ByteBuffer> pieces = new ArrayList<>();
    int at = range.from();
    while (at < range.to()) {
      BufferPage page = pages[at / PagePool.PAGE_BYTES];
      int start = at % PagePool.PAGE_BYTES;
      int count = Math.min(PagePool.PAGE_BYTES - start, range.to() - at);
      if (page == null) {
        throw new IllegalStateException("a written range has no page");
      }
      pieces.add(page.buffer().position(start).limit(start + count).slice());
      at += count;
    }
    return pieces;
  }

  /**
   * Returns whether the block should be uploaded: it is full and not rewritten, or has enough
   * ranges to fill a commit.
   */
  boolean isReady() {
    return (isFull() && !isRewritten)
        || dirty.count() >= RANGES_MAX
        || (bases != null && bases.size() >= RANGES_MAX);
  }

  void markRewritten() {
    isRewritten = true;
  }

  /** Returns the time since the first call that found the block rewritten; 0 if it is not. */
  long rewriteAgeNanos(long now) {
    if (isRewritten && rewriteSeenNanos == null) {
      rewriteSeenNanos = now;
    }
    return rewriteSeenNanos == null ? 0 : now - rewriteSeenNanos;
  }

  boolean isRewritten() {
    return isRewritten;
  }

  boolean isFull() {
    return dirty.bytes() == BYTES;
  }

  int dirtyBytes() {
    return dirty.bytes();
  }

  List<DirtyRanges.DirtyRange> ranges() {
    return dirty.all();
  }

  /** Returns views of all written data in the pages, in order. */
  public List<ByteBuffer> content() {
    List<ByteBuffer> content = new ArrayList<>();
    dirty.all().forEach(range -> content.addAll(pieces(range)));
    return content;
  }

  /** Returns the allocated pages, in order. */
  public List<BufferPage> pages() {
    List<BufferPage> held = new ArrayList<>();
    for (BufferPage page : pages) {
      if (page != null) {
        held.add(page);
      }
    }
    return held;
  }

  /** Returns whether the written data is contiguous from offset 0. */
  boolean isDense() {
    List<DirtyRanges.DirtyRange> all = dirty.all();
    return all.size() == 1 && all.get(0).from() == 0;
  }
}
