package io.curvefs.space;

import java.util.List;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.TreeMap;
import java.util.function.Predicate;

/** Maps blocks to values, stored as disjoint ranges. Not thread-safe. */
public final class BlockRangeMap<V> {
  private final NavigableMap<Long, Part<V>> byAddress = new TreeMap<>();

  /** Adjacent blocks with one value. */
  public record Part<V>(BlockRange range, V value) {
    private long end() {
      return range.address() + range.count();
    }

    private Part<V> between(long from, long to) {
      return new Part<>(new BlockRange(from, (int) (to - from)), value);
    }
  }

  /** Replaces the value of these blocks. */
  public void put(BlockRange range, V value) {
    remove(range);
    add(new Part<>(range, value));
  }

  private void add(Part<V> part) {
    byAddress.put(part.range.address(), part);
  }

  public void remove(BlockRange range) {
    long end = range.address() + range.count();
    for (Part<V> part : overlapping(range)) {
      byAddress.remove(part.range.address());
      if (part.range.address() < range.address()) {
        add(part.between(part.range.address(), range.address()));
      }
      if (part.end() > end) {
        add(part.between(end, part.end()));
      }
    }
  }

  public void removeIf(Predicate<V> filter) {
    byAddress.values().removeIf(part -> filter.test(part.value));
  }

  /** Returns the parts of a range that have a value, in order. */
  public List<Part<V>> within(BlockRange range) {
    long end = range.address() + range.count();
    return overlapping(range).stream()
        .map(
            part ->
                part.between(
                    Math.max(range.address(), part.range.address()), Math.min(end, part.end())))
        .toList();
  }

  /** Returns the number of blocks of a range that have a value. */
  public int countWithin(BlockRange range) {
    return within(range).stream().mapToInt(part -> part.range.count()).sum();
  }

  /** Returns all ranges that have a value, in order. */
  public List<BlockRange> ranges() {
    return byAddress.values().stream().map(Part::range).toList();
  }

  private List<Part<V>> overlapping(BlockRange range) {
    long first = Objects.requireNonNullElse(byAddress.floorKey(range.address()), range.address());
    return byAddress.subMap(first, range.address() + range.count()).values().stream()
        .filter(part -> part.end() > range.address())
        .toList();
  }
}
