package io.curvefs.client.file.object;

import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.client.file.DirtyRanges;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/** The unsealed write buffers of one file, by block number. Guarded by the file's lock. */
public final class DirtyBlocks {
  private final TreeMap<Long, DirtyBlock> windows = new TreeMap<>();

  /**
   * A copy of dirty data.
   *
   * @param offset its offset within the requested range
   */
  record DirtyDataCopy(int offset, ByteBuffer bytes) {}

  public boolean isEmpty() {
    return windows.isEmpty();
  }

  /** Returns the dirty block with this number, creating it if necessary. */
  DirtyBlock getOrCreate(long number) {
    return windows.computeIfAbsent(number, n -> new DirtyBlock());
  }

  @Nullable DirtyBlock find(long number) {
    return windows.get(number);
  }

  /** Returns the numbers of all dirty blocks, in order. */
  List<Long> numbers() {
    return List.copyOf(windows.keySet());
  }

  /**
   * Returns a block's number, preceded by those of the adjacent dirty blocks that a sequential
   * writer left before it. Committing the block without them would leave a hole in the file.
   */
  List<Long> leadingUpTo(long number) {
    long first = number;
    while (isWrittenToItsEnd(windows.get(first - 1))) {
      first--;
    }
    return List.copyOf(windows.subMap(first, true, number, true).keySet());
  }

  private static boolean isWrittenToItsEnd(@Nullable DirtyBlock window) {
    return window != null && !window.written(DirtyBlock.BYTES - 1, DirtyBlock.BYTES).isEmpty();
  }

  void remove(long number) {
    windows.remove(number);
  }

  /** Drops all dirty data and releases its pages. */
  void release(DirtyMemoryLimiter buffer) {
    for (DirtyBlock window : windows.values()) {
      buffer.release(window.pages());
    }
    windows.clear();
  }

  /** Returns the file offset where the dirty data ends; 0 if there is none. */
  public long end() {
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
  public List<DirtyDataCopy> copy(long offset, int length) {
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
