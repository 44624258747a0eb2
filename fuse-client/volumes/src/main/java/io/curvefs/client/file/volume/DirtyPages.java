package io.curvefs.client.file.volume;

import io.curvefs.cache.page.BufferPage;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.readahead.FileRange;
import io.curvefs.client.file.DirtyRanges;
import io.curvefs.client.file.DirtyRanges.DirtyRange;
import io.curvefs.client.file.PageChecksums;
import io.curvefs.space.VolumeLayout;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collection;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/** Written but uncommitted data of one file. Not thread-safe. */
final class DirtyPages {
  static final int PAGE_BYTES = PagePool.PAGE_BYTES;
  private static final int BLOCK = VolumeLayout.BLOCK_BYTES;
  static final int PAGE_BLOCKS = PAGE_BYTES / BLOCK;

  private final NavigableMap<Long, DirtyPage> pages = new TreeMap<>();

  /** A page's memory, and which of its bytes were written. */
  private static final class DirtyPage {
    /** Null if the bytes are on the heap. */
    final @Nullable BufferPage page;

    final ByteBuffer bytes;
    DirtyRanges written = new DirtyRanges();

    /** The written bytes that are {@link RepeatedBytes}, and their oldest version. */
    final BitSet repeated = new BitSet(0);

    long repeatedVersion = Long.MAX_VALUE;

    /** See {@link RepeatedBytes#lost}. The first write's base applies. */
    final Map<Integer, UncopiedBlock> lost = new HashMap<>(0);

    DirtyPage(@Nullable BufferPage page) {
      this.page = page;
      this.bytes = page == null ? ByteBuffer.allocate(PAGE_BYTES) : page.buffer();
    }

    void addMemoryTo(Collection<BufferPage> memory) {
      if (page != null) {
        memory.add(page);
      }
    }

    boolean isAllWritten() {
      return written.bytes() == PAGE_BYTES;
    }

    /** Writes a range. A byte that repeats an earlier write's change keeps that change. */
    void put(int from, int to, ByteBuffer src, int position, @Nullable RepeatedBytes repeats) {
      if (repeats == null) {
        bytes.put(from, src, position, to - from);
        repeated.clear(from, to);
        if (!lost.isEmpty()) {
          lost.keySet().removeIf(block -> block * BLOCK >= from && (block + 1) * BLOCK <= to);
        }
      } else {
        BitSet same = findLostBases(from, to, src, position, repeats);
        int at = from;
        for (DirtyRange earlier : written.within(from, to)) {
          putFirst(at, earlier.from(), src, position + at - from, same);
          for (at = earlier.from(); at < earlier.to(); at++) {
            if (!same.get(at) || repeated.get(at)) {
              bytes.put(at, src.get(position + at - from));
            }
          }
          BitSet changed = new BitSet();
          changed.set(earlier.from(), earlier.to());
          changed.andNot(same);
          repeated.andNot(changed);
        }
        putFirst(at, to, src, position + at - from, same);
        repeatedVersion = Math.min(repeatedVersion, repeats.version());
      }
      written.add(from, to);
    }

    /**
     * Returns all bytes that a write repeats. A lost base may be an earlier write that this page
     * still has; the others are recorded.
     */
    private BitSet findLostBases(
        int from, int to, ByteBuffer src, int position, RepeatedBytes repeats) {
      BitSet same = repeats.lost().isEmpty() ? repeats.inPage() : (BitSet) repeats.inPage().clone();
      repeats
          .lost()
          .forEach(
              (block, base) -> {
                int begin = block * BLOCK;
                List<DirtyRange> earlier = written.within(begin, begin + BLOCK);
                if (earlier.size() == 1
                    && earlier.get(0).length() == BLOCK
                    && base.checksum() == PageChecksums.of(bytes.slice(begin, BLOCK))) {
                  for (int at = Math.max(from, begin); at < Math.min(to, begin + BLOCK); at++) {
                    same.set(at, bytes.get(at) == src.get(position + at - from));
                  }
                } else if (begin < to && begin + BLOCK > from) {
                  lost.putIfAbsent(block, base);
                }
              });
      return same;
    }

    private void putFirst(int from, int to, ByteBuffer src, int position, BitSet repeats) {
      if (from < to) {
        bytes.put(from, src, position, to - from);
        BitSet added = repeats.get(0, to);
        added.clear(0, from);
        repeated.or(added);
      }
    }
  }

