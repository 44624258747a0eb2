package io.curvefs.client.file.object;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.page.BufferPage;
import io.curvefs.cache.page.PagePool;
import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.client.file.DirtyRanges;
import io.curvefs.id.SliceId;
import io.curvefs.proto.BlockPlacement;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileSpan;
import io.curvefs.proto.Timestamp;
import io.curvefs.slice.AppendPlacement;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.FileSpans;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The unsealed write buffers of one file, indexed by the file offset at which they start. At any
 * time they contain either only appends or only writes at fixed offsets. The caller must hold the
 * file's lock.
 *
 * <p>Writes at fixed offsets use blocks that are aligned to 4 MiB. The offset of an append is only
 * provisional, because its commit puts it at the end of the file. Blocks of appends therefore start
 * at any offset. <b>An append of up to 1 MiB lies in one block</b>, even if the kernel has split
 * it, so that another host's append cannot land in the middle of a log line, for example. A block
 * is therefore not sealed while it ends in an <em>open part</em>, which the next append may
 * continue.
 *
 * <p>A block is <em>rewritten</em> if it overwrites data that was sealed since the program's last
 * flush, as when HDF5 fills an array out of order. Such a block stays dirty even when it is full,
 * because it is likely to change again.
 */
final class DirtyBlocks {
  /** An open part up to this size moves to the next block if its rest does not fit. */
  private static final int MOVED_BYTES_MAX = PagePool.PAGE_BYTES;

  private final TreeMap<Long, DirtyBlock> windows = new TreeMap<>();
  private final SealedRanges sealed = new SealedRanges();

  /** The slice that the next block may continue; null if there is none. */
  private @Nullable OpenSlice openSlice;

  /** The size of the open part at the end of the last block; 0 if there is none. */
  private int openBytes;

  /**
   * Whether the last block of appends is about to be sealed, and takes only an open part's rest.
   */
  private boolean isClosing;

  /** A slice that so far has only full blocks, the last of which ends at {@code fileEnd}. */
  private record OpenSlice(SliceId id, int length, long fileEnd) {}

  /**
   * A copy of dirty data.
   *
   * @param offset its offset within the requested range
   */
  record DirtyDataCopy(int offset, ByteBuffer bytes) {}

  boolean isEmpty() {
    return windows.isEmpty();
  }

  int count() {
    return windows.size();
  }

  long bytes() {
    return windows.values().stream().mapToLong(DirtyBlock::dirtyBytes).sum();
  }

  /** Whether most of the dirty data is rewritten, and that is at least a block's worth. */
  boolean areMostlyRewritten() {
    long rewritten =
        windows.values().stream()
            .filter(DirtyBlock::isRewritten)
            .mapToLong(DirtyBlock::dirtyBytes)
            .sum();
    return rewritten >= DirtyBlock.BYTES && 2 * rewritten > bytes();
  }

  /** Returns the greatest {@link DirtyBlock#rewriteAgeNanos}. */
  long rewriteAgeNanos(long now) {
    long age = 0;
    for (DirtyBlock window : windows.values()) {
      age = Math.max(age, window.rewriteAgeNanos(now));
    }
    return age;
  }

  /** Records a program's flush, after which a write to the same place is no rewrite. */
  void onFlushRequested() {
    sealed.clear();
  }

  boolean areAppends() {
    return !isEmpty() && windows.firstEntry().getValue().placement() != BlockPlacement.AT_OFFSET;
  }

  /**
   * Returns whether a write of this kind can be added. If not, the dirty data is of the other kind
   * and must be sealed first.
   */
  boolean accepts(boolean isAppend) {
    return isEmpty() || isAppend == areAppends();
  }

  /** Copies data into the blocks, and returns the starts of those to upload now, in order. */
  List<Long> put(
      long offset,
      ByteBuffer src,
      int length,
      List<RangeMap.Part<WriteOrigin>> bases,
      Deque<BufferPage> pages) {
    List<Long> due = new ArrayList<>();
    long end = offset + length;
    for (long at = offset; at < end; ) {
      int within = (int) (at % DirtyBlock.BYTES);
      int count = (int) Math.min(end - at, DirtyBlock.BYTES - within);
      DirtyBlock window =
          windows.computeIfAbsent(at - within, start -> new DirtyBlock(BlockPlacement.AT_OFFSET));
      window.setBases(at, at + count, bases);
      window.put(within, src, count, pages);
      if (sealed.overlaps(at - within, within, within + count)) {
        window.markRewritten();
      }
      if (window.isReady()) {
        due.addAll(leadingUpTo(at - within));
      }
      at += count;
    }
    return due;
  }

