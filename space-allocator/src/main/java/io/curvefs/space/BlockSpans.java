package io.curvefs.space;

import java.util.Arrays;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.stream.IntStream;

/** A set of blocks that can trade precision for size, by closing its smallest gaps. Immutable. */
public final class BlockSpans {
  /** The first block of each span and the block after it, ascending. */
  private final long[] bounds;

  /** The blocks from {@code from} up to, but excluding, {@code to}. */
  public record Span(long from, long to) {}

  private BlockSpans(long[] bounds) {
    this.bounds = bounds;
  }

  /** Returns the union of spans, which may overlap. */
  public static BlockSpans of(Collection<Span> spans) {
    long[] bounds = new long[2 * spans.size()];
    int length = 0;
    for (Span span : spans.stream().sorted(Comparator.comparingLong(Span::from)).toList()) {
      if (length > 0 && span.from <= bounds[length - 1]) {
        bounds[length - 1] = Math.max(bounds[length - 1], span.to);
      } else {
        bounds[length++] = span.from;
        bounds[length++] = span.to;
      }
    }
    return new BlockSpans(Arrays.copyOf(bounds, length));
  }

  public static BlockSpans fromDeltas(List<Long> deltas) {
    long[] bounds = deltas.stream().mapToLong(Long::longValue).toArray();
    for (int i = 1; i < bounds.length; i++) {
      bounds[i] += bounds[i - 1];
    }
    return new BlockSpans(bounds);
  }

  /** Returns the length of the gap before each span, and then that of the span. */
  public List<Long> toDeltas() {
    return IntStream.range(0, bounds.length)
        .mapToObj(i -> bounds[i] - (i == 0 ? 0 : bounds[i - 1]))
        .toList();
  }

  public List<Span> spans() {
    return IntStream.range(0, bounds.length / 2)
        .mapToObj(i -> new Span(bounds[2 * i], bounds[2 * i + 1]))
        .toList();
  }

  /** Returns the smallest superset that has at most so many spans. */
  public BlockSpans coarsened(int spansMax) {
    int count = bounds.length / 2;
    if (count <= spansMax) {
      return this;
    }
    int[] afterKeptGaps =
        IntStream.range(1, count)
            .boxed()
            .sorted(Comparator.comparingLong(i -> bounds[2 * i - 1] - bounds[2 * i]))
            .limit(spansMax - 1)
            .mapToInt(Integer::intValue)
            .sorted()
            .toArray();
    long[] fewer = new long[2 * spansMax];
    fewer[0] = bounds[0];
    for (int i = 0; i < afterKeptGaps.length; i++) {
      System.arraycopy(bounds, 2 * afterKeptGaps[i] - 1, fewer, 2 * i + 1, 2);
    }
    fewer[fewer.length - 1] = bounds[bounds.length - 1];
    return new BlockSpans(fewer);
  }

  public boolean isEmpty() {
    return bounds.length == 0;
  }

  public boolean overlaps(long from, long count) {
    int found = Arrays.binarySearch(bounds, from);
    int next = found >= 0 ? found + 1 : -found - 1;
    return next % 2 == 1 || (next < bounds.length && bounds[next] < from + count);
  }
}
