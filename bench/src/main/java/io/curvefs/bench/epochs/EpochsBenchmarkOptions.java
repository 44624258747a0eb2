package io.curvefs.bench.epochs;

import io.curvefs.cli.bench.BenchOptionValidator;
import io.curvefs.cli.quickstart.TrainingDataset.DatasetShape;

/**
 * Parameters of the epochs benchmark.
 *
 * @param shape file counts and sizes of the dataset
 * @param readers number of threads that read an epoch
 * @param warmupThreads number of threads for a warmup and for the S3-only baseline
 * @param rounds number of rounds of warm epochs; the median is reported
 * @param latencyMillis latency that the object store adds to each request
 * @param s3BytesPerSecond bandwidth of the object store; 0 for no limit
 * @param mountOptions comma-separated options of the two reader mounts; empty for the defaults
 * @param seed random seed for file contents and read orders
 */
public record EpochsBenchmarkOptions(
    DatasetShape shape,
    int readers,
    int warmupThreads,
    int rounds,
    int latencyMillis,
    long s3BytesPerSecond,
    String mountOptions,
    long seed) {
  private static final int THREADS_MAX = 64;
  private static final int ROUNDS_MAX = 100;
  private static final int LATENCY_MILLIS_MAX = 10_000;

  /**
   * The JIT warmup dataset, read before measuring, has the number of small files divided by this
   * value.
   */
  private static final int JIT_WARMUP_DIVISOR = 4;

  private static final int JIT_WARMUP_SAMPLES_MAX = 2_000;
  private static final int JIT_WARMUP_SHARD_BYTES = 16 << 20;

  /**
   * Maximum number of JIT warmup rounds. Results are unreliable while the JIT compilers use a tenth
   * of the CPU.
   */
  private static final int JIT_WARMUP_ROUNDS_MAX = 6;

  /** Scales the JIT warmup with the dataset: a tiny dataset tests only correctness, not speed. */
  private static final int SAMPLES_PER_JIT_WARMUP_ROUND = 500;

  public EpochsBenchmarkOptions {
    BenchOptionValidator.require("--readers", readers, 1, THREADS_MAX);
    BenchOptionValidator.require("--warmup-threads", warmupThreads, 1, THREADS_MAX);
    BenchOptionValidator.require("--rounds", rounds, 1, ROUNDS_MAX);
    BenchOptionValidator.require("--latency-millis", latencyMillis, 0, LATENCY_MILLIS_MAX);
  }

  /** Returns the shape of the smaller dataset used for JIT warmup. */
  DatasetShape jitWarmupShape() {
    int samples =
        Math.max(1, Math.min(JIT_WARMUP_SAMPLES_MAX, shape.samples() / JIT_WARMUP_DIVISOR));
    return new DatasetShape(
        samples,
        1,
        Math.min(1, shape.shards()),
        Math.min(JIT_WARMUP_SHARD_BYTES, shape.shardBytes()));
  }

  /** Returns how many times each host reads the JIT warmup dataset. */
  int jitWarmupRounds() {
    return Math.max(
        1, Math.min(JIT_WARMUP_ROUNDS_MAX, shape.samples() / SAMPLES_PER_JIT_WARMUP_ROUND));
  }
}
