package io.curvefs.tools.bench;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalDouble;

/** Collects all measurements of a benchmark. Confined to the measuring thread. */
final class BenchResults {
  private final Map<TargetRole, Map<MeasurementSeries, List<BenchMeasurement>>> measured =
      new HashMap<>();
  private final Map<MeasurementSeries, List<Double>> raw = new HashMap<>();

  /** The directory in which a measurement was taken. */
  enum TargetRole {
    DIRECTORY,
    BASELINE
  }

  /** An operation and a thread count. */
  record MeasurementSeries(BenchOperation item, int threads) {
    String title() {
      return FileSystemBenchmark.title(item.title(), threads);
    }
  }

  void add(TargetRole place, MeasurementSeries series, BenchMeasurement result) {
    measured
        .computeIfAbsent(place, p -> new HashMap<>())
        .computeIfAbsent(series, s -> new ArrayList<>())
        .add(result);
  }

  /**
   * Records the object store's throughput for the same amount of data, measured immediately before.
   */
  void addRaw(MeasurementSeries series, double bytesPerSecond) {
    raw.computeIfAbsent(series, s -> new ArrayList<>()).add(bytesPerSecond);
  }

  private List<BenchMeasurement> rounds(TargetRole place, MeasurementSeries series) {
    return measured.getOrDefault(place, Map.of()).getOrDefault(series, List.of());
  }

  /** Returns the summary of a series, which must have been measured. */
  BenchMeasurement.MeasurementSummary summary(TargetRole place, MeasurementSeries series) {
    return BenchMeasurement.summary(rounds(place, series));
  }

  /** Returns the median per-round ratio of the directory's throughput to the baseline's. */
  OptionalDouble ratioToBaseline(MeasurementSeries series) {
    return Quantiles.medianRatio(
        rates(TargetRole.DIRECTORY, series), rates(TargetRole.BASELINE, series));
  }

  /** Returns the median per-round ratio of the directory's throughput to the object store's. */
  OptionalDouble ratioToRaw(MeasurementSeries series) {
    return Quantiles.medianRatio(
        rates(TargetRole.DIRECTORY, series), raw.getOrDefault(series, List.of()));
  }

  private List<Double> rates(TargetRole place, MeasurementSeries series) {
    return rounds(place, series).stream().map(BenchMeasurement::perSecond).toList();
  }

  /** Median of the object store's rates, in bytes per second. */
  OptionalDouble raw(MeasurementSeries series) {
    List<Double> rates = raw.getOrDefault(series, List.of());
    return rates.isEmpty() ? OptionalDouble.empty() : OptionalDouble.of(Quantiles.median(rates));
  }
}
