package io.curvefs.bench;

import io.curvefs.bench.epochs.EpochsBenchmark;
import io.curvefs.bench.epochs.EpochsBenchmarkOptions;
import io.curvefs.bench.epochs.EpochsBenchmarkReport;
import io.curvefs.cli.quickstart.TrainingDataset.DatasetShape;
import io.curvefs.cli.support.JsonOutput;
import io.curvefs.client.text.ByteSize;
import io.curvefs.localcluster.LocalInstallation;
import java.io.IOException;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** The command that {@code bench/epochs} runs after installing and building. */
@Command(
    name = "epochs",
    hidden = true,
    description = {
      "Measure shuffled epochs over a training dataset on a temporary cluster: S3 with added latency,",
      "a metaserver, memcached and two mounts. Reads run cold, behind a warmup, on a second host from",
      "memcached, from the disk cache and from the page cache, with a local directory as the baseline. All data",
      "is verified. Takes eight minutes on two cores. Stops and removes everything that it started."
    },
    mixinStandardHelpOptions = true)
final class EpochsBenchmarkCommand implements Callable<Integer> {
  private static final String IMMUTABLE_DATASET_OPTIONS =
      "ro,attr_timeout=3600,entry_timeout=3600,open_cache=3600";

  private static final int DIRECTORIES_MAX = 100;
  private static final int LARGE_BYTES_MIN = 1 << 20;
  private static final int LARGE_BYTES_MAX = 1 << 30;

  @Option(
      names = "--short",
      description = "Use 4000 small files and large files of 128 MiB; takes less than ten minutes.")
  private boolean brief;

  @Option(
      names = "--files",
      paramLabel = "N",
      description = "Number of small files. Default: 20000; with --short 4000")
  private @Nullable Integer files;

  @Option(
      names = "--large-files",
      paramLabel = "N",
      defaultValue = "4",
      description = "Number of large files. Default: ${DEFAULT-VALUE}")
  private int largeFiles;

  @Option(
      names = "--large-size",
      paramLabel = "SIZE",
      description = "Size of each large file. Default: 256M; with --short 128M")
  private @Nullable String largeSize;

  @Option(
      names = "--readers",
      paramLabel = "N",
      defaultValue = "8",
      description = "Number of reader threads. Default: ${DEFAULT-VALUE}")
  private int readers;

  @Option(
      names = "--warmup-threads",
      paramLabel = "N",
      defaultValue = "16",
      description =
          "Number of threads of the warmup and of the S3-only baseline. Default: ${DEFAULT-VALUE}")
  private int warmupThreads;

  @Option(
      names = "--rounds",
      paramLabel = "N",
      defaultValue = "3",
      description =
          "Number of rounds of warm epochs; the median is reported. Default: ${DEFAULT-VALUE}")
  private int rounds;

  @Option(
      names = "--latency-millis",
      paramLabel = "N",
      defaultValue = "20",
      description = "Latency that S3 adds to each request. Default: ${DEFAULT-VALUE}")
  private int latencyMillis;

  @Option(
      names = "--s3-bandwidth",
      paramLabel = "SIZE",
      defaultValue = "256M",
      description =
          "S3 bandwidth in bytes per second; 0: no limit. Default: ${DEFAULT-VALUE}, about 2 Gbit/s")
  private String s3Bandwidth;

  @Option(
      names = "--mount-options",
      paramLabel = "OPT,...",
      description =
          "Mount options of the readers. Default: those for an immutable dataset, passthrough,"
              + IMMUTABLE_DATASET_OPTIONS
              + "; no_open instead of passthrough on kernels older than 6.9. With 'defaults',"
              + " lookups, attributes and opens are requested from the mount.")
  private @Nullable String mountOptions;

  @Option(
      names = "--seed",
      paramLabel = "N",
      defaultValue = "1",
      description = "Random seed for file contents and read order. Default: ${DEFAULT-VALUE}")
  private long seed;

  @Mixin private WorkDirectoryOptions workDirectory;

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  @Override
  public Integer call() throws IOException {
    EpochsBenchmarkReport report;
    EpochsBenchmarkOptions options = options();
    try (LocalInstallation installation =
        workDirectory.open("epochs", EpochsBenchmark.COMMAND_TIMEOUT)) {
      report = new EpochsBenchmark(options, installation).run();
    }
    if (json) {
      JsonOutput.print(report.values());
    } else {
      System.out.print(report.text());
    }
    if (report.wrongBytes() > 0) {
      throw new IOException(report.wrongBytes() + " bytes read differ from the data written");
    }
    return 0;
  }

  private EpochsBenchmarkOptions options() {
    int samples = files != null ? files : brief ? 4_000 : 20_000;
    String shardBytes = largeSize != null ? largeSize : brief ? "128M" : "256M";
    DatasetShape shape =
        new DatasetShape(
            samples, Math.min(DIRECTORIES_MAX, samples), largeFiles, largeBytes(shardBytes));
    return new EpochsBenchmarkOptions(
        shape,
        readers,
        warmupThreads,
        rounds,
        latencyMillis,
        ByteSize.parse("--s3-bandwidth", s3Bandwidth),
        mountOptions != null ? mountOptions : fastestMountOptions(),
        seed);
  }

  private static String fastestMountOptions() {
    String[] version = System.getProperty("os.version").split("\\D", 3);
    int kernel = 1000 * Integer.parseInt(version[0]) + Integer.parseInt(version[1]);
    return (kernel >= 6009 ? "passthrough," : "no_open,") + IMMUTABLE_DATASET_OPTIONS;
  }

  private static int largeBytes(String text) {
    long bytes = ByteSize.parse("--large-size", text);
    if (bytes < LARGE_BYTES_MIN || bytes > LARGE_BYTES_MAX) {
      throw new IllegalArgumentException("--large-size must be 1M to 1G, not " + text);
    }
    return (int) bytes;
  }
}
