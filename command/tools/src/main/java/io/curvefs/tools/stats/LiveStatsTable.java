package io.curvefs.tools.stats;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.function.Function;
import java.util.function.IntSupplier;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Formats a mount's counters as one line per interval, in column groups like dstat(1). Groups for
 * optional features are hidden until they have data.
 */
public final class LiveStatsTable {
  /** The placeholder for a missing value. */
  private static final String NO_VALUE = "-";

  private static final String UNITS = "KMGTP";
  private static final int STEP = 1024;

  private record StatsColumn(String title, int width, Function<CounterSampleDelta, String> cell) {}

  /**
   * A group of columns under one title.
   *
   * @param shown whether the group has data to show
   */
  private record ColumnGroup(
      String title, Predicate<CounterSampleDelta> shown, List<StatsColumn> columns) {
    ColumnGroup(String title, List<StatsColumn> columns) {
      this(title, interval -> true, columns);
    }

    int width() {
      return columns.stream().mapToInt(StatsColumn::width).sum() + columns.size() - 1;
    }

    String line(Function<StatsColumn, String> text) {
      return columns.stream()
          .map(column -> padded(text.apply(column), column.width))
          .collect(Collectors.joining(" "));
    }
  }

  private static final List<ColumnGroup> COMMON =
      List.of(
          new ColumnGroup(
              "usage",
              List.of(
                  new StatsColumn("cpu%", 5, i -> number(i.perSecond("process.cpu.seconds") * 100)),
                  new StatsColumn("mem", 5, i -> size(i.now("process.resident.memory.bytes"))))),
          new ColumnGroup(
              "fuse",
              List.of(
                  rate("ops", "curvefs.fuse.operations"),
                  millis("ms", "curvefs.fuse.operations"),
                  bytes("read", "curvefs.fuse.bytes.read"),
                  bytes("write", "curvefs.fuse.bytes.written"))),
          new ColumnGroup(
              "meta",
              List.of(rate("ops", "curvefs.meta.requests"), millis("ms", "curvefs.meta.answers"))),
          new ColumnGroup("hit%", List.of(hits("mem", "memory"), hits("disk", "disk"))),
          new ColumnGroup(
              "memcached",
              List.of(
                  hits("hit%", "memcached"),
                  bytes("read", "curvefs.cache.bytes.served{tier=memcached}"),
                  bytes("sent", "curvefs.cache.bytes.stored{tier=memcached}"))),
          new ColumnGroup(
              "s3",
              List.of(
                  rate("get", "curvefs.s3.requests{verb=GET}"),
                  rate("put", "curvefs.s3.requests{verb=PUT}"),
                  bytes("recv", "curvefs.s3.bytes.received"),
                  bytes("sent", "curvefs.s3.bytes.sent"),
                  millis("ms", "curvefs.s3.answers"))),
          new ColumnGroup(
              "buffer",
              List.of(
                  new StatsColumn("used", 5, i -> size(i.now("curvefs.buffer.bytes.used"))),
                  new StatsColumn("max", 5, i -> size(i.now("curvefs.buffer.bytes.max"))),
                  rate("waits", "curvefs.buffer.waits"))),
          new ColumnGroup(
              "raft",
              List.of(rate("ent", "curvefs.raft.commits"), millis("ms", "curvefs.raft.commits"))));

  private static final ColumnGroup WRITEBACK =
      new ColumnGroup(
          "writeback",
          List.of(
              new StatsColumn("wait", 5, i -> size(i.now("curvefs.writeback.bytes"))),
              new StatsColumn("age s", 5, i -> number(i.now("curvefs.writeback.oldest.seconds")))));

  private static final ColumnGroup WARMUP =
      new ColumnGroup(
          "warmup",
          LiveStatsTable::isWarmed,
          List.of(
              bytes("moved", "curvefs.warmup.bytes"),
              new StatsColumn("jobs", 4, i -> number(i.now("curvefs.warmup.jobs")))));

  /** Shows for how many seconds the object store has been unavailable. */
  private static final ColumnGroup OUTAGE =
      new ColumnGroup(
          "s3 away",
          interval -> interval.now("curvefs.s3.outage.seconds") > 0,
          List.of(new StatsColumn("s", 7, i -> number(i.now("curvefs.s3.outage.seconds")))));

