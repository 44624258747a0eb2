package io.curvefs.tools.quickstart;

import io.curvefs.cli.terminal.TextTable;
import io.curvefs.client.control.MountControlClient;
import io.curvefs.tools.bench.KernelPageCacheDropper;
import io.curvefs.tools.bench.MountRequestCounts;
import io.curvefs.tools.bench.MountResourceSampler;
import io.curvefs.tools.bench.MountResourceSampler.MountUsageSample;
import java.io.IOException;
import java.nio.file.Path;

/** Writes a training dataset to the mount, reads it for several epochs, and prints the results. */
final class QuickstartBenchmark {
  static final String DIRECTORY = "training";
  private static final long SEED = 1;
  private static final int THREADS_MAX = 4;

  private final MountControlClient mount;
  private final MountResourceSampler probe;
  private final TrainingDataset dataset =
      new TrainingDataset(SEED, TrainingDataset.DatasetShape.QUICKSTART);
  private final TextTable table =
      new TextTable(
          "PHASE", "FILES/S", "MIB/S", "S3 PUT", "S3 GET", "METADATA", "CPU", "OPERATIONS");

  QuickstartBenchmark(Path directory) throws IOException {
    mount = MountControlClient.containing(directory);
    probe = new MountResourceSampler(mount);
  }

  void run() throws IOException {
    int threads = Math.min(THREADS_MAX, Math.max(2, Runtime.getRuntime().availableProcessors()));
    System.out.printf(
        "%nTraining dataset: %d files, %d MiB, written and read by %d threads; all reads"
            + " are verified.%n",
        dataset.samples().size(), dataset.bytes() >> 20, threads);
    try (TrainingDatasetFiles copy =
        new TrainingDatasetFiles(dataset, mount.root().resolve(DIRECTORY), threads)) {
      if (copy.isComplete()) {
        System.out.println("The dataset exists from an earlier run, so it is only read this time.");
      } else {
        measure("write", copy::write);
      }
      probe.makeCold();
      measure("cold", () -> copy.read(1));
      KernelPageCacheDropper.drop(copy.files());
      measure("warm, client's caches", () -> copy.read(2));
      measure("warm, page cache", () -> copy.read(3));
    }
    System.out.printf("%n%s%n", table);
    System.out.println(
        "cold: every cache of the mount was dropped; data comes from the object store");
    System.out.println(
        "warm, client's caches: the page cache was dropped; data comes from the memory"
            + " and disk caches");
    System.out.println("warm, page cache: read again immediately; data comes from the kernel");
  }

  @FunctionalInterface
  private interface BenchmarkPhase {
    /** Runs the phase and returns its duration in seconds. */
    double run() throws IOException;
  }

  private void measure(String title, BenchmarkPhase phase) throws IOException {
    MountUsageSample before = probe.read();
    double seconds = phase.run();
    System.out.printf("  %s: %.1f s%n", title, seconds);
    MountUsageSample cost = probe.read().since(before);
    MountRequestCounts requests = cost.requests();
    table.row(
        title,
        "%.0f".formatted(dataset.samples().size() / seconds),
        "%.1f".formatted(dataset.bytes() / seconds / (1 << 20)),
        Long.toString(requests.s3("PUT")),
        Long.toString(requests.s3("GET")),
        Long.toString(requests.metadataTotal()),
        "%.1f s".formatted(cost.cpuSeconds()),
        requests.metadataText());
  }
}
