package io.curvefs.tools.bench;

import io.curvefs.cli.terminal.TextTable;
import io.curvefs.client.text.ByteSize;
import io.curvefs.tools.bench.BenchMeasurement.MeasurementSummary;
import io.curvefs.tools.bench.BenchResults.MeasurementSeries;
import io.curvefs.tools.bench.BenchResults.TargetRole;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.OptionalDouble;
import org.jspecify.annotations.Nullable;

/** Results of the file system benchmark, as text or JSON. */
public record BenchReport(
    BenchOptions options,
    BenchTarget directory,
    @Nullable BenchTarget baseline,
    BenchResults results,
    long residentBytesPeak) {
  private static final List<BenchOperation> ITEMS = List.of(BenchOperation.values());

  static String rate(BenchOperation item, double perSecond) {
    return item.big() ? ByteSize.text(perSecond) + "/s" : "%.0f files/s".formatted(perSecond);
  }

  static String duration(long nanos) {
    if (nanos < 1_000_000) {
      return "%.0f us".formatted(nanos / 1e3);
    }
    return nanos < 1_000_000_000
        ? "%.1f ms".formatted(nanos / 1e6)
        : "%.2f s".formatted(nanos / 1e9);
  }

  // ---- text output ----

  /** Returns the human-readable tables, each ending with a newline. */
  public String text() {
    StringBuilder text = new StringBuilder();
    text.append(
        "Big file %s, %d small files of %s per thread. Rounds: %d; medians are reported.%n"
            .formatted(
                ByteSize.text(options.bigFileBytes()),
                options.smallFiles(),
                ByteSize.text(options.smallBytes()),
                options.rounds()));
    text.append("One operation is 1 MiB of a big file, or a whole small file.\n");
    place(text, TargetRole.DIRECTORY, directory);
    if (baseline != null) {
      place(text, TargetRole.BASELINE, baseline);
      text.append("\nRatios to %s\n".formatted(baseline.directory())).append(baselineRatios());
    }
    if (options.rawS3() != null) {
      text.append(
          "\nRatios to the object store alone (%d objects of %s in flight)%n"
              .formatted(RawS3Benchmark.IN_FLIGHT, ByteSize.text(RawS3Benchmark.OBJECT_BYTES)));
      text.append(rawRatios());
    }
    MountResourceSampler probe = directory.probe();
    if (probe != null) {
      text.append("\nCost to the mount, mean of the rounds\n").append(costs());
      text.append(
          "Mount process %d: %.1f s of CPU time in total, %s peak memory.%n"
              .formatted(probe.pid(), cpuSecondsAll(), ByteSize.text(residentBytesPeak)));
    }
    return text.toString();
  }

  private void place(StringBuilder text, TargetRole place, BenchTarget target) {
    text.append(
        "%n%s%s%nCold: %s.%n"
            .formatted(
                target.directory(),
                target.probe() == null ? "" : " (CurveFS)",
                target.coldExplanation()));
    List<String> headings = new ArrayList<>(List.of("ITEM"));
    for (int threads : options.threadCounts()) {
      headings.add(threads == 1 ? "1 THREAD" : threads + " THREADS");
      headings.add("MEDIAN");
      headings.add("P99");
    }
    TextTable table = new TextTable(headings);
    for (BenchOperation item : BenchOperation.values()) {
      List<String> cells = new ArrayList<>(List.of(item.title()));
      for (int threads : options.threadCounts()) {
        MeasurementSummary summary = results.summary(place, new MeasurementSeries(item, threads));
        cells.add(rate(item, summary.perSecond()));
        cells.add(duration(summary.medianNanos()));
        cells.add(duration(summary.p99Nanos()));
      }
      table.row(cells);
    }
    text.append(table);
  }

  private TextTable baselineRatios() {
    List<String> headings = new ArrayList<>(List.of("ITEM"));
    for (int threads : options.threadCounts()) {
      headings.add(threads == 1 ? "1 THREAD" : threads + " THREADS");
    }
    TextTable table = new TextTable(headings);
    for (BenchOperation item : BenchOperation.values()) {
      List<String> cells = new ArrayList<>(List.of(item.title()));
      for (int threads : options.threadCounts()) {
        cells.add(ratio(results.ratioToBaseline(new MeasurementSeries(item, threads))));
      }
      table.row(cells);
    }
    return table;
  }

  /** Returns every combination of operation and thread count. */
  private List<MeasurementSeries> series(List<BenchOperation> items) {
    return items.stream()
        .flatMap(
            item ->
                options.threadCounts().stream()
                    .map(threads -> new MeasurementSeries(item, threads)))
        .toList();
  }

  private TextTable rawRatios() {
    TextTable table = new TextTable("ITEM", "MOUNT", "OBJECT STORE", "RATIO");
    for (MeasurementSeries series : series(FileSystemBenchmark.RAW_S3_OPERATIONS)) {
      table.row(
          series.title(),
          rate(series.item(), results.summary(TargetRole.DIRECTORY, series).perSecond()),
          rate(series.item(), results.raw(series).orElse(0)),
          ratio(results.ratioToRaw(series)));
    }
    return table;
  }

  private static String ratio(OptionalDouble ratio) {
    return ratio.isPresent() ? "%.2f".formatted(ratio.getAsDouble()) : "-";
  }

  private TextTable costs() {
    TextTable table = new TextTable("ITEM", "CPU", "S3 PUT", "S3 GET", "METADATA", "OPERATIONS");
    for (MeasurementSeries series : series(ITEMS)) {
      MountResourceSampler.MountUsageSample cost =
          results.summary(TargetRole.DIRECTORY, series).cost();
      table.row(
          series.title(),
          "%.2f s".formatted(cost.cpuSeconds()),
          cost.requests().s3("PUT"),
          cost.requests().s3("GET"),
          cost.requests().metadataTotal(),
          cost.requests().metadataText());
    }
    return table;
  }

  private double cpuSecondsAll() {
    double seconds = 0;
    for (MeasurementSeries series : series(ITEMS)) {
      seconds +=
          results.summary(TargetRole.DIRECTORY, series).cost().cpuSeconds() * options.rounds();
    }
    return seconds;
  }

  // ---- JSON output ----

  /** Returns the JSON output, whose keys are stable. */
  public Map<String, Object> values() {
    Map<String, Object> values = new LinkedHashMap<>();
    values.put("big_file_bytes", options.bigFileBytes());
    values.put("small_files", options.smallFiles());
    values.put("small_file_bytes", options.smallBytes());
    values.put("threads", options.threads());
    values.put("rounds", options.rounds());
    values.put("seed", options.seed());
    values.put("directory", place(TargetRole.DIRECTORY, directory));
    if (baseline != null) {
      values.put("baseline", place(TargetRole.BASELINE, baseline));
    }
    MountResourceSampler probe = directory.probe();
    if (probe != null) {
      Map<String, Object> process = new LinkedHashMap<>();
      process.put("pid", probe.pid());
      process.put("cpu_seconds", cpuSecondsAll());
      process.put("peak_resident_bytes", residentBytesPeak);
      values.put("mount_process", process);
    }
    return values;
  }

  private Map<String, Object> place(TargetRole place, BenchTarget target) {
    Map<String, Object> values = new LinkedHashMap<>();
    values.put("path", target.directory().toString());
    values.put("curvefs", target.probe() != null);
    values.put("caches_dropped_by", target.probe() == null ? "posix_fadvise" : "curvefs");
    values.put("items", series(ITEMS).stream().map(series -> item(place, target, series)).toList());
    return values;
  }

  private Map<String, Object> item(TargetRole place, BenchTarget target, MeasurementSeries series) {
    MeasurementSummary summary = results.summary(place, series);
    String unit = series.item().big() ? "bytes_per_second" : "files_per_second";
    Map<String, Object> values = new LinkedHashMap<>();
    values.put("item", series.item().key());
    values.put("threads", series.threads());
    values.put(unit, summary.perSecond());
    values.put("rounds_" + unit, summary.rounds());
    values.put("latency_median_seconds", summary.medianNanos() / 1e9);
    values.put("latency_p99_seconds", summary.p99Nanos() / 1e9);
    if (place == TargetRole.DIRECTORY) {
      results.ratioToBaseline(series).ifPresent(ratio -> values.put("ratio_to_baseline", ratio));
      results.raw(series).ifPresent(rate -> values.put("raw_s3_bytes_per_second", rate));
      results.ratioToRaw(series).ifPresent(ratio -> values.put("ratio_to_raw_s3", ratio));
    }
    if (target.probe() != null) {
      MountRequestCounts requests = summary.cost().requests();
      values.put("mount_cpu_seconds", summary.cost().cpuSeconds());
      values.put("s3_requests", lowerCase(requests.s3()));
      values.put("s3_sent_bytes", requests.bytesSent());
      values.put("s3_received_bytes", requests.bytesReceived());
      values.put("metadata_requests", lowerCase(requests.metadata()));
    }
    return values;
  }

  private static Map<String, Double> lowerCase(Map<String, Double> values) {
    Map<String, Double> lower = new LinkedHashMap<>();
    values.forEach((name, value) -> lower.put(name.toLowerCase(Locale.ROOT), value));
    return lower;
  }
}
