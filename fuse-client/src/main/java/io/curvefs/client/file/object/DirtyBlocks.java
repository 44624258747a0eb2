package io.curvefs.client.file.object;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.page.BufferPage;
import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.client.file.DirtyRanges;
import io.curvefs.client.file.PageChanges;
import io.curvefs.id.SliceId;
import io.curvefs.proto.BlockPlacement;
import io.curvefs.proto.Extent;
import io.curvefs.proto.Timestamp;
import io.curvefs.slice.AppendPlacement;
import io.curvefs.slice.ChunkLayout;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * The unsealed write buffers of one file, by block number. They hold either appends, in ascending
 * order, or other writes. Guarded by the file's lock.
 */
final class DirtyBlocks {
  private final TreeMap<Long, DirtyBlock> windows = new TreeMap<>();

  /** The slice that the next block may continue; null if there is none. */
  private @Nullable OpenSlice openSlice;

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

  boolean areAppends() {
    return !isEmpty() && windows.firstEntry().getValue().placement() != BlockPlacement.AT_OFFSET;
  }

  /** Whether a write can be added before the dirty data is sealed. */
  boolean accepts(long offset, boolean isAppend) {
    return isEmpty() || (isAppend ? areAppends() && offset >= end() : !areAppends());
  }

  /** Copies data into the blocks, and returns the numbers of those to upload now, in order. */
  List<Long> put(
      long offset,
      ByteBuffer src,
      int length,
      @Nullable PageChanges changes,
      boolean isAppend,
      Deque<BufferPage> pages) {
    List<Long> due = new ArrayList<>();
    BlockPlacement placement = isAppend ? BlockPlacement.AT_END : BlockPlacement.AT_OFFSET;
    long end = offset + length;
    for (long at = offset; at < end; ) {
      long number = at / DirtyBlock.BYTES;
      int within = (int) (at % DirtyBlock.BYTES);
      int count = (int) Math.min(end - at, DirtyBlock.BYTES - within);
      DirtyBlock window = windows.computeIfAbsent(number, n -> new DirtyBlock(placement));
      window.trackChanges(at, count, changes);
      window.put(within, src, count, pages);
      if (window.isReady()) {
        due.addAll(isAppend ? windows.headMap(number, true).keySet() : leadingUpTo(number));
      }
      at += count;
      if (isAppend && at < end && length <= AppendPlacement.ATOMIC_BYTES_MAX) {
        window.continueInNext();
      }
    }
    return due;
  }

  /** Returns the numbers of all dirty blocks, in order. */
  List<Long> numbers() {
    return List.copyOf(windows.keySet());
  }

  /**
   * Returns a block's number, preceded by those of the adjacent dirty blocks that a sequential
   * writer left before it. Committing the block without them would leave a hole in the file.
   */
  private List<Long> leadingUpTo(long number) {
    long first = number;
    while (isWrittenToItsEnd(windows.get(first - 1))) {
      first--;
    }
    return List.copyOf(windows.subMap(first, true, number, true).keySet());
  }

  private static boolean isWrittenToItsEnd(@Nullable DirtyBlock window) {
    return window != null && !window.written(DirtyBlock.BYTES - 1, DirtyBlock.BYTES).isEmpty();
  }

  /** Turns a dirty block into a sealed one. Returns null if it no longer exists. */
  @Nullable PendingBlock seal(long number, SliceId fresh, boolean inline, Timestamp changed) {
    DirtyBlock window = windows.remove(number);
    if (window == null) {
      return null;
    }
    long windowStart = number * DirtyBlock.BYTES;
    List<DirtyRanges.DirtyRange> ranges = window.ranges();
    int length = window.dirtyBytes();
    long fileEnd = windowStart + ranges.get(ranges.size() - 1).to();
    boolean hasOffset = window.placement() == BlockPlacement.AT_OFFSET; // so its chunk is known
    OpenSlice continued =
        hasOffset && window.isDense() && !inline ? sliceEndingAt(windowStart) : null;
    SliceId slice = continued != null ? continued.id() : fresh;
    int sliceOffset = continued != null ? continued.length() : 0;
    int sliceLength = sliceOffset + length;
    openSlice = hasOffset && window.isFull() ? new OpenSlice(slice, sliceLength, fileEnd) : null;

    List<Extent> extents = new ArrayList<>();
    int at = sliceOffset;
    for (DirtyRanges.DirtyRange range : ranges) {
      extents.add(
          Extent.newBuilder()
              .setChunkOffset(ChunkLayout.chunkOffset(windowStart) + range.from())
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
    closeSlice();
  }

  /** Returns the file offset where the dirty data starts. There must be some. */
  long start() {
    Map.Entry<Long, DirtyBlock> first = windows.firstEntry();
    return first.getKey() * DirtyBlock.BYTES + first.getValue().ranges().get(0).from();
  }

  /** Returns the file offset where the dirty data ends; 0 if there is none. */
  long end() {
    Map.Entry<Long, DirtyBlock> last = windows.lastEntry();
    if (last == null) {
      return 0;
    }
    List<DirtyRanges.DirtyRange> ranges = last.getValue().ranges();
    return last.getKey() * DirtyBlock.BYTES + ranges.get(ranges.size() - 1).to();
  }

  private NavigableMap<Long, DirtyBlock> within(long offset, long end) {
    return windows.subMap(offset / DirtyBlock.BYTES, true, (end - 1) / DirtyBlock.BYTES, true);
  }

  /** Returns copies of the dirty data in a range. */
  List<DirtyDataCopy> copy(long offset, int length) {
    List<DirtyDataCopy> found = new ArrayList<>();
    long end = offset + length;
    for (Map.Entry<Long, DirtyBlock> entry : within(offset, end).entrySet()) {
      long start = entry.getKey() * DirtyBlock.BYTES;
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

  /** Copies the dirty data in a range over the destination. */
  void overlay(long offset, ByteBuffer dst, int dstFrom, int length) {
    long end = offset + length;
    for (Map.Entry<Long, DirtyBlock> entry : within(offset, end).entrySet()) {
      long start = entry.getKey() * DirtyBlock.BYTES;
      int from = (int) Math.max(0, offset - start);
      int to = (int) Math.min(DirtyBlock.BYTES, end - start);
      entry.getValue().overlay(from, to, dst, dstFrom + (int) (start + from - offset));
    }
  }
}
