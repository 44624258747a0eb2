package io.curvefs.tools.quickstart;

import io.curvefs.tools.bench.BenchDataGenerator;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;

/**
 * A synthetic training dataset: many small samples with log-uniform sizes in class directories, and
 * a few large shards. Fully determined by its shape and seed.
 */
public final class TrainingDataset {
  public static final int SAMPLE_BYTES_MIN = 4 << 10;
  public static final int SAMPLE_BYTES_MAX = 200 << 10;

  private final DatasetShape shape;
  private final long seed;
  private final List<SampleFile> samples = new ArrayList<>();

  /**
   * The dimensions of a dataset.
   *
   * @param samples the number of small files, at least one
   * @param directories the number of directories that hold them
   * @param shards the number of large files, possibly zero
   * @param shardBytes the size of each shard
   */
  public record DatasetShape(int samples, int directories, int shards, int shardBytes) {
    static final DatasetShape QUICKSTART = new DatasetShape(1000, 10, 2, 32 << 20);
    private static final int SAMPLES_MAX = 10_000_000;
    private static final int SHARDS_MAX = 1_000;

    public DatasetShape {
      if (samples < 1 || samples > SAMPLES_MAX) {
        throw new IllegalArgumentException(
            "there must be 1 to " + SAMPLES_MAX + " files, not " + samples);
      }
      if (directories < 1 || directories > samples || shards < 0 || shards > SHARDS_MAX) {
        throw new IllegalArgumentException(
            "bad training set: " + directories + " directories, " + shards + " shards");
      }
    }
  }

  /**
   * One file of the dataset.
   *
   * @param number its index, from 0
   * @param name its path relative to the dataset's directory
   * @param checksum the CRC32C of its data
   */
  public record SampleFile(int number, String name, int bytes, int checksum) {}

  public TrainingDataset(long seed, DatasetShape shape) {
    this.shape = shape;
    this.seed = seed;
    Random random = new Random(seed);
    BenchDataGenerator content = new BenchDataGenerator(seed, BenchDataGenerator.PIECE_BYTES);
    int perDirectory = (shape.samples + shape.directories - 1) / shape.directories;
    for (int i = 0; i < shape.samples; i++) {
      String name = "class-%02d/sample-%03d".formatted(i / perDirectory, i % perDirectory);
      add(name, sampleBytes(random), content);
    }
    for (int i = 0; i < shape.shards; i++) {
      add("shards/shard-" + i, shape.shardBytes, content);
    }
  }

  private void add(String name, int bytes, BenchDataGenerator content) {
    int number = samples.size();
    samples.add(new SampleFile(number, name, bytes, content.checksum(number, bytes)));
  }

  private static int sampleBytes(Random random) {
    double range = Math.log((double) SAMPLE_BYTES_MAX / SAMPLE_BYTES_MIN);
    return (int) (SAMPLE_BYTES_MIN * Math.exp(random.nextDouble() * range));
  }

  /** Returns one generator per thread, which produces a file's data from its sample number. */
  List<BenchDataGenerator> contents(int threads) {
    return BenchDataGenerator.forThreads(threads, seed, BenchDataGenerator.PIECE_BYTES);
  }

  /** Returns all files, small and large. */
  public List<SampleFile> samples() {
    return List.copyOf(samples);
  }

  /** Returns the total size of all files. */
  public long bytes() {
    return samples.stream().mapToLong(SampleFile::bytes).sum();
  }

  /** Returns a label that distinguishes this dataset from all others. */
  String label() {
    return "curvefs training set, seed " + seed + ", " + shape + "\n";
  }
}
