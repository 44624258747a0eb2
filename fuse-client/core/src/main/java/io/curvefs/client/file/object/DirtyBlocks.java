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
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * The unsealed write buffers of one file, indexed by the file offset at which they start. At any
 * time they contain either only appends or only writes at fixed offsets. The caller must hold the
 * file's lock.
 *
 * <p>Writes at fixed offsets use blocks that are aligned to 4 MiB. The offset of an append is only
 * provisional, because its commit puts it at the end of the file. Blocks of appends therefore start
 * at any offset. A small append is never split between two blocks, so that another host's append
 * cannot land in the middle of a log line, for example.
 *
 * <p>A block is <em>rewritten</em> if it overwrites data that was sealed since the program's last
 * flush, as when HDF5 fills an array out of order. Such a block stays dirty even when it is full,
 * because it is likely to change again.
 */
final class DirtyBlocks {
  private final TreeMap<Long, DirtyBlock> windows = new TreeMap<>();
  private final SealedRanges sealed = new SealedRanges();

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
      @Nullable PageChanges changes,
      Deque<BufferPage> pages) {
    List<Long> due = new ArrayList<>();
    long end = offset + length;
    for (long at = offset; at < end; ) {
      int within = (int) (at % DirtyBlock.BYTES);
      int count = (int) Math.min(end - at, DirtyBlock.BYTES - within);
      DirtyBlock window =
          windows.computeIfAbsent(at - within, start -> new DirtyBlock(BlockPlacement.AT_OFFSET));
      window.trackChanges(at, count, changes);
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
  List<Long> append(long offset, ByteBuffer src, int length, Deque<BufferPage> pages) {
    int countMin = length <= AppendPlacement.ATOMIC_BYTES_MAX ? length : 1;
    for (int done = 0; done < length; ) {
      if (room() < countMin) {
        windows.put(Math.max(offset + done, end()), new DirtyBlock(BlockPlacement.AT_END));
      }
      int count = Math.min(length - done, Math.max(countMin, room()));
      DirtyBlock last = windows.lastEntry().getValue();
      last.put(last.dirtyBytes(), src, count, pages);
      done += count;
    }
    return List.copyOf(windows.headMap(windows.lastKey(), room() <= 0).keySet());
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

  /** Returns the starts of all dirty blocks, in order. */
  List<Long> starts() {
    return List.copyOf(windows.keySet());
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

    // A small append can reach into the next chunk, but no extent may.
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
    closeSlice();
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

  /**
   * Returns the dirty blocks that overlap a range. Appends are omitted, because they are sealed
   * before they are read.
   */
  private Map<Long, DirtyBlock> within(long offset, long end) {
    return areAppends() ? Map.of() : windows.subMap(offset - offset % DirtyBlock.BYTES, end);
  }

  /** Returns copies of the dirty data in a range. */
  List<DirtyDataCopy> copy(long offset, int length) {
    List<DirtyDataCopy> found = new ArrayList<>();
    long end = offset + length;
    for (Map.Entry<Long, DirtyBlock> entry : within(offset, end).entrySet()) {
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

  /** Copies the dirty data in a range over the destination. */
  void overlay(long offset, ByteBuffer dst, int dstFrom, int length) {
    long end = offset + length;
    for (Map.Entry<Long, DirtyBlock> entry : within(offset, end).entrySet()) {
      long start = entry.getKey();
      int from = (int) Math.max(0, offset - start);
      int to = (int) Math.min(DirtyBlock.BYTES, end - start);
      entry.getValue().overlay(from, to, dst, dstFrom + (int) (start + from - offset));
    }
  }
}
