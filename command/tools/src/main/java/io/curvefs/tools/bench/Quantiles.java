package io.curvefs.tools.bench;

import java.util.List;
import java.util.OptionalDouble;
import java.util.stream.IntStream;

/** Computes medians and percentiles. */
public final class Quantiles {
  private Quantiles() {}

  /**
   * Returns the median: the mean of the two middle values for an even count, and 0 for an empty
   * list.
   */
  public static double median(List<Double> values) {
    if (values.isEmpty()) {
      return 0;
    }
    List<Double> sorted = values.stream().sorted().toList();
    int middle = sorted.size() / 2;
    return sorted.size() % 2 == 1
        ? sorted.get(middle)
        : (sorted.get(middle - 1) + sorted.get(middle)) / 2;
  }

  /** Returns the median of the per-round ratios; empty if there is nothing to compare with. */
  public static OptionalDouble medianRatio(List<Double> own, List<Double> others) {
    if (others.isEmpty()) {
      return OptionalDouble.empty();
    }
    return OptionalDouble.of(
        median(IntStream.range(0, own.size()).mapToObj(i -> own.get(i) / others.get(i)).toList()));
  }

  /**
   * Returns the nearest-rank percentile, or 0 for an empty array.
   *
   * @param percent 1 to 100
   */
  static long percentile(long[] sorted, int percent) {
    if (sorted.length == 0) {
      return 0;
    }
    int rank = (int) (((long) sorted.length * percent + 99) / 100);
    return sorted[Math.max(rank, 1) - 1];
  }
}
