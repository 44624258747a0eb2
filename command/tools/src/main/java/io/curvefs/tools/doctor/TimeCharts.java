package io.curvefs.tools.doctor;

import static java.util.stream.Collectors.joining;

import io.curvefs.runtime.metrics.ServiceTier;
import io.curvefs.tools.doctor.DoctorReport.Interval;
import io.curvefs.tools.page.ChartAxis;
import io.curvefs.tools.page.TimeChart;
import java.util.DoubleSummaryStatistics;
import java.util.List;
import java.util.Locale;
import java.util.function.ToDoubleFunction;
import java.util.stream.Stream;

/**
 * Draws intervals as SVG step charts. Coordinates are percentages, so that a chart fills any width
 * while its text keeps its size. No string of the report appears in a chart.
 */
final class TimeCharts {
  /** A shorter gap between intervals, as a percentage of the width, would be invisible. */
  private static final double GAP_MIN = 0.05;

  private final List<Interval> intervals;
  private final ChartAxis time;

  /** Requires at least one interval. */
  TimeCharts(List<Interval> intervals) {
    this.intervals = intervals;
    this.time = ChartAxis.elapsed(end(intervals.get(intervals.size() - 1)));
  }

  String throughput() {
    List<ServiceTier> tiers =
        Stream.of(ServiceTier.values())
            .filter(tier -> max(at -> at.tier(tier).bytes()) > 0)
            .toList();
    ChartAxis axis = ChartAxis.bytesPerSecond(max(at -> rate(at, tiers)));
    StringBuilder paths = new StringBuilder();
    for (int i = 0; i < tiers.size(); i++) {
      List<ServiceTier> below = tiers.subList(0, i);
      List<ServiceTier> including = tiers.subList(0, i + 1);
      paths.append(
          area(
              ReportText.key(tiers.get(i)),
              axis,
              at -> rate(at, below),
              at -> rate(at, including)));
    }
    return figure("Throughput by tier", "stacked", tiers, axis, paths.toString());
  }

  String latency() {
    List<ServiceTier> tiers =
        Stream.of(ServiceTier.values()).filter(tier -> !withRequests(tier).isEmpty()).toList();
    DoubleSummaryStatistics range = new DoubleSummaryStatistics();
    tiers.forEach(tier -> withRequests(tier).forEach(at -> range.accept(meanWait(at, tier))));
    ChartAxis axis =
        tiers.isEmpty()
            ? ChartAxis.latency(1e-3, 1)
            : ChartAxis.latency(range.getMin(), range.getMax());
    String paths = tiers.stream().map(tier -> latencyLine(tier, axis)).collect(joining());
    return figure("Latency by tier", "mean per request, log scale", tiers, axis, paths);
  }

  String inFlight() {
    ChartAxis axis = ChartAxis.count(max(Interval::inFlight));
    return figure(
        "Requests in flight",
        "mean",
        List.of(),
        axis,
        area("requests", axis, at -> 0, Interval::inFlight));
  }

  /** Returns a tier's name with a sample of its colour. */
  static String legendEntry(ServiceTier tier) {
    return "<span class=\"key %s\">%s</span>"
        .formatted(ReportText.key(tier), ReportText.name(tier));
  }

  private String area(
      String name,
      ChartAxis axis,
      ToDoubleFunction<Interval> bottom,
      ToDoubleFunction<Interval> top) {
    StringBuilder outline = new StringBuilder();
    for (Interval at : intervals) {
      double low = y(axis, bottom.applyAsDouble(at));
      double high = y(axis, top.applyAsDouble(at));
      if (high < low) {
        outline.append(
            String.format(
                Locale.ROOT,
                "M%.2f %.2fV%.2fH%.2fV%.2fZ",
                time.percent(at.startSeconds()),
                low,
                high,
                time.percent(end(at)),
                low));
      }
    }
    return TimeChart.path("area", name, outline);
  }

  /** The line has a gap where the tier served no request. */
  private String latencyLine(ServiceTier tier, ChartAxis axis) {
    StringBuilder line = new StringBuilder();
    double right = Double.NEGATIVE_INFINITY;
    for (Interval at : withRequests(tier)) {
      double left = time.percent(at.startSeconds());
      line.append(left - right < GAP_MIN ? 'L' : 'M');
      right = time.percent(end(at));
      line.append(
          String.format(Locale.ROOT, "%.2f %.2fH%.2f", left, y(axis, meanWait(at, tier)), right));
    }
    return TimeChart.path("line", ReportText.key(tier), line);
  }

  private String figure(
      String title, String detail, List<ServiceTier> tiers, ChartAxis axis, String paths) {
    String legend = tiers.stream().map(TimeCharts::legendEntry).collect(joining(" "));
    return new TimeChart(time, "time since the start", axis).figure(title, detail, legend, paths);
  }

  private List<Interval> withRequests(ServiceTier tier) {
    return intervals.stream().filter(at -> at.tier(tier).requests() > 0).toList();
  }

  private double max(ToDoubleFunction<Interval> value) {
    return intervals.stream().mapToDouble(value).max().orElseThrow();
  }

  private static double rate(Interval at, List<ServiceTier> tiers) {
    return tiers.stream().mapToLong(tier -> at.tier(tier).bytes()).sum() / at.seconds();
  }

  private static double meanWait(Interval at, ServiceTier tier) {
    return at.tier(tier).waitSeconds() / at.tier(tier).requests();
  }

  private static double end(Interval at) {
    return at.startSeconds() + at.seconds();
  }

  private static double y(ChartAxis axis, double value) {
    return 100 - axis.percent(value);
  }
}
