package io.curvefs.tools.bench;

import io.curvefs.tools.bench.MountResourceSampler.MountUsageSample;
import java.util.List;

/**
 * One measurement of one operation.
 *
 * @param perSecond throughput, in bytes for a big file and in files for small ones
 * @param latencies the latencies of each thread
 * @param cost resource usage of the mount process; zero if the directory is not on a CurveFS mount
 */
record BenchMeasurement(double perSecond, List<LatencyRecorder> latencies, MountUsageSample cost) {
  static MeasurementSummary summary(List<BenchMeasurement> rounds) {
    long[] nanos =
        rounds.stream()
            .flatMap(round -> round.latencies.stream())
            .flatMapToLong(LatencyRecorder::nanos)
            .sorted()
            .toArray();
    MountUsageSample cost =
        rounds.stream()
            .map(BenchMeasurement::cost)
            .reduce(MountUsageSample.NONE, MountUsageSample::plus)
            .dividedBy(rounds.size());
    List<Double> rates = rounds.stream().map(BenchMeasurement::perSecond).toList();
    return new MeasurementSummary(
        Quantiles.median(rates),
        rates,
        Quantiles.percentile(nanos, 50),
        Quantiles.percentile(nanos, 99),
        cost);
  }

  /**
   * The aggregate of several rounds.
   *
   * @param perSecond median throughput of the rounds
   * @param rounds throughput of each round
   * @param medianNanos median latency over all rounds
   * @param p99Nanos 99th percentile latency over all rounds
   * @param cost mean resource usage per round
   */
  record MeasurementSummary(
      double perSecond,
      List<Double> rounds,
      long medianNanos,
      long p99Nanos,
      MountUsageSample cost) {}
}