  /**
   * A snapshot of written data at a file offset.
   *
   * @param repeated the indexes of the {@link RepeatedBytes}
   */
  @SuppressWarnings("ArrayRecordComponent") // never compared
  record CopiedRange(long offset, byte[] bytes, BitSet repeated) {
    /** Copies the bytes that a program has changed over the data at an index of a buffer. */
    void applyTo(ByteBuffer data, int index) {
      for (int from = repeated.nextClearBit(0); from < bytes.length; ) {
        int next = repeated.nextSetBit(from);
        int to = next < 0 ? bytes.length : next;
        data.put(index + from, bytes, from, to - from);
        from = repeated.nextClearBit(to);
      }
    }
  }

  boolean isEmpty() {
    return pages.isEmpty();
  }

  int count() {
    return pages.size();
  }

  Collection<BufferPage> memory() {
    List<BufferPage> memory = new ArrayList<>();
    pages.values().forEach(dirty -> dirty.addMemoryTo(memory));
    return memory;
  }

  /**
   * Buffers written data.
   *
   * @param spare free pages to use where a page is missing. Appends that have moved can need one
   *     more than was acquired for them. It comes from the heap, because their commit cannot wait
   *     for memory
   * @param repeats null unless the data lies within one page
   */
  void put(
      long offset,
      ByteBuffer src,
      int length,
      @Nullable RepeatedBytes repeats,
      Deque<BufferPage> spare) {
    int done = 0;
    while (done < length) {
      long number = (offset + done) / PAGE_BYTES;
      int start = (int) ((offset + done) % PAGE_BYTES);
      int count = Math.min(PAGE_BYTES - start, length - done);
      DirtyPage dirty = pages.get(number);
      if (dirty == null) {
        dirty = new DirtyPage(spare.poll());
        pages.put(number, dirty);
      }
      dirty.put(start, start + count, src, src.position(), repeats);
      src.position(src.position() + count);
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
            RepeatedBytes repeats =
                page.repeated.isEmpty() && page.lost.isEmpty()
                    ? null
                    : new RepeatedBytes(page.repeated, page.repeatedVersion, page.lost);
            for (DirtyRange range : page.written.all()) {
              older.put(range.from(), range.to(), page.bytes, range.from(), repeats);
            }
            page.addMemoryTo(spare);
          }
        });
    return spare;
  }

  /**
   * Moves the data from one offset on to another, which must not be below the end of the rest.
   *
   * @return the pages that are no longer needed
   */
  Collection<BufferPage> moveTail(long from, long to) {
    NavigableMap<Long, DirtyPage> tail = new TreeMap<>(pages.tailMap(from / PAGE_BYTES, true));
    pages.tailMap(from / PAGE_BYTES, true).clear();
    Deque<BufferPage> spare = new ArrayDeque<>();
    List<CopiedRange> previous = List.of(); // one page behind, because it may need two
    for (Map.Entry<Long, DirtyPage> entry : tail.entrySet()) {
      DirtyPage page = entry.getValue();
      long begin = entry.getKey() * PAGE_BYTES;
      int staying = (int) Math.max(0, from - begin);
      List<CopiedRange> ranges = new ArrayList<>();
      copy(page, begin, begin, staying, ranges);
      copy(page, begin + to - from, begin + to - from + staying, PAGE_BYTES, ranges);
      page.addMemoryTo(spare);
      putAll(previous, spare);
      previous = ranges;
    }
    putAll(previous, spare);
    DirtyPage split = tail.get(from / PAGE_BYTES);
    DirtyPage rest = pages.get(from / PAGE_BYTES);
    if (split != null && rest != null && !split.lost.isEmpty()) {
      rest.lost.putAll(split.lost);
      rest.repeatedVersion = -1;
    }
    return spare;
  }

  /** Moves the data from an offset on to another set, which has none. */
  void moveTailTo(DirtyPages other, long from) {
    long number = from / PAGE_BYTES;
    int staying = (int) (from % PAGE_BYTES);
    DirtyPage first = pages.get(number);
    boolean isSplit = first != null && endBefore(from) > number * PAGE_BYTES;
    if (first != null && isSplit) {
      List<CopiedRange> moved = new ArrayList<>();
      copy(from, PAGE_BYTES - staying, moved);
      other.putAll(moved, new ArrayDeque<>());
      DirtyRanges rest = new DirtyRanges();
      first.written.within(0, staying).forEach(range -> rest.add(range.from(), range.to()));
      first.written = rest;
      first.repeated.clear(staying, PAGE_BYTES);
    }
    other.pages.putAll(pages.tailMap(number, !isSplit));
    pages.tailMap(number, !isSplit).clear();
  }

  private void putAll(List<CopiedRange> ranges, Deque<BufferPage> spare) {
    for (CopiedRange range : ranges) {
      RepeatedBytes repeats = null;
      if (!range.repeated.isEmpty()) { // so it has no appends, and has not moved
        BitSet inPage = new BitSet();
        range.repeated.stream().forEach(i -> inPage.set((int) (range.offset % PAGE_BYTES) + i));
        repeats = new RepeatedBytes(inPage, -1);
      }
      put(range.offset, ByteBuffer.wrap(range.bytes), range.bytes.length, repeats, spare);
    }
  }

  /** Returns the end of the data below an offset, or 0 if there is none. */
  long endBefore(long offset) {
    for (Map.Entry<Long, DirtyPage> page :
        pages.headMap(offset / PAGE_BYTES, true).descendingMap().entrySet()) {
      long begin = page.getKey() * PAGE_BYTES;
      List<DirtyRange> ranges =
          page.getValue().written.within(0, (int) Math.min(PAGE_BYTES, offset - begin));
      if (!ranges.isEmpty() && ranges.get(ranges.size() - 1).length() > 0) {
        return begin + ranges.get(ranges.size() - 1).to();
      }
    }
    return 0;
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
    return page != null && (page.isAllWritten() || !dirtyRangesOf(block).isEmpty());
  }

  /** Whether a dirty block has a dirty byte below a file offset. */
  boolean touchesBefore(long block, long end) {
    long page = block / PAGE_BLOCKS * PAGE_BYTES;
    return (block + 1) * BLOCK <= end
        || dirtyRangesOf(block).stream().anyMatch(range -> page + range.from() < end);
  }

  /** Copies the dirty data within a range. */
  void copy(long offset, int length, List<CopiedRange> into) {
    pages
        .subMap(offset / PAGE_BYTES, true, (offset + length - 1) / PAGE_BYTES, true)
        .forEach((number, page) -> copy(page, number * PAGE_BYTES, offset, length, into));
  }

  /**
   * Copies the dirty data within a range from a page that holds any part of the file.
   *
   * @param begin the file offset of the page
   */
  private static void copy(
      DirtyPage page, long begin, long offset, int length, List<CopiedRange> into) {
    int from = (int) Math.max(0, Math.min(PAGE_BYTES, offset - begin));
    int to = (int) Math.max(0, Math.min(PAGE_BYTES, offset + length - begin));
    for (DirtyRange range : from < to ? page.written.within(from, to) : List.<DirtyRange>of()) {
      byte[] bytes = new byte[range.length()];
      page.bytes.get(range.from(), bytes);
      into.add(
          new CopiedRange(
              begin + range.from(), bytes, page.repeated.get(range.from(), range.to())));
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

  /** Whether the writes replace all bytes of a block, whatever it has. */
  boolean isWhole(long block) {
    int begin = withinPage(block);
    int repeated = pageOf(block).repeated.nextSetBit(begin);
    return (repeated < 0 || repeated >= begin + BLOCK)
        && isAllWritten(block)
        && lostBase(block) == null;
  }

  /** Returns null unless a mapping has written to a block without its base. */
  @Nullable UncopiedBlock lostBase(long block) {
    DirtyPage page = pages.get(block / PAGE_BLOCKS);
    return page == null ? null : page.lost.get((int) (block % PAGE_BLOCKS));
  }

  Overwrite overwriteOf(long block) {
    if (!touches(block) || !isAllWritten(block)) {
      return Overwrite.PART;
    }
    return isWhole(block) ? Overwrite.WHOLE : Overwrite.REPEATING;
  }

  /** Returns the oldest version from which the page of a block repeats bytes. */
  long repeatedVersion(long block) {
    return pageOf(block).repeatedVersion;
  }

  /** Whether each byte of a block was either changed or repeated. */
  boolean isAllWritten(long block) {
    if (pageOf(block).isAllWritten()) {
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

  /** Gives the unwritten and the repeated bytes of a block their previous content. */
  void fill(long block, ByteBuffer before) {
    ByteBuffer page = pageOf(block).bytes;
    int begin = withinPage(block);
    int at = begin;
    for (DirtyRange range : dirtyRangesOf(block)) {
      page.put(at, before, at - begin, range.from() - at);
      at = range.to();
    }
    page.put(at, before, at - begin, begin + BLOCK - at);
    BitSet repeated = pageOf(block).repeated.get(begin, begin + BLOCK);
    for (int from = repeated.nextSetBit(0); from >= 0; ) {
      int to = repeated.nextClearBit(from);
      page.put(begin + from, before, from, to - from);
      from = repeated.nextSetBit(to);
    }
  }

  /** Copies the changed bytes of a file block, if it has any, over that block's content. */
  void copyBlock(long block, ByteBuffer content) {
    List<CopiedRange> ranges = new ArrayList<>();
    copy(block * BLOCK, BLOCK, ranges);
    ranges.forEach(range -> range.applyTo(content, (int) (range.offset % BLOCK)));
  }
}
