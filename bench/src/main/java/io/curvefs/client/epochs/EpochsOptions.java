package io.curvefs.client.epochs;

import io.curvefs.client.bench.OptionRange;
import io.curvefs.client.quickstart.TrainingSet;

/**
 * What to measure.
 *
 * @param shape of the training set
 * @param readers threads that read an epoch
 * @param warmupThreads of a warmup, and of the object store's own rate beside it
 * @param rounds of the warm epochs, whose medians are told
 * @param latencyMillis that the object store adds to each request
 * @param s3BytesPerSecond that the object store's line carries; 0: no limit
 * @param mountOptions of the two mounts that read, separated by commas; empty: the defaults of a
 *     mount
 * @param seed of content and orders
 */
public record EpochsOptions(
    TrainingSet.Shape shape,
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

  /** Of what is read before anything counts, so that all processes are compiled and connected. */
  private static final int PRACTICE_PART = 4;

  private static final int PRACTICE_SAMPLES_MAX = 2_000;
  private static final int PRACTICE_SHARD_BYTES = 16 << 20;

  /** As long as compilers take a tenth of the processors, what is measured is not the mount. */
  private static final int PRACTICE_ROUNDS_MAX = 6;

  /** Of a set that is read in a moment, no speed means anything: it is only to be read right. */
  private static final int SAMPLES_PER_PRACTICE_ROUND = 500;

  public EpochsOptions {
    OptionRange.require("--readers", readers, 1, THREADS_MAX);
    OptionRange.require("--warmup-threads", warmupThreads, 1, THREADS_MAX);
    OptionRange.require("--rounds", rounds, 1, ROUNDS_MAX);
    OptionRange.require("--latency-millis", latencyMillis, 0, LATENCY_MILLIS_MAX);
  }

  /** A smaller set of the same kind. */
  TrainingSet.Shape practice() {
    int samples = Math.max(1, Math.min(PRACTICE_SAMPLES_MAX, shape.samples() / PRACTICE_PART));
    return new TrainingSet.Shape(
        samples,
        1,
        Math.min(1, shape.shards()),
        Math.min(PRACTICE_SHARD_BYTES, shape.shardBytes()));
  }

  /** How often that is read by each host. */
  int practiceRounds() {
    return Math.max(1, Math.min(PRACTICE_ROUNDS_MAX, shape.samples() / SAMPLES_PER_PRACTICE_ROUND));
  }
}
