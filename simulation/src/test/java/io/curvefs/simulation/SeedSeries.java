package io.curvefs.simulation;

import static java.nio.file.StandardOpenOption.APPEND;
import static java.nio.file.StandardOpenOption.CREATE;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.stream.LongStream;

/** Runs seeds, continues after violations, and sums up what they exercised. */
final class SeedSeries {
  private static final int TRACES_MAX = 3;
  private static final int SUMMARY_CHARACTERS_MAX = 200;

  /** Has a line for each series. bin/test deletes it before a run, and prints it afterwards. */
  private static final Path SUMMARY = Path.of("target", "simulation", "summary.txt");

  private final long startNanos = System.nanoTime();
  private final Duration startCpuTime = cpuTime();
  private final SortedMap<String, Long> counters = new TreeMap<>();
  private final List<SeedRun> failed = new ArrayList<>();
  private int schedules;
  private long events;
  private Duration simulated = Duration.ZERO;

  void run(long seed) throws IOException {
    add(SeedRun.of(seed));
  }

  /** A simulation uses only one core, and shares no state with another. */
  void runTwoAtOnce(LongStream seeds) throws IOException {
    ExecutorService threads = Executors.newFixedThreadPool(2);
    try {
      for (CompletableFuture<SeedRun> run :
          seeds
              .mapToObj(seed -> CompletableFuture.supplyAsync(() -> SeedRun.of(seed), threads))
              .toList()) {
        add(run.join());
      }
    } finally {
      threads.shutdownNow();
    }
  }

  private void add(SeedRun run) throws IOException {
    long seed = run.seed();
    System.out.printf(
        Locale.ROOT,
        "seed %d: %d simulated s, %d events%n",
        seed,
        run.simulated().toSeconds(),
        run.events());
    schedules++;
    events += run.events();
    simulated = simulated.plus(run.simulated());
    run.counters().forEach((name, count) -> counters.merge(name, count, Long::sum));
    if (run.violation() != null) {
      failed.add(run);
      System.out.printf(
          Locale.ROOT, "after %d s: %s%n", elapsed().toSeconds(), run.report().getMessage());
      if (failed.size() <= TRACES_MAX && SeedRun.traced(seed).traceHash() != run.traceHash()) {
        throw new AssertionError("seed " + seed + " fails and does not replay", run.violation());
      }
    }
  }

  Duration elapsed() {
    return Duration.ofNanos(System.nanoTime() - startNanos);
  }

  private static Duration cpuTime() {
    return ProcessHandle.current().info().totalCpuDuration().orElse(Duration.ZERO);
  }

  SortedMap<String, Long> counters() {
    return counters;
  }

  String progress() {
    double minutes = (double) elapsed().toMillis() / 60_000;
    return String.format(
        Locale.ROOT,
        "%d schedules, %d violations in %.1f min (%d s of CPU time); per minute: %.0f schedules, %.1f simulated hours,"
            + " %.0f events",
        schedules,
        failed.size(),
        minutes,
        cpuTime().minus(startCpuTime).toSeconds(),
        schedules / minutes,
        (double) simulated.toSeconds() / 3600 / minutes,
        (double) events / minutes);
  }

  /** Prints the totals, and fails with the first violation and a list of the others. */
  void finish() throws IOException {
    Files.createDirectories(SUMMARY.getParent());
    Files.writeString(SUMMARY, progress() + "\n", CREATE, APPEND);
    System.out.println(progress() + "\n" + counters);
    if (failed.isEmpty()) {
      return;
    }
    AssertionError first = failed.get(0).report();
    StringBuilder text = new StringBuilder(first.getMessage()).append('\n').append(progress());
    for (SeedRun other : failed.subList(1, failed.size())) {
      String summary = other.violation().getMessage().replace('\n', ' ');
      text.append('\n').append(summary, 0, Math.min(summary.length(), SUMMARY_CHARACTERS_MAX));
    }
    throw new AssertionError(text.toString(), first.getCause());
  }
}