  /** Like {@link #put}, for data that follows the earlier appends. */
  List<Long> append(
      long offset, ByteBuffer src, int length, boolean mayContinue, Deque<BufferPage> pages) {
    // The kernel splits a write of up to 1 MiB at most once.
    boolean continues =
        hasOpenPart() && !mayContinue && openBytes + length <= AppendPlacement.ATOMIC_BYTES_MAX;
    boolean isOpen = mayContinue && length < AppendPlacement.ATOMIC_BYTES_MAX;
    if (continues) {
      if (room() < length) {
        moveOpenPart(pages);
      }
      putLast(src, length, pages);
    } else if (length <= AppendPlacement.ATOMIC_BYTES_MAX) {
      boolean reserves = isOpen && length > MOVED_BYTES_MAX;
      ensureRoom(offset, reserves ? AppendPlacement.ATOMIC_BYTES_MAX : length);
      putLast(src, length, pages);
    } else {
      for (int done = 0; done < length; ) {
        ensureRoom(offset + done, 1);
        int count = Math.min(length - done, room());
        putLast(src, count, pages);
        done += count;
      }
    }
    openBytes = isOpen ? length : 0;
    return List.copyOf(windows.headMap(windows.lastKey(), room() <= 0 && !hasOpenPart()).keySet());
  }

  private void ensureRoom(long offset, int bytes) {
    if (isClosing || room() < bytes) {
      windows.put(Math.max(offset, end()), new DirtyBlock(BlockPlacement.AT_END));
      isClosing = false;
    }
  }

  private void putLast(ByteBuffer src, int count, Deque<BufferPage> pages) {
    DirtyBlock last = windows.lastEntry().getValue();
    last.put(last.dirtyBytes(), src, count, pages);
  }

  /** Lets a small open part start a block. A large one has room for its rest where it is. */
  private void moveOpenPart(Deque<BufferPage> pages) {
    DirtyBlock last = windows.lastEntry().getValue();
    if (openBytes <= MOVED_BYTES_MAX && openBytes < last.dirtyBytes()) {
      ByteBuffer part = last.removeLast(openBytes, pages);
      windows.put(end(), new DirtyBlock(BlockPlacement.AT_END));
      putLast(part, openBytes, pages);
    }
  }

  boolean hasOpenPart() {
    return openBytes > 0;
  }

  /** Gives up waiting for the rest of the open part. */
  void endOpenPart() {
    openBytes = 0;
  }

  /** Makes later writes start a new block of appends, so that this one gets no new open part. */
  void closeAppends() {
    isClosing = true;
  }

  /**
   * Returns where the file ends with the dirty data, or -1 if that is appends which do not continue
   * a file of the given length.
   */
  long endAfter(long length) {
    if (!areAppends()) {
      return Math.max(length, end());
    }
    return windows.firstKey() == length && end() == length + bytes() ? end() : -1;
  }

  /**
   * Returns how many more bytes the last block of appends can take. Such a block ends at the end of
   * its chunk, because a block that spans two chunks must be uploaded twice.
   */
  private int room() {
    Map.Entry<Long, DirtyBlock> last = windows.lastEntry();
    return last == null
        ? 0
        : Math.min(
                DirtyBlock.BYTES, ChunkLayout.CHUNK_BYTES - ChunkLayout.chunkOffset(last.getKey()))
            - last.getValue().dirtyBytes();
  }

  /**
   * Returns the starts of the blocks that the caller will seal, in order: all but one that ends in
   * an open part.
   */
  List<Long> takeStarts() {
    isClosing |= !hasOpenPart();
    return List.copyOf((hasOpenPart() ? windows.headMap(windows.lastKey()) : windows).keySet());
  }

  /**
   * Returns the start of a block, preceded by the starts of the adjacent dirty blocks that a
   * sequential writer has left before it. For example, a writer that starts at 1 MiB never fills
   * the first block. That block is sealed when the second is full, because committing only the
   * second would leave a hole in the file.
   */
  private List<Long> leadingUpTo(long start) {
    long first = start;
    while (isWrittenToItsEnd(windows.get(first - DirtyBlock.BYTES))) {
      first -= DirtyBlock.BYTES;
    }
    return List.copyOf(windows.subMap(first, true, start, true).keySet());
  }

  private static boolean isWrittenToItsEnd(@Nullable DirtyBlock window) {
    return window != null && !window.written(DirtyBlock.BYTES - 1, DirtyBlock.BYTES).isEmpty();
  }

