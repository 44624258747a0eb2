package io.curvefs.e2e.ageing;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.LongSummaryStatistics;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.LongStream;

/** The measurements of consecutive cycles. A value that a cycle lacks is 0. */
record Samples(List<Map<String, Long>> cycles) {
  static final String SECONDS = "seconds";

  /** Appends lines of the cycle, a name and a value, separated by tabs. */
  static void append(Path file, int cycle, Map<String, Long> values) throws IOException {
    List<String> lines = new ArrayList<>();
    values.forEach((name, value) -> lines.add(cycle + "\t" + name + "\t" + value));
    Files.write(file, lines, StandardOpenOption.CREATE, StandardOpenOption.APPEND);
  }

  static Samples read(Path file) throws IOException {
    Map<String, Map<String, Long>> cycles = new LinkedHashMap<>();
    for (String line : Files.readAllLines(file)) {
      String[] fields = line.split("\t", 3);
      cycles
          .computeIfAbsent(fields[0], cycle -> new TreeMap<>())
          .put(fields[1], Long.valueOf(fields[2]));
    }
    return new Samples(List.copyOf(cycles.values()));
  }

  List<String> names(String pattern) {
    return cycles.stream()
        .flatMap(cycle -> cycle.keySet().stream())
        .distinct()
        .filter(Pattern.compile(pattern).asMatchPredicate())
        .sorted()
        .toList();
  }

  LongStream values(String name) {
    return cycles.stream().mapToLong(cycle -> cycle.getOrDefault(name, 0L));
  }

  /** Drops the first quarter, in which caches and pools fill. */
  Samples afterWarmUp() {
    return new Samples(cycles.subList(cycles.size() / 4, cycles.size()));
  }

  /** Returns whether all values in the last third of the cycles exceed all in the first. */
  boolean endsHigher(String name) {
    return third(0, name).getMax() < third(2, name).getMin();
  }

  /**
   * Returns whether a value ends higher, and its minimum rises from each third to the next. A leak
   * does that, unlike work in progress or a lazy initialization.
   */
  boolean grows(String name) {
    long middle = third(1, name).getMin();
    return endsHigher(name) && third(0, name).getMin() < middle && middle < third(2, name).getMin();
  }

  private LongSummaryStatistics third(int index, String name) {
    long count = cycles.size();
    return values(name).limit(count * (index + 1) / 3).skip(count * index / 3).summaryStatistics();
  }

  /** Returns the slope of the least-squares line. */
  double slopePerHour(String name) {
    long[] seconds = values(SECONDS).toArray();
    long[] values = values(name).toArray();
    double middle = values(SECONDS).average().orElseThrow();
    double covariance = 0;
    double variance = 0;
    for (int i = 0; i < values.length; i++) {
      covariance += (seconds[i] - middle) * (values[i] - values[0]);
      variance += (seconds[i] - middle) * (seconds[i] - middle);
    }
    return 3600 * covariance / variance;
  }

  String describe(String name) {
    long[] values = values(name).toArray();
    return "%-36s %9d to %9d, %+10.1f an hour"
        .formatted(name, values[0], values[values.length - 1], slopePerHour(name));
  }
}
