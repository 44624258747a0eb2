package io.curvefs.client.file;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;

/** The written ranges of a write buffer block. Adjacent ranges are merged. Not thread-safe. */
public final class DirtyRanges {
  /** Maps the start of each range to its end. The ranges neither overlap nor touch. */
  private final NavigableMap<Integer, Integer> ends = new TreeMap<>();

  private int bytes;

  /** A range with an inclusive start and an exclusive end. */
  public record DirtyRange(int from, int to) {
    public int length() {
      return to - from;
    }
  }

  public void add(int from, int to) {
    int start = from;
    int end = to;
    Map.Entry<Integer, Integer> before = ends.floorEntry(from);
    if (before != null && before.getValue() >= from) {
      start = before.getKey();
    }
    Map.Entry<Integer, Integer> overlapped = ends.ceilingEntry(start);
    while (overlapped != null && overlapped.getKey() <= end) {
      end = Math.max(end, overlapped.getValue());
      bytes -= overlapped.getValue() - overlapped.getKey();
      ends.remove(overlapped.getKey());
      overlapped = ends.ceilingEntry(start);
    }
    ends.put(start, end);
    bytes += end - start;
  }

  /** Removes everything from an offset on. */
  public void truncate(int end) {
    List<DirtyRange> kept = within(0, end);
    ends.clear();
    bytes = 0;
    kept.forEach(range -> add(range.from(), range.to()));
  }

  public int count() {
    return ends.size();
  }

  /** Returns the ranges in order. */
  public List<DirtyRange> all() {
    List<DirtyRange> all = new ArrayList<>(ends.size());
    ends.forEach((from, to) -> all.add(new DirtyRange(from, to)));
    return all;
  }

  /** Returns the intersections with the given range, in order. */
  public List<DirtyRange> within(int from, int to) {
    List<DirtyRange> parts = new ArrayList<>();
    Integer first = ends.floorKey(from);
    ends.subMap(first == null ? from : first, to)
        .forEach(
            (start, end) -> {
              if (end > from) {
                parts.add(new DirtyRange(Math.max(start, from), Math.min(end, to)));
              }
            });
    return parts;
  }

  /** Returns the total length of all ranges. */
  public int bytes() {
    return bytes;
  }
}
