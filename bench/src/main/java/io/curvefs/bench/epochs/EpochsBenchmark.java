package io.curvefs.bench.epochs;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cli.bench.KernelPageCacheDropper;
import io.curvefs.cli.quickstart.TrainingDataset;
import io.curvefs.cli.quickstart.TrainingDataset.SampleRange;
import io.curvefs.cli.quickstart.TrainingDatasetFiles;
import io.curvefs.client.text.ByteSize;
import io.curvefs.localcluster.LocalInstallation;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;

/**
 * Benchmarks training epochs on two mounts that simulate two hosts, with a local directory of the
 * same files as the baseline. Single use.
 */
public final class EpochsBenchmark {
  /** Timeout for each command run in the installation. */
  public static final Duration COMMAND_TIMEOUT = Duration.ofMinutes(60);

  private static final String DIRECTORY = "train";
  private static final String JIT_WARMUP_DIRECTORY = "practice";

  /** Seed multiplier that keeps adjacent seeds from producing the same read orders. */
  private static final long EPOCHS_MAX = 1_000;

  private final EpochsBenchmarkOptions options;
  private final LocalInstallation installation;
  private final EpochBenchmarkCluster cluster;
  private final TrainingDataset dataset;
  private final EpochsBenchmarkReport report;

  /** A simulated host and the dataset as accessed through its mount. */
  private record ReaderHost(SimulatedHost host, TrainingDatasetFiles copy) {}

  /** Epoch counter; gives each epoch a different read order. */
  private long epoch;

  /**
   * @param installation an installation with no processes started yet; the caller retains ownership
   */
  public EpochsBenchmark(EpochsBenchmarkOptions options, LocalInstallation installation)
      throws IOException {
    this.options = options;
    this.installation = installation;
    cluster = new EpochBenchmarkCluster(installation);
    dataset = new TrainingDataset(options.seed(), options.shape());
    report = new EpochsBenchmarkReport(options, dataset);
  }

  public EpochsBenchmarkReport run() throws IOException {
    installation.logStep("starting S3, metaserver, memcached");
    cluster.start(options, dataset.bytes());
    Map<String, Long> practice = writeAll();
    TrainingDatasetFiles local =
        write("local directory", Files.createDirectories(installation.path("local")));
    S3BaselineReader store =
        installation.own(new S3BaselineReader(cluster.bucket(), options.warmupThreads()));
    store.read(practice, nextShuffleSeed());
    Map<String, Long> objects = S3BaselineReader.listBlocks(cluster.objects());
    objects.keySet().removeAll(practice.keySet());

    ReaderHost first = reader("1");
    ReaderHost second = reader("2");
    for (EpochWorkload workload : EpochWorkload.values()) {
      List<SampleRange> parts = workload.parts(dataset);
      if (parts.isEmpty()) {
        continue; // the dataset has no large files
      }
      measureCold(workload, parts, first);
      measureSecondHost(workload, parts, first, second);
      measureWarm(workload, parts, first, local);
      measureS3Only(workload, store, objects);
      measureWithConcurrentWarmup(workload, parts, first);
    }
    installation.logStep("unmounting");
    second.host.close();
    first.host.close();
    report.end(installation.seconds());
    return report;
  }

  /**
   * Writes the datasets through a separate mount, because the reader mounts may be read-only.
   *
   * @return the objects of the JIT warmup dataset
   */
  private Map<String, Long> writeAll() throws IOException {
    SimulatedHost writer = cluster.mount("writer", "");
    try (TrainingDatasetFiles copy = jitWarmupFiles(writer)) {
      copy.write();
    }
    Map<String, Long> objects = S3BaselineReader.listBlocks(cluster.objects());
    write("mount", writer.root().resolve(DIRECTORY));
    writer.close();
    return objects;
  }

  private ReaderHost reader(String name) throws IOException {
    SimulatedHost host = cluster.mount(name, options.mountOptions());
    warmUpJit(host);
    return new ReaderHost(host, copy(host.root().resolve(DIRECTORY)));
  }

  private TrainingDatasetFiles jitWarmupFiles(SimulatedHost host) {
    TrainingDataset few = new TrainingDataset(options.seed() + 1, options.jitWarmupShape());
    return new TrainingDatasetFiles(
        few, host.root().resolve(JIT_WARMUP_DIRECTORY), options.readers());
  }

  private TrainingDatasetFiles copy(Path directory) {
    return installation.own(new TrainingDatasetFiles(dataset, directory, options.readers()));
  }

  private TrainingDatasetFiles write(String place, Path directory) throws IOException {
    TrainingDatasetFiles copy = copy(directory);
    installation.logStep("writing to the " + place);
    double seconds = copy.write();
    installation.logStep("written to the " + place + " in %.1f s".formatted(seconds));
    return copy;
  }

  /** Reads a small dataset until all processes are JIT-compiled and connected. Not measured. */
  private void warmUpJit(SimulatedHost host) throws IOException {
    try (TrainingDatasetFiles copy = jitWarmupFiles(host)) {
      for (int i = 0; i < options.jitWarmupRounds(); i++) {
        host.makeCold(); // except for memcached, which holds all data after the first round
        copy.read(nextShuffleSeed());
        host.makeDiskWarm(copy.files());
        copy.read(nextShuffleSeed());
      }
    }
    installation.logStep("warmed up the code on " + host.root());
  }

