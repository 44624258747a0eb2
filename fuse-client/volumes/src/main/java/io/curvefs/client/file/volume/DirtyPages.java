package io.curvefs.client.file.volume;

import io.curvefs.cache.page.BufferPage;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.readahead.FileRange;
import io.curvefs.client.file.DirtyRanges;
import io.curvefs.client.file.DirtyRanges.DirtyRange;
import io.curvefs.space.VolumeLayout;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Deque;
import java.util.List;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.TreeMap;

/** Written but uncommitted data of one file. Not thread-safe. */
final class DirtyPages {
  static final int PAGE_BYTES = PagePool.PAGE_BYTES;
  private static final int BLOCK = VolumeLayout.BLOCK_BYTES;
  static final int PAGE_BLOCKS = PAGE_BYTES / BLOCK;

  private final NavigableMap<Long, DirtyPage> pages = new TreeMap<>();

  /** A page's memory, and which of its bytes were written. */
  private static final class DirtyPage {
    final BufferPage page;
    final ByteBuffer bytes;
    final DirtyRanges written = new DirtyRanges();

    DirtyPage(BufferPage page) {
      this.page = page;
      this.bytes = page.buffer();
    }

    boolean isWhole() {
      return written.bytes() == PAGE_BYTES;
    }
  }

  /** A snapshot of written data at a file offset. */
  @SuppressWarnings("ArrayRecordComponent") // never compared
  record CopiedRange(long offset, byte[] bytes) {}

  boolean isEmpty() {
    return pages.isEmpty();
  }

  int count() {
    return pages.size();
  }

  Collection<BufferPage> memory() {
    return pages.values().stream().map(dirty -> dirty.page).toList();
  }

  /**
   * Buffers written data.
   *
   * @param spare free pages to use where a page is missing; at least as many as the range touches
   */
  void put(long offset, ByteBuffer src, int length, Deque<BufferPage> spare) {
    int done = 0;
    while (done < length) {
      long number = (offset + done) / PAGE_BYTES;
      int start = (int) ((offset + done) % PAGE_BYTES);
      int count = Math.min(PAGE_BYTES - start, length - done);
      DirtyPage dirty = pages.get(number);
      if (dirty == null) {
        dirty = new DirtyPage(spare.pop());
        pages.put(number, dirty);
      }
      dirty.bytes.put(start, src, src.position(), count);
      src.position(src.position() + count);
      dirty.written.add(start, start + count);
      done += count;
    }
  }

  /**
   * Merges newer data over the data in this set.
   *
   * @param newer must not be used afterwards
   * @return the pages that are no longer needed
   */
  List<BufferPage> mergeNewer(DirtyPages newer) {
    List<BufferPage> spare = new ArrayList<>();
    newer.pages.forEach(
        (number, page) -> {
          DirtyPage older = pages.putIfAbsent(number, page);
          if (older != null) {
            for (DirtyRange range : page.written.all()) {
              older.bytes.put(range.from(), page.bytes, range.from(), range.length());
              older.written.add(range.from(), range.to());
            }
            spare.add(page.page);
          }
        });
    return spare;
  }

  /** Returns the file offset of each page. */
  List<Long> offsets() {
    return pages.keySet().stream().map(number -> number * PAGE_BYTES).toList();
  }

  /** Returns the dirty ranges that start before a file offset. */
  List<FileRange> rangesBefore(long end) {
    List<FileRange> ranges = new ArrayList<>();
    pages
        .headMap(end / PAGE_BYTES, true)
        .forEach(
            (number, page) -> {
              for (DirtyRange range : page.written.all()) {
                ranges.add(new FileRange(number * PAGE_BYTES + range.from(), range.length()));
              }
            });
    ranges.removeIf(range -> range.offset() >= end);
    return ranges;
  }

  /** Whether any byte of a file block is dirty. */
  boolean touches(long block) {
    DirtyPage page = pages.get(block / PAGE_BLOCKS);
    return page != null && (page.isWhole() || !dirtyRangesOf(block).isEmpty());
  }

