package io.curvefs.client.file.object;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.function.UnaryOperator;

/** Gives each byte of a file a value. Neighbours with equal values are joined. Not thread-safe. */
final class RangeMap<V> {
  /** A range with an inclusive start and an exclusive end. */
  record Part<V>(long begin, long end, V value) {}

  /** Each value applies up to the next key. */
  private final NavigableMap<Long, V> starts = new TreeMap<>();

  RangeMap(V everywhere) {
    starts.put(0L, everywhere);
  }

  int size() {
    return starts.size();
  }

  private V at(long offset) {
    return starts.floorEntry(offset).getValue();
  }

  void put(long begin, long end, V value) {
    if (begin >= end) {
      return;
    }
    V after = at(end);
    starts.subMap(begin, true, end, true).clear();
    if (begin == 0 || !at(begin).equals(value)) {
      starts.put(begin, value);
    }
    if (end < Long.MAX_VALUE && !after.equals(value)) {
      starts.put(end, after);
    }
  }

  void update(long begin, long end, UnaryOperator<V> change) {
    for (Part<V> part : within(begin, end)) {
      V next = change.apply(part.value);
      if (!next.equals(part.value)) {
        put(part.begin, part.end, next);
      }
    }
  }

  /** Returns the parts of a range in order. */
  List<Part<V>> within(long begin, long end) {
    if (begin >= end) {
      return List.of();
    }
    List<Part<V>> parts = new ArrayList<>();
    long from = begin;
    V value = at(begin);
    for (Map.Entry<Long, V> next : starts.subMap(begin, false, end, false).entrySet()) {
      parts.add(new Part<>(from, next.getKey(), value));
      from = next.getKey();
      value = next.getValue();
    }
    parts.add(new Part<>(from, end, value));
    return parts;
  }
}
