package io.curvefs.client.file.volume;

import io.curvefs.space.BlockRange;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;

/** Unused block ranges by start address, with adjacent ranges merged. Not thread-safe. */
final class FreeRanges {
  private final NavigableMap<Long, Integer> free = new TreeMap<>();

  /** Limits merging so that range lengths fit in an int. */
  private final int mergedMax;

  private long blocks;

  FreeRanges(int mergedMax) {
    this.mergedMax = mergedMax;
  }

  long blocks() {
    return blocks;
  }

  /** Returns 0 unless a range starts at the address. */
  int lengthAt(long address) {
    return free.getOrDefault(address, 0);
  }

  Stream<BlockRange> from(long address) {
    return free.tailMap(address).entrySet().stream()
        .map(range -> new BlockRange(range.getKey(), range.getValue()));
  }

  void clear() {
    free.clear();
    blocks = 0;
  }

  void put(BlockRange range) {
    blocks += range.count();
    long begin = range.address();
    long end = begin + range.count();
    Map.Entry<Long, Integer> before = free.lowerEntry(begin);
    if (before != null
        && before.getKey() + before.getValue() == begin
        && end - before.getKey() <= mergedMax) {
      begin = before.getKey();
    }
    Integer after = free.get(end);
    if (after != null && end + after - begin <= mergedMax) {
      free.remove(end);
      end += after;
    }
    free.put(begin, (int) (end - begin));
  }

  /**
   * Returns the address of the shortest range that is long enough, or else of the longest range.
   */
  long bestFor(int count) {
    long best = 0;
    int length = 0;
    for (Map.Entry<Long, Integer> range : free.entrySet()) {
      int candidate = range.getValue();
      boolean better =
          length < count ? candidate > length : candidate >= count && candidate < length;
      if (better) {
        best = range.getKey();
        length = candidate;
      }
    }
    return best;
  }

  int takeFrom(long address, int wanted, List<BlockRange> into) {
    int length = Objects.requireNonNull(free.remove(address));
    int count = Math.min(length, wanted);
    if (length > count) {
      free.put(address + count, length - count);
    }
    blocks -= count;
    into.add(new BlockRange(address, count));
    return count;
  }

  /** Takes blocks, preferably after an address, or else where {@code room} free ones follow. */
  List<BlockRange> take(int count, long afterAddress, int room) {
    List<BlockRange> taken = new ArrayList<>();
    int left = count;
    for (long next = afterAddress + 1; left > 0; ) {
      long address = free.containsKey(next) ? next : bestFor(left + room);
      int some = takeFrom(address, left, taken);
      left -= some;
      next = address + some;
    }
    return taken;
  }

  List<BlockRange> takeAllOn(Set<Integer> avoided) {
    List<BlockRange> unusable = new ArrayList<>();
    for (long address : List.copyOf(free.keySet())) {
      if (avoided.contains(new BlockRange(address, 1).volume().value())) {
        takeFrom(address, Integer.MAX_VALUE, unusable);
      }
    }
    return unusable;
  }

  /** Takes the last blocks, and leaves this many. */
  List<BlockRange> takeAllBut(long kept) {
    List<BlockRange> spare = new ArrayList<>();
    while (blocks > kept) {
      takeFrom(free.lastKey(), (int) Math.min(mergedMax, blocks - kept), spare);
    }
    return spare;
  }
}