  /** Turns a dirty block into a sealed one. Returns null if it no longer exists. */
  @Nullable PendingBlock seal(long start, SliceId fresh, boolean inline, Timestamp changed) {
    // Appends must be sealed in order.
    long windowStart = areAppends() ? Math.min(start, windows.firstKey()) : start;
    DirtyBlock window = windows.remove(windowStart);
    if (window == null) {
      return null;
    }
    if (windows.isEmpty()) {
      endOpenPart();
    }
    List<DirtyRanges.DirtyRange> ranges = window.ranges();
    int length = window.dirtyBytes();
    int span = ranges.get(ranges.size() - 1).to();
    long fileEnd = windowStart + span;
    // Only a block with a fixed offset can continue a slice, because only its chunk is known.
    boolean hasOffset = window.placement() == BlockPlacement.AT_OFFSET;
    if (hasOffset) {
      sealed.add(windowStart, ranges.get(0).from(), span);
    }
    OpenSlice continued =
        hasOffset && window.isDense() && !inline ? sliceEndingAt(windowStart) : null;
    SliceId slice = continued != null ? continued.id() : fresh;
    int sliceOffset = continued != null ? continued.length() : 0;
    int sliceLength = sliceOffset + length;
    openSlice = hasOffset && window.isFull() ? new OpenSlice(slice, sliceLength, fileEnd) : null;

    // An append can reach into the next chunk, but no extent may.
    int chunkOffset =
        Math.min(ChunkLayout.chunkOffset(windowStart), ChunkLayout.CHUNK_BYTES - span);
    List<Extent> extents = new ArrayList<>();
    int at = sliceOffset;
    for (DirtyRanges.DirtyRange range : ranges) {
      extents.add(
          Extent.newBuilder()
              .setChunkOffset(chunkOffset + range.from())
              .setLength(range.length())
              .setSlice(slice.value())
              .setSliceOffset(at)
              .setSliceLength(sliceLength)
              .build());
      at += range.length();
    }
    SliceBlockId id =
        new SliceBlockId(slice.value(), sliceOffset / ChunkLayout.BLOCK_BYTES, length);
    return PendingBlock.sealed(
        id, ChunkLayout.chunkIndex(windowStart), extents, fileEnd, changed, window, inline);
  }

  /** Returns the slice that a block at this file offset would continue, within the same chunk. */
  private @Nullable OpenSlice sliceEndingAt(long fileOffset) {
    return openSlice != null
            && openSlice.fileEnd() == fileOffset
            && ChunkLayout.chunkOffset(fileOffset) != 0
        ? openSlice
        : null;
  }

  /** Makes the next block start a new slice. */
  void closeSlice() {
    openSlice = null;
  }

  /** Drops all dirty data and releases its pages. */
  void release(DirtyMemoryLimiter buffer) {
    for (DirtyBlock window : windows.values()) {
      buffer.release(window.pages());
    }
    windows.clear();
    endOpenPart();
    closeSlice();
  }

  /** Visits the ranges of the dirty data, unless it consists of appends. */
  void forEachRange(Consumer<FileSpan> visitor) {
    within(0, Long.MAX_VALUE, /* withAppends= */ false)
        .forEach(
            (start, window) ->
                window
                    .ranges()
                    .forEach(
                        range ->
                            visitor.accept(
                                FileSpans.of(start + range.from(), start + range.to()))));
  }

  /** Returns the file offset where the dirty data ends; 0 if there is none. */
  long end() {
    Map.Entry<Long, DirtyBlock> last = windows.lastEntry();
    if (last == null) {
      return 0;
    }
    List<DirtyRanges.DirtyRange> ranges = last.getValue().ranges();
    return last.getKey() + ranges.get(ranges.size() - 1).to();
  }

  /** Returns the dirty blocks that may overlap a range. */
  private Map<Long, DirtyBlock> within(long offset, long end, boolean withAppends) {
    return areAppends() && !withAppends
        ? Map.of()
        : windows.subMap(offset - DirtyBlock.BYTES + 1, end);
  }

  /**
   * Returns copies of the dirty data in a range.
   *
   * @param withAppends whether to include appends, at their provisional offsets
   */
  List<DirtyDataCopy> copy(long offset, int length, boolean withAppends) {
    List<DirtyDataCopy> found = new ArrayList<>();
    long end = offset + length;
    for (Map.Entry<Long, DirtyBlock> entry : within(offset, end, withAppends).entrySet()) {
      long start = entry.getKey();
      int from = (int) Math.max(0, offset - start);
      int to = (int) Math.min(DirtyBlock.BYTES, end - start);
      for (DirtyRanges.DirtyRange part : entry.getValue().written(from, to)) {
        ByteBuffer copy = ByteBuffer.allocate(part.length());
        entry.getValue().overlay(part.from(), part.to(), copy, 0);
        found.add(new DirtyDataCopy((int) (start + part.from() - offset), copy));
      }
    }
    return found;
  }

  /** Copies the dirty data in a range, except appends, over the destination. */
  void overlay(long offset, ByteBuffer dst, int dstFrom, int length) {
    long end = offset + length;
    for (Map.Entry<Long, DirtyBlock> entry : within(offset, end, false).entrySet()) {
      long start = entry.getKey();
      int from = (int) Math.max(0, offset - start);
      int to = (int) Math.min(DirtyBlock.BYTES, end - start);
      entry.getValue().overlay(from, to, dst, dstFrom + (int) (start + from - offset));
    }
  }
}
