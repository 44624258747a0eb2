package io.curvefs.tools.bench;

import io.curvefs.cli.terminal.TerminalProgressBar;
import io.curvefs.client.process.ShutdownCloser;
import io.curvefs.runtime.io.DirectoryTrees;
import io.curvefs.tools.bench.BenchResults.MeasurementSeries;
import io.curvefs.tools.bench.BenchResults.TargetRole;
import io.curvefs.tools.bench.MountResourceSampler.MountUsageSample;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Runs the file system benchmark. Each operation is measured on all targets back to back, over
 * several rounds that alternate the order, so that drift in machine performance affects all targets
 * equally. A small warm-up round is not measured. All created files are removed in every case,
 * including Ctrl-C.
 */
public final class FileSystemBenchmark implements AutoCloseable {
  /** The operations whose throughput the object store limits. */
  static final List<BenchOperation> RAW_S3_OPERATIONS =
      List.of(BenchOperation.BIG_WRITE, BenchOperation.BIG_READ_COLD);

  private final BenchOptions options;
  private final ParallelRunner workers = new ParallelRunner();
  private final ShutdownCloser cleanup = new ShutdownCloser();
  private final BenchTarget directory;
  private final @Nullable BenchTarget baseline;
  private final @Nullable RawS3Benchmark raw;

  /**
   * Prepares the targets.
   *
   * @throws IOException if a directory cannot be used; nothing is left behind
   */
  public FileSystemBenchmark(BenchOptions options) throws IOException {
    this.options = options;
    boolean ready = false;
    try {
      Path baselinePath = options.baseline();
      if (baselinePath != null && Files.isSameFile(options.directory(), baselinePath)) {
        throw new IllegalArgumentException(
            "--baseline must differ from the directory being measured");
      }
      directory = BenchTarget.create(options.directory(), cleanup);
      baseline = baselinePath == null ? null : BenchTarget.create(baselinePath, cleanup);
      raw =
          options.rawS3() == null
              ? null
              : cleanup.add(new RawS3Benchmark(options.rawS3(), workers));
      cleanup.add(workers); // closed before the targets that it uses
      ready = true;
    } finally {
      if (!ready) {
        close();
      }
    }
  }

  public BenchReport run() throws IOException {
    int places = baseline == null ? 1 : 2;
    int rawSteps = raw == null ? 0 : RAW_S3_OPERATIONS.size();
    int rounds = options.rounds() * options.threadCounts().size() + 1;
    long steps = (long) rounds * (BenchOperation.values().length * places + rawSteps);
    BenchResults results = new BenchResults();
    try (TerminalProgressBar progress = TerminalProgressBar.withEta("bench", steps)) {
      round(new BenchRound(options.warmUp(), options.threads(), 0, new BenchResults()), progress);
      for (int number = 1; number <= options.rounds(); number++) {
        for (int threads : options.threadCounts()) {
          round(new BenchRound(options, threads, number, results), progress);
        }
      }
    }
    long peak = directory.probe() == null ? 0 : directory.probe().residentBytesPeak();
    return new BenchReport(options, directory, baseline, results, peak);
  }

  /**
   * One run of every operation.
   *
   * @param number round number from 1; 0 for the warm-up that gets all processes JIT-compiled and
   *     connected
   */
  private record BenchRound(BenchOptions options, int threads, int number, BenchResults results) {
    String title(String step) {
      return (number == 0 ? "warm-up: " : "round " + number + " of " + options.rounds() + ": ")
          + FileSystemBenchmark.title(step, threads);
    }

    long bigBytes() {
      return options.bigFileBytes() * threads;
    }
  }

  /** The files of one round on one target. */
  private record TargetFileSet(
      TargetRole place, BenchTarget target, Path files, BenchFileWorkload work) {}

  private void round(BenchRound round, TerminalProgressBar progress) throws IOException {
    long seed = options.seed() + 1_000L * round.number + round.threads;
    BenchFileWorkload work = new BenchFileWorkload(round.options, round.threads, seed);
    List<TargetFileSet> shares = new ArrayList<>();
    shares.add(prepareFiles(TargetRole.DIRECTORY, directory, round, work));
    if (baseline != null) {
      shares.add(prepareFiles(TargetRole.BASELINE, baseline, round, work));
    }
    if (round.number % 2 == 0) {
      Collections.reverse(shares);
    }
    RawS3Benchmark.@Nullable TestObjectSet objects =
        raw == null ? null : new RawS3Benchmark.TestObjectSet(seed, round.bigBytes());
    for (BenchOperation item : BenchOperation.values()) {
      for (TargetFileSet share : shares) {
        if (raw != null && objects != null && share.place == TargetRole.DIRECTORY) {
          measureRaw(raw, objects, item, round, progress);
        }
        measure(item, share, round, progress);
      }
    }
    for (TargetFileSet share : shares) {
      DirectoryTrees.remove(share.files);
    }
    if (raw != null) {
      raw.clear();
    }
  }

  private static TargetFileSet prepareFiles(
      TargetRole place, BenchTarget target, BenchRound round, BenchFileWorkload work)
      throws IOException {
    String name = "round-" + round.number + "-threads-" + round.threads;
    Path files = target.files().resolve(name);
    work.prepare(files);
    return new TargetFileSet(place, target, files, work);
  }

  private void measure(
      BenchOperation item, TargetFileSet share, BenchRound round, TerminalProgressBar progress)
      throws IOException {
    String step = round.title(share.target.directory() + ": " + item.title());
    progress.begin(step);
    if (item.cold()) {
      share.target.makeCold(share.work.files(item, share.files));
    }
    List<LatencyRecorder> latencies = new ArrayList<>();
    for (int thread = 0; thread < round.threads; thread++) {
      latencies.add(new LatencyRecorder(share.work.operations(item)));
    }
    MountUsageSample before = share.target.cost();
    double seconds =
        workers.run(
            round.threads,
            thread -> share.work.run(item, share.files, thread, latencies.get(thread)));
    MountUsageSample cost = share.target.cost().since(before);
    long amount =
        item.big() ? round.bigBytes() : latencies.stream().mapToLong(LatencyRecorder::count).sum();
    BenchMeasurement measured = new BenchMeasurement(amount / seconds, latencies, cost);
    round.results.add(share.place, new MeasurementSeries(item, round.threads), measured);
    progress.end(step + ": " + BenchReport.rate(item, measured.perSecond()));
  }

  /** Measures the object store directly, before each operation whose throughput it limits. */
  private static void measureRaw(
      RawS3Benchmark raw,
      RawS3Benchmark.TestObjectSet objects,
      BenchOperation item,
      BenchRound round,
      TerminalProgressBar progress)
      throws IOException {
    if (!RAW_S3_OPERATIONS.contains(item)) {
      return;
    }
    boolean write = item == BenchOperation.BIG_WRITE;
    String step = round.title("object store alone: " + (write ? "PUT" : "GET"));
    progress.begin(step);
    double rate = write ? raw.put(objects) : raw.get(objects);
    round.results.addRaw(new MeasurementSeries(item, round.threads), rate);
    progress.end(step + ": " + BenchReport.rate(item, rate));
  }

  static String title(String item, int threads) {
    return item + (threads == 1 ? ", 1 thread" : ", " + threads + " threads");
  }

  /** Removes everything that the benchmark created. Idempotent. */
  @Override
  public void close() throws IOException {
    workers.close();
    cleanup.close();
  }
}
