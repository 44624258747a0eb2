package io.curvefs.client.bench;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalDouble;

/** Collects all measurements of a benchmark. Confined to the measuring thread. */
final class Results {
  private final Map<Place, Map<Series, List<Measured>>> measured = new HashMap<>();
  private final Map<Series, List<Double>> raw = new HashMap<>();

  /** The directory in which a measurement was taken. */
  enum Place {
    DIRECTORY,
    BASELINE
  }

  /** An operation and a thread count. */
  record Series(Item item, int threads) {
    String title() {
      return Benchmark.title(item.title(), threads);
    }
  }

  void add(Place place, Series series, Measured result) {
    measured
        .computeIfAbsent(place, p -> new HashMap<>())
        .computeIfAbsent(series, s -> new ArrayList<>())
        .add(result);
  }

  /**
   * Records the object store's throughput for the same amount of data, measured immediately before.
   */
  void addRaw(Series series, double bytesPerSecond) {
    raw.computeIfAbsent(series, s -> new ArrayList<>()).add(bytesPerSecond);
  }

  private List<Measured> rounds(Place place, Series series) {
    return measured.getOrDefault(place, Map.of()).getOrDefault(series, List.of());
  }

  /** Returns the summary of a series, which must have been measured. */
  Measured.Summary summary(Place place, Series series) {
    return Measured.summary(rounds(place, series));
  }

  /** Returns the median per-round ratio of the directory's throughput to the baseline's. */
  OptionalDouble ratioToBaseline(Series series) {
    return Quantiles.medianRatio(rates(Place.DIRECTORY, series), rates(Place.BASELINE, series));
  }

  /** Returns the median per-round ratio of the directory's throughput to the object store's. */
  OptionalDouble ratioToRaw(Series series) {
    return Quantiles.medianRatio(
        rates(Place.DIRECTORY, series), raw.getOrDefault(series, List.of()));
  }

  private List<Double> rates(Place place, Series series) {
    return rounds(place, series).stream().map(Measured::perSecond).toList();
  }

  /** Median of the object store's rates, in bytes per second. */
  OptionalDouble raw(Series series) {
    List<Double> rates = raw.getOrDefault(series, List.of());
    return rates.isEmpty() ? OptionalDouble.empty() : OptionalDouble.of(Quantiles.median(rates));
  }
}