  /** The titles of the groups that a narrow terminal omits, in that order. */
  private static final List<String> OMITTED_FIRST =
      List.of("buffer", "raft", "usage", "memcached", "hit%", "meta");

  private final List<ColumnGroup> groups;
  private final IntSupplier columnsMax;

  /** Creates the table for a mount with or without a write-back journal. */
  public LiveStatsTable(boolean writeback, IntSupplier columnsMax) {
    this.columnsMax = columnsMax;
    List<ColumnGroup> all = new ArrayList<>(COMMON);
    if (writeback) {
      all.add(WRITEBACK);
    }
    all.add(WARMUP);
    all.add(OUTAGE);
    groups = List.copyOf(all);
  }

  private static boolean isWarmed(CounterSampleDelta interval) {
    return interval.now("curvefs.warmup.jobs") > 0
        || interval.now("curvefs.warmup.bytes") > 0
        || interval.now("curvefs.warmup.files{outcome=cached}") > 0;
  }

  private static StatsColumn rate(String title, String counter) {
    return new StatsColumn(title, 5, i -> number(i.perSecond(counter)));
  }

  private static StatsColumn bytes(String title, String counter) {
    return new StatsColumn(title, 5, i -> size(i.perSecond(counter)));
  }

  private static StatsColumn millis(String title, String timer) {
    return new StatsColumn(title, 5, i -> number(i.meanMillis(timer)));
  }

  private static StatsColumn hits(String title, String tier) {
    return new StatsColumn(title, 4, i -> number(i.hitPercent(tier)));
  }

  /**
   * Returns the two header lines: group titles and column titles. The header changes when the
   * visible groups do.
   */
  public String header(CounterSampleDelta interval) {
    String titles =
        shown(interval)
            .map(group -> centred(group.title, group.width()))
            .collect(Collectors.joining(" "));
    return titles + "\n" + line(interval, StatsColumn::title);
  }

  private String line(CounterSampleDelta interval, Function<StatsColumn, String> text) {
    return shown(interval).map(group -> group.line(text)).collect(Collectors.joining("|"));
  }

  private Stream<ColumnGroup> shown(CounterSampleDelta interval) {
    List<ColumnGroup> shown = new ArrayList<>(groups);
    shown.removeIf(group -> !group.shown.test(interval));
    int room = columnsMax.getAsInt();
    for (String title : OMITTED_FIRST) {
      if (shown.stream().mapToInt(group -> group.width() + 1).sum() - 1 > room) {
        shown.removeIf(group -> group.title.equals(title));
      }
    }
    return shown.stream();
  }

  /** Returns the line for one interval. Rates are per second. */
  public String row(CounterSampleDelta interval) {
    return line(interval, column -> column.cell.apply(interval));
  }

  private static String centred(String title, int width) {
    int left = Math.max(0, (width - title.length()) / 2);
    int right = Math.max(0, width - title.length() - left);
    return "-".repeat(left) + title + "-".repeat(right);
  }

  private static String padded(String text, int width) {
    return " ".repeat(Math.max(0, width - text.length())) + text;
  }

  /** Formats a number in at most five characters: 0, 0.25, 3.1, 417, 12K. */
  static String number(double value) {
    if (Double.isNaN(value)) {
      return NO_VALUE;
    }
    if (value == 0) {
      return "0";
    }
    if (value < 1) {
      return String.format(Locale.ROOT, "%.2f", value);
    }
    if (value < 10) {
      return String.format(Locale.ROOT, "%.1f", value);
    }
    return value < 99_999
        ? String.format(Locale.ROOT, "%.0f", value)
        : String.format(Locale.ROOT, "%.0fK", value / 1000);
  }

  /** Formats a size in at most five characters, in powers of 1024: 0, 512, 4.0K, 312M. */
  static String size(double bytes) {
    if (Double.isNaN(bytes)) {
      return NO_VALUE;
    }
    if (bytes < STEP) {
      return String.format(Locale.ROOT, "%.0f", bytes);
    }
    double value = bytes;
    int power = 0;
    while (value >= STEP && power < UNITS.length()) {
      value /= STEP;
      power++;
    }
    return String.format(
        Locale.ROOT, value < 10 ? "%.1f%s" : "%.0f%s", value, UNITS.charAt(power - 1));
  }
}
