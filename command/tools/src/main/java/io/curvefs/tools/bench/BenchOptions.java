package io.curvefs.tools.bench;

import io.curvefs.objectstore.S3Location;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Parameters of the file system benchmark.
 *
 * @param directory the directory to measure
 * @param baseline a directory to compare with; null for none
 * @param rawS3 a bucket to compare with; null for none
 * @param bigFileBytes size of each thread's big file
 * @param smallFiles number of small files per thread
 * @param smallBytes size of each small file
 * @param threads thread count of the multi-threaded measurements, which follow the single-threaded
 *     ones
 * @param rounds number of rounds; the median is reported
 * @param seed random seed for all file contents
 */
public record BenchOptions(
    Path directory,
    @Nullable Path baseline,
    @Nullable S3Location rawS3,
    long bigFileBytes,
    int smallFiles,
    int smallBytes,
    int threads,
    int rounds,
    long seed) {
  private static final long BIG_BYTES_MAX = 1L << 40;
  private static final int SMALL_FILES_MAX = 1_000_000;
  private static final int SMALL_BYTES_MAX = 64 << 20;
  private static final int THREADS_MAX = 256;
  private static final int ROUNDS_MAX = 100;
  private static final long WARM_UP_BIG_BYTES = 64 << 20;
  private static final int WARM_UP_SMALL_FILES = 100;

  public BenchOptions {
    BenchOptionValidator.require("--big-file-size", bigFileBytes, 1, BIG_BYTES_MAX);
    BenchOptionValidator.require("--small-files", smallFiles, 1, SMALL_FILES_MAX);
    BenchOptionValidator.require("--small-size", smallBytes, 1, SMALL_BYTES_MAX);
    BenchOptionValidator.require("--threads", threads, 1, THREADS_MAX);
    BenchOptionValidator.require("--rounds", rounds, 1, ROUNDS_MAX);
  }

  /** Returns a copy with little data, for the unmeasured warm-up round. */
  BenchOptions warmUp() {
    return new BenchOptions(
        directory,
        baseline,
        rawS3,
        Math.min(bigFileBytes, WARM_UP_BIG_BYTES),
        Math.min(smallFiles, WARM_UP_SMALL_FILES),
        smallBytes,
        threads,
        rounds,
        seed);
  }

  List<Integer> threadCounts() {
    return threads == 1 ? List.of(1) : List.of(1, threads);
  }
}
