package io.curvefs.tools.status;

import static java.util.stream.Collectors.joining;

import io.curvefs.proto.JobRates;
import io.curvefs.tools.page.ChartAxis;
import io.curvefs.tools.page.TimeChart;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.function.DoubleFunction;
import java.util.function.ToDoubleFunction;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Records and plots the load of all jobs since the page was started. Its memory is bounded:
 * whenever it is full, it drops every second sample, and from then on takes half as many. Not
 * thread-safe.
 */
public final class ActivityHistory {
  private static final int SAMPLES_MAX = 1024;

  /** A longer interval between two samples means that the cluster did not report. */
  private static final Duration GAP_MIN = Duration.ofSeconds(30);

  private record Sample(double seconds, JobRates rates) {}

  /** A line of a plot. Its style is the CSS class of its colour. */
  private record Line(String style, String name, ToDoubleFunction<JobRates> value) {}

  private final List<Sample> samples = new ArrayList<>();
  private long offered;
  private int stride = 1;

  /** Records the rates at a time. It is ignored while the clock has been set back. */
  public void add(Instant time, JobRates rates) {
    double seconds = (double) time.toEpochMilli() / 1000;
    if (!samples.isEmpty() && seconds < samples.get(samples.size() - 1).seconds()) {
      return;
    }
    if (samples.size() == SAMPLES_MAX) {
      List<Sample> kept =
          IntStream.range(0, SAMPLES_MAX / 2).mapToObj(i -> samples.get(2 * i)).toList();
      samples.clear();
      samples.addAll(kept);
      stride *= 2;
    }
    if (offered++ % stride == 0) {
      samples.add(new Sample(seconds, rates));
    }
  }

  String charts() {
    if (samples.isEmpty()) {
      return "";
    }
    return "<div class=\"plots\">"
        + chart(
            "Throughput",
            ChartAxis::bytesPerSecond,
            new Line("disk", "from caches", JobRates::getCacheReadBytes),
            new Line("store", "from the store", JobRates::getStoreReadBytes),
            new Line("writes", "written", JobRates::getWrittenBytes))
        + chart(
            "Operations per second",
            ChartAxis::count,
            new Line("memory", "to mounts", JobRates::getRequests),
            new Line("metadata", "to metaservers", JobRates::getMetaRequests))
        + "</div>";
  }

  private String chart(String title, DoubleFunction<ChartAxis> axisUpTo, Line... lines) {
    double max =
        Stream.of(lines)
            .flatMapToDouble(line -> samples.stream().map(Sample::rates).mapToDouble(line.value()))
            .max()
            .orElseThrow();
    long first = (long) samples.get(0).seconds();
    long last = (long) Math.ceil(samples.get(samples.size() - 1).seconds());
    ChartAxis time = ChartAxis.clock(first, Math.max(last, first + GAP_MIN.toSeconds()));
    TimeChart chart = new TimeChart(time, "UTC", axisUpTo.apply(max));
    return chart.figure(
        title,
        "",
        Stream.of(lines)
            .map(line -> "<span class=\"key %s\">%s</span>".formatted(line.style(), line.name()))
            .collect(joining(" ")),
        Stream.of(lines).map(line -> path(chart, line)).collect(joining()));
  }

  private String path(TimeChart chart, Line line) {
    StringBuilder data = new StringBuilder();
    double previous = Double.NEGATIVE_INFINITY;
    for (Sample sample : samples) {
      boolean isGap = sample.seconds() - previous > (double) (stride * GAP_MIN.toSeconds());
      data.append(
          String.format(
              Locale.ROOT,
              isGap ? "M%.2f %.2fh0" : "L%.2f %.2f",
              chart.time().percent(sample.seconds()),
              100 - chart.axis().percent(line.value().applyAsDouble(sample.rates()))));
      previous = sample.seconds();
    }
    return TimeChart.path("line", line.style(), data);
  }
}
