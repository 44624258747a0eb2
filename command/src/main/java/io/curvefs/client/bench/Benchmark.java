package io.curvefs.client.bench;

import io.curvefs.client.bench.Results.Place;
import io.curvefs.client.bench.Results.Series;
import io.curvefs.client.installation.Cleanup;
import io.curvefs.client.installation.Trees;
import io.curvefs.client.terminal.LiveBar;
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
public final class Benchmark implements AutoCloseable {
  /** The operations whose throughput the object store limits. */
  static final List<Item> RAW_ITEMS = List.of(Item.BIG_WRITE, Item.BIG_READ_COLD);

  private final BenchOptions options;
  private final Crew crew = new Crew();
  private final Cleanup open = new Cleanup();
  private final Target directory;
  private final @Nullable Target baseline;
  private final @Nullable RawS3 raw;

  /**
   * Prepares the targets.
   *
   * @throws IOException if a directory cannot be used; nothing is left behind
   */
  public Benchmark(BenchOptions options) throws IOException {
    this.options = options;
    boolean ready = false;
    try {
      Path baselinePath = options.baseline();
      if (baselinePath != null && Files.isSameFile(options.directory(), baselinePath)) {
        throw new IllegalArgumentException(
            "--baseline must differ from the directory being measured");
      }
      directory = Target.in(options.directory(), open);
      baseline = baselinePath == null ? null : Target.in(baselinePath, open);
      raw = options.rawS3() == null ? null : open.add(new RawS3(options.rawS3(), crew));
      open.add(crew); // closed before the targets that it uses
      ready = true;
    } finally {
      if (!ready) {
        close();
      }
    }
  }

  /** Runs all measurements once. */
  public Report run() throws IOException {
    int places = baseline == null ? 1 : 2;
    int rawSteps = raw == null ? 0 : RAW_ITEMS.size();
    int rounds = options.rounds() * options.crews().size() + 1;
    long steps = (long) rounds * (Item.values().length * places + rawSteps);
    Results results = new Results();
    try (LiveBar progress = LiveBar.withEta("bench", steps)) {
      round(new Round(options.warmUp(), options.threads(), 0, new Results()), progress);
      for (int number = 1; number <= options.rounds(); number++) {
        for (int threads : options.crews()) {
          round(new Round(options, threads, number, results), progress);
        }
      }
    }
    long peak = directory.probe() == null ? 0 : directory.probe().residentBytesPeak();
    return new Report(options, directory, baseline, results, peak);
  }

  /**
   * One run of every operation.
   *
   * @param number round number from 1; 0 for the warm-up that gets all processes JIT-compiled and
   *     connected
   */
  private record Round(BenchOptions options, int threads, int number, Results results) {
    String title(String step) {
      return (number == 0 ? "warm-up: " : "round " + number + " of " + options.rounds() + ": ")
          + Benchmark.title(step, threads);
    }

    long bigBytes() {
      return options.bigFileBytes() * threads;
    }
  }

  /** The files of one round on one target. */
  private record Share(Place place, Target target, Path files, FileWork work) {}

  private void round(Round round, LiveBar progress) throws IOException {
    long seed = options.seed() + 1_000L * round.number + round.threads;
    FileWork work = new FileWork(round.options, round.threads, seed);
    List<Share> shares = new ArrayList<>();
    shares.add(share(Place.DIRECTORY, directory, round, work));
    if (baseline != null) {
      shares.add(share(Place.BASELINE, baseline, round, work));
    }
    if (round.number % 2 == 0) {
      Collections.reverse(shares);
    }
    RawS3.@Nullable Objects objects =
        raw == null ? null : new RawS3.Objects(seed, round.bigBytes());
    for (Item item : Item.values()) {
      for (Share share : shares) {
        if (raw != null && objects != null && share.place == Place.DIRECTORY) {
          measureRaw(raw, objects, item, round, progress);
        }
        measure(item, share, round, progress);
      }
    }
    for (Share share : shares) {
      Trees.remove(share.files);
    }
    if (raw != null) {
      raw.clear();
    }
  }

  private static Share share(Place place, Target target, Round round, FileWork work)
      throws IOException {
    String name = "round-" + round.number + "-threads-" + round.threads;
    Path files = target.files().resolve(name);
    work.prepare(files);
    return new Share(place, target, files, work);
  }

  private void measure(Item item, Share share, Round round, LiveBar progress) throws IOException {
    String step = round.title(share.target.directory() + ": " + item.title());
    progress.begin(step);
    if (item.cold()) {
      share.target.makeCold(share.work.files(item, share.files));
    }
    List<Latencies> latencies = new ArrayList<>();
    for (int thread = 0; thread < round.threads; thread++) {
      latencies.add(new Latencies(share.work.operations(item)));
    }
    MountProbe.Reading before = share.target.cost();
    double seconds =
        crew.run(
            round.threads,
            thread -> share.work.run(item, share.files, thread, latencies.get(thread)));
    MountProbe.Reading cost = share.target.cost().since(before);
    long amount =
        item.big() ? round.bigBytes() : latencies.stream().mapToLong(Latencies::count).sum();
    Measured measured = new Measured(amount / seconds, latencies, cost);
    round.results.add(share.place, new Series(item, round.threads), measured);
    progress.end(step + ": " + Report.rate(item, measured.perSecond()));
  }

  /** Measures the object store directly, before each operation whose throughput it limits. */
  private static void measureRaw(
      RawS3 raw, RawS3.Objects objects, Item item, Round round, LiveBar progress)
      throws IOException {
    if (!RAW_ITEMS.contains(item)) {
      return;
    }
    boolean write = item == Item.BIG_WRITE;
    String step = round.title("object store alone: " + (write ? "PUT" : "GET"));
    progress.begin(step);
    double rate = write ? raw.put(objects) : raw.get(objects);
    round.results.addRaw(new Series(item, round.threads), rate);
    progress.end(step + ": " + Report.rate(item, rate));
  }

  static String title(String item, int threads) {
    return item + (threads == 1 ? ", 1 thread" : ", " + threads + " threads");
  }

  /** Removes everything that the benchmark created. Idempotent. */
  @Override
  public void close() throws IOException {
    crew.close();
    open.close();
  }
}
