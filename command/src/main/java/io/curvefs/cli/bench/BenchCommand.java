package io.curvefs.cli.bench;

import io.curvefs.admin.support.JsonOutput;
import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.client.text.ByteSize;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.AddressingStyleDetector;
import io.curvefs.runtime.io.LocalFiles;
import io.curvefs.tools.bench.BenchOptions;
import io.curvefs.tools.bench.BenchReport;
import io.curvefs.tools.bench.FileSystemBenchmark;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.ArgGroup;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Benchmarks a directory. */
@Command(
    name = "bench",
    description = {
      "Benchmark a directory on any file system. Writes one big file and many small"
          + " files, then reads them cold and warm, with one thread and with several. All"
          + " data that is read is verified.",
      "On a CurveFS mount it also reports requests, CPU time and memory. The test"
          + " files are deleted afterwards."
    })
public final class BenchCommand implements Callable<Integer> {
  @Parameters(index = "0", paramLabel = "DIR", description = "Directory to benchmark.")
  private Path directory;

  @Option(
      names = "--big-file-size",
      paramLabel = "SIZE",
      defaultValue = "256M",
      description = "Size of each thread's big file. Default: ${DEFAULT-VALUE}")
  private String bigFileSize;

  @Option(
      names = "--small-files",
      paramLabel = "N",
      defaultValue = "500",
      description = "Number of small files per thread. Default: ${DEFAULT-VALUE}")
  private int smallFiles;

  @Option(
      names = "--small-size",
      paramLabel = "SIZE",
      defaultValue = "64K",
      description = "Size of each small file. Default: ${DEFAULT-VALUE}")
  private String smallSize;

  @Option(
      names = "--threads",
      paramLabel = "N",
      description = "Number of threads in the multi-threaded run. Default: one per CPU, 2 to 4")
  private @Nullable Integer threads;

  @Option(
      names = "--rounds",
      paramLabel = "N",
      defaultValue = "3",
      description = "Number of rounds; the median is reported. Default: ${DEFAULT-VALUE}")
  private int rounds;

  @Option(
      names = "--seed",
      paramLabel = "N",
      defaultValue = "1",
      description = "Random seed for the file contents. Default: ${DEFAULT-VALUE}")
  private long seed;

  @Option(
      names = "--baseline",
      paramLabel = "DIR2",
      description = "Also benchmark this directory, in alternating rounds, and report the ratios.")
  private @Nullable Path baseline;

  @Option(
      names = "--s3-baseline",
      description = "Also benchmark the mount's bucket directly, and report the ratios.")
  private boolean s3Baseline;

  @ArgGroup(validate = false, heading = "For --s3-baseline:%n")
  private S3BaselineOptions s3 = new S3BaselineOptions();

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  /** Options for the baseline bucket; unspecified ones default to the mount's settings. */
  static final class S3BaselineOptions {
    @Option(
        names = "--s3-endpoint",
        paramLabel = "URL",
        description = "S3 endpoint. Default: the mount's endpoint")
    private @Nullable String endpoint;

    @Option(
        names = "--s3-bucket",
        paramLabel = "BUCKET",
        description = "Bucket name. Default: the mount's bucket")
    private @Nullable String bucket;

    @Option(
        names = "--s3-region",
        paramLabel = "REGION",
        defaultValue = "us-east-1",
        description = "S3 region. Default: ${DEFAULT-VALUE}")
    private String region = "us-east-1";

    @Option(
        names = "--access-key",
        paramLabel = "KEY",
        defaultValue = "",
        description = "S3 access key. Default: the AWS credential chain")
    private String accessKey = "";

    @Option(
        names = "--secret-key",
        paramLabel = "KEY",
        defaultValue = "${env:CURVEFS_SECRET_KEY:-}",
        description =
            "S3 secret key. Prefer $CURVEFS_SECRET_KEY: other users can see the command line.")
    private String secretKey = "";

    S3Location location(Path directory) throws IOException {
      String mounted = MountControlClient.containing(directory.toRealPath()).bucket();
      int slash = mounted.lastIndexOf('/');
      return AddressingStyleDetector.detect(
          new S3Location(
                  bucket == null ? mounted.substring(slash + 1) : bucket,
                  endpoint == null ? mounted.substring(0, slash) : endpoint,
                  region,
                  accessKey.isEmpty()
                      ? S3Credentials.defaultChain()
                      : S3Credentials.of(accessKey, secretKey))
              .withClientOf(
                  TreeJobHandle.locations(directory.toRealPath(), "", "").getObjectStore()),
          "");
    }
  }

  @Override
  public Integer call() throws IOException {
    BenchOptions options =
        new BenchOptions(
            LocalFiles.absolute(directory),
            baseline == null ? null : LocalFiles.absolute(baseline),
            s3Baseline ? s3.location(directory) : null,
            ByteSize.parse("--big-file-size", bigFileSize),
            smallFiles,
            (int) Math.min(Integer.MAX_VALUE, ByteSize.parse("--small-size", smallSize)),
            threads == null ? threadsDefault() : threads,
            rounds,
            seed);
    BenchReport report;
    try (FileSystemBenchmark benchmark = new FileSystemBenchmark(options)) {
      report = benchmark.run();
    }
    if (json) {
      JsonOutput.print(report.values());
    } else {
      System.out.print(report.text());
    }
    return 0;
  }

  private static int threadsDefault() {
    return Math.min(4, Math.max(2, Runtime.getRuntime().availableProcessors()));
  }
}