  private void measureCold(EpochWorkload workload, List<SampleRange> parts, ReaderHost first)
      throws IOException {
    cluster.flushMemcached();
    first.host.makeCold();
    add(workload, EpochCacheScenario.COLD, read(first, shuffled(parts)));
  }

  private void measureSecondHost(
      EpochWorkload workload, List<SampleRange> parts, ReaderHost first, ReaderHost second)
      throws IOException {
    // The first host populated memcached while reading; add the blocks that were dropped under
    // load.
    warmUp(first.host, parts, "memcached");
    second.host.makeCold();
    add(workload, EpochCacheScenario.SECOND_HOST, read(second, shuffled(parts)));
  }

  private void measureWarm(
      EpochWorkload workload, List<SampleRange> parts, ReaderHost first, TrainingDatasetFiles local)
      throws IOException {
    warmUp(first.host, parts, "disk");
    for (int round = 0; round < options.rounds(); round++) {
      // Alternate the order, so that drift in machine performance affects both equally.
      if (round % 2 == 0) {
        warmLocal(workload, parts, local);
        warmMounted(workload, parts, first);
      } else {
        warmMounted(workload, parts, first);
        warmLocal(workload, parts, local);
      }
    }
  }

  private void warmLocal(EpochWorkload workload, List<SampleRange> parts, TrainingDatasetFiles copy)
      throws IOException {
    KernelPageCacheDropper.dropMany(copy.files());
    add(workload, EpochCacheScenario.LOCAL_DISK, read(copy, shuffled(parts)));
    add(workload, EpochCacheScenario.LOCAL_PAGE_CACHE, read(copy, shuffled(parts)));
  }

  private void warmMounted(EpochWorkload workload, List<SampleRange> parts, ReaderHost reader)
      throws IOException {
    reader.host.makeDiskWarm(reader.copy.files());
    add(workload, EpochCacheScenario.WARM_DISK, read(reader, shuffled(parts)));
    add(workload, EpochCacheScenario.WARM_PAGE_CACHE, read(reader, shuffled(parts)));
  }

  private void measureS3Only(
      EpochWorkload workload, S3BaselineReader store, Map<String, Long> objects)
      throws IOException {
    Map<String, Long> some = new TreeMap<>(objects);
    some.values().removeIf(bytes -> !workload.hasObjectOf(bytes));
    add(workload, EpochCacheScenario.S3_ALONE, store.read(some, nextShuffleSeed()));
  }

  /**
   * Measures an epoch that starts as soon as a detached warmup is submitted and reads in the same
   * order. Only the epoch is timed.
   */
  private void measureWithConcurrentWarmup(
      EpochWorkload workload, List<SampleRange> parts, ReaderHost first) throws IOException {
    cluster.flushMemcached();
    first.host.makeCold();
    List<SampleRange> order = shuffled(parts);
    String job = warmUp(first.host, order, "disk", "--detached").strip();
    EpochResult pass = read(first, order);
    installation.run(
        installation.curvefs("warmup", "status", job, "--watch", "--mount", first.host.root()));
    add(workload, EpochCacheScenario.WARMUP_AHEAD, pass);
  }

  /**
   * Prefetches the files that contain these parts into a cache tier.
   *
   * @param more additional command options
   * @return the command's output
   */
  @CanIgnoreReturnValue
  private String warmUp(SimulatedHost host, List<SampleRange> order, String tier, String... more)
      throws IOException {
    Set<String> names = new LinkedHashSet<>();
    for (SampleRange part : order) {
      names.add(host.root().resolve(DIRECTORY).resolve(part.sample().name()).toString());
    }
    Path list = Files.write(installation.path("list"), names);
    List<String> add = installation.curvefs("warmup", "add", "--filelist", list, "--storage", tier);
    return installation.run(add, "--threads", options.warmupThreads(), List.of(more));
  }

  private long nextShuffleSeed() {
    return options.seed() * EPOCHS_MAX + epoch++;
  }

  private List<SampleRange> shuffled(List<SampleRange> parts) {
    return TrainingDatasetFiles.shuffled(parts, nextShuffleSeed());
  }

  private EpochResult read(ReaderHost reader, List<SampleRange> order) throws IOException {
    long before = reader.host.requests().s3("GET");
    EpochResult pass = read(reader.copy, order);
    return pass.withS3Gets(reader.host.requests().s3("GET") - before);
  }

  private EpochResult read(TrainingDatasetFiles copy, List<SampleRange> order) throws IOException {
    TrainingDatasetFiles.ReadPassResult read = copy.read(order);
    long bytes = order.stream().mapToLong(SampleRange::bytes).sum();
    if (read.firstWrong() != null) {
      installation.logStep("WRONG BYTES: " + read.firstWrong());
    }
    return new EpochResult(read.seconds(), order.size(), bytes, 0, read.wrongBytes());
  }

  private void add(EpochWorkload workload, EpochCacheScenario source, EpochResult pass) {
    report.add(workload, source, pass);
    installation.logStep(
        "%s: %s: %.0f /s, %s/s, %d S3 GETs"
            .formatted(
                workload.title(),
                source.title(),
                pass.readsPerSecond(),
                ByteSize.text(pass.bytesPerSecond()),
                pass.s3Gets()));
  }
}