  /** Copies the dirty data within a range. */
  void copy(long offset, int length, List<CopiedRange> into) {
    pages
        .subMap(offset / PAGE_BYTES, true, (offset + length - 1) / PAGE_BYTES, true)
        .forEach(
            (number, page) ->
                copy(page.bytes, page.written, number * PAGE_BYTES, offset, length, into));
  }

  /**
   * Copies the dirty data within a range from a buffer that holds any part of the file.
   *
   * @param begin the file offset that the buffer and its ranges are relative to
   */
  static void copy(
      ByteBuffer piece,
      DirtyRanges written,
      long begin,
      long offset,
      int length,
      List<CopiedRange> into) {
    int from = (int) Math.max(0, Math.min(piece.capacity(), offset - begin));
    int to = (int) Math.max(0, Math.min(piece.capacity(), offset + length - begin));
    for (DirtyRange range : written.within(from, to)) {
      byte[] bytes = new byte[range.length()];
      piece.get(range.from(), bytes);
      into.add(new CopiedRange(begin + range.from(), bytes));
    }
  }

  /**
   * Removes and returns the last batch of pages if it is short and not the only one, because a
   * sequential writer will extend it.
   *
   * @param pagesMax the maximum number of pages in a batch
   */
  DirtyPages takeShortTail(int pagesMax) {
    DirtyPages tail = new DirtyPages();
    List<List<Long>> pieces = contiguousBatches(pagesMax);
    List<Long> last = pieces.isEmpty() ? List.of() : pieces.get(pieces.size() - 1);
    if (pieces.size() > 1 && last.size() < pagesMax) {
      for (long number : last) {
        tail.pages.put(number, pages.remove(number));
      }
    }
    return tail;
  }

  /** Splits all pages into batches of consecutive page numbers. */
  List<List<Long>> contiguousBatches(int pagesMax) {
    List<List<Long>> pieces = new ArrayList<>();
    List<Long> piece = null;
    for (long number : pages.keySet()) {
      if (piece == null || piece.get(piece.size() - 1) != number - 1 || piece.size() == pagesMax) {
        piece = new ArrayList<>();
        pieces.add(piece);
      }
      piece.add(number);
    }
    return pieces;
  }

  private DirtyPage pageOf(long block) {
    return Objects.requireNonNull(pages.get(block / PAGE_BLOCKS), "a block has no page");
  }

  static int withinPage(long block) {
    return (int) (block % PAGE_BLOCKS) * BLOCK;
  }

  /** Whether the entire block was written. */
  boolean isWhole(long block) {
    if (pageOf(block).isWhole()) {
      return true;
    }
    List<DirtyRange> written = dirtyRangesOf(block);
    return written.size() == 1 && written.get(0).length() == BLOCK;
  }

  /** Returns the dirty ranges of a block, relative to the start of its page. */
  List<DirtyRange> dirtyRangesOf(long block) {
    int begin = withinPage(block);
    return pageOf(block).written.within(begin, begin + BLOCK);
  }

  /** Returns the content of a run of file blocks in one buffer. */
  ByteBuffer content(BlockRun run) {
    ByteBuffer all = BounceBuffer.of(run.count() * BLOCK);
    for (long block = run.fileBlock(); block < run.end(); ) {
      int from = withinPage(block);
      int count = Math.min(PAGE_BLOCKS - from / BLOCK, (int) (run.end() - block));
      ByteBuffer piece = pageOf(block).bytes.duplicate();
      all.put(piece.position(from).limit(from + count * BLOCK));
      block += count;
    }
    return all.flip();
  }

  /** Fills the unwritten parts of a block with its previous content. */
  void fill(long block, ByteBuffer before) {
    ByteBuffer page = pageOf(block).bytes;
    int begin = withinPage(block);
    int at = begin;
    for (DirtyRange range : dirtyRangesOf(block)) {
      page.put(at, before, at - begin, range.from() - at);
      at = range.to();
    }
    page.put(at, before, at - begin, begin + BLOCK - at);
  }

  /** Saves a block's dirty data in {@code ends}, if this set contains its page. */
  void saveTailWrites(UncommittedTailBlockCopy ends, long block) {
    DirtyPage page = pages.get(block / PAGE_BLOCKS);
    if (page != null) {
      ends.save(block, page.bytes, dirtyRangesOf(block), withinPage(block));
    }
  }
}
