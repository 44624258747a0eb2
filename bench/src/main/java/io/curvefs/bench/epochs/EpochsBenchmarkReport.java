package io.curvefs.bench.epochs;

import io.curvefs.cli.bench.Quantiles;
import io.curvefs.cli.quickstart.TrainingDataset;
import io.curvefs.cli.terminal.TextTable;
import io.curvefs.client.text.ByteSize;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.OptionalDouble;

/** Results of the epochs benchmark, as text or JSON. Confined to the measuring thread. */
public final class EpochsBenchmarkReport {
  private final EpochsBenchmarkOptions options;
  private final long bytes;
  private final Map<EpochWorkload, Map<EpochCacheScenario, List<EpochResult>>> passes =
      new EnumMap<>(EpochWorkload.class);
  private double seconds;

  EpochsBenchmarkReport(EpochsBenchmarkOptions options, TrainingDataset set) {
    this.options = options;
    this.bytes = set.bytes();
  }

  void add(EpochWorkload workload, EpochCacheScenario source, EpochResult pass) {
    passes
        .computeIfAbsent(workload, w -> new EnumMap<>(EpochCacheScenario.class))
        .computeIfAbsent(source, s -> new ArrayList<>())
        .add(pass);
  }

  /** Records the duration of the whole benchmark. */
  void end(double newSeconds) {
    seconds = newSeconds;
  }

  private List<EpochResult> passes(EpochWorkload workload, EpochCacheScenario source) {
    return passes.getOrDefault(workload, Map.of()).getOrDefault(source, List.of());
  }

  /** Returns the total size of the files and records that differed from the data written. */
  public long wrongBytes() {
    return passes.values().stream()
        .flatMap(sources -> sources.values().stream())
        .flatMap(List::stream)
        .mapToLong(EpochResult::wrongBytes)
        .sum();
  }

  /** Returns the median of the per-round throughput ratios. */
  private OptionalDouble ratio(EpochWorkload workload, EpochCacheScenario source) {
    EpochCacheScenario other = source.baseline();
    if (other == null) {
      return OptionalDouble.empty();
    }
    return Quantiles.medianRatio(
        byteRates(passes(workload, source)), byteRates(passes(workload, other)));
  }

  private static List<Double> byteRates(List<EpochResult> rounds) {
    return rounds.stream().map(EpochResult::bytesPerSecond).toList();
  }

  private static double bytesPerSecond(List<EpochResult> rounds) {
    return Quantiles.median(byteRates(rounds));
  }

  private static double readsPerSecond(List<EpochResult> rounds) {
    return Quantiles.median(rounds.stream().map(EpochResult::readsPerSecond).toList());
  }

  private static long s3Gets(List<EpochResult> rounds) {
    return rounds.stream().mapToLong(EpochResult::s3Gets).sum();
  }

  /** Returns the human-readable report, with one table per workload. */
  public String text() {
    StringBuilder text = new StringBuilder();
    text.append(
        "%d files of 4 to 200 KiB and %d of %s, %s in all; %d readers, %d warmup threads, S3 with %d ms latency%s, seed %d.%n"
            .formatted(
                options.shape().samples(),
                options.shape().shards(),
                ByteSize.text(options.shape().shardBytes()),
                ByteSize.text(bytes),
                options.readers(),
                options.warmupThreads(),
                options.latencyMillis(),
                options.s3BytesPerSecond() == 0
                    ? ""
                    : " and " + ByteSize.text(options.s3BytesPerSecond()) + "/s",
                options.seed()));
    text.append(
        "Shuffled epochs, each in an order of its own; medians of %d rounds where warm; %d wrong bytes; %.0f s.%n"
            .formatted(options.rounds(), wrongBytes(), seconds));
    for (EpochWorkload workload : passes.keySet()) {
      text.append('\n').append(table(workload));
    }
    return text.toString();
  }

  private TextTable table(EpochWorkload workload) {
    String what = workload.title().toUpperCase(Locale.ROOT);
    TextTable table = new TextTable(what, "READS/S", "MIB/S", "S3 GETS", "RATIO", "TO");
    for (EpochCacheScenario source : EpochCacheScenario.values()) {
      List<EpochResult> rounds = passes(workload, source);
      EpochCacheScenario other = source.baseline();
      OptionalDouble ratio = ratio(workload, source);
      table.row(
          source.title(),
          "%.0f".formatted(readsPerSecond(rounds)),
          "%.1f".formatted(bytesPerSecond(rounds) / (1 << 20)),
          s3Gets(rounds),
          ratio.isPresent() ? "%.2f".formatted(ratio.getAsDouble()) : "",
          other == null ? "" : other.title());
    }
    return table;
  }

  /** The JSON output. Its keys are stable; docs/reference/benchmarks.md explains them. */
  public Map<String, Object> values() {
    Map<String, Object> values = new LinkedHashMap<>();
    values.put("files", options.shape().samples());
    values.put("large_files", options.shape().shards());
    values.put("large_file_bytes", options.shape().shardBytes());
    values.put("bytes", bytes);
    values.put("readers", options.readers());
    values.put("warmup_threads", options.warmupThreads());
    values.put("rounds", options.rounds());
    values.put("latency_millis", options.latencyMillis());
    values.put("s3_bytes_per_second", options.s3BytesPerSecond());
    values.put("seed", options.seed());
    values.put("seconds", seconds);
    values.put("wrong_bytes", wrongBytes());
    for (EpochWorkload workload : passes.keySet()) {
      for (EpochCacheScenario source : EpochCacheScenario.values()) {
        List<EpochResult> rounds = passes(workload, source);
        String key = workload.keyPrefix() + source.key();
        values.put(key + "_reads_per_second", readsPerSecond(rounds));
        values.put(key + "_bytes_per_second", bytesPerSecond(rounds));
        values.put(key + "_s3_gets", s3Gets(rounds));
        ratio(workload, source)
            .ifPresent(ratio -> values.put(workload.keyPrefix() + source.ratioKey(), ratio));
      }
      values.put(
          workload.keyPrefix() + "warm_epoch_s3_gets",
          s3Gets(passes(workload, EpochCacheScenario.WARM_DISK))
              + s3Gets(passes(workload, EpochCacheScenario.WARM_PAGE_CACHE)));
    }
    return values;
  }
}
