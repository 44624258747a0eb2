package io.curvefs.bench.epochs;

import io.curvefs.cli.quickstart.TrainingDataset;
import java.util.List;

/** The access pattern of an epoch. */
enum EpochWorkload {
  /** Reads each small file in full. */
  FILES("small files", ""),

  /** Reads records of the large files at random offsets. */
  RECORDS("records of large files", "records_"),

  /** Reads each large file sequentially. */
  SHARDS("whole large files", "shards_");

  private final String title;
  private final String keyPrefix;

  EpochWorkload(String title, String keyPrefix) {
    this.title = title;
    this.keyPrefix = keyPrefix;
  }

  String title() {
    return title;
  }

  /** Returns the prefix of this workload's JSON keys. */
  String keyPrefix() {
    return keyPrefix;
  }

  /** Returns the file ranges that an epoch reads, each once. */
  List<TrainingDataset.SampleRange> parts(TrainingDataset set) {
    return switch (this) {
      case FILES -> set.wholeSamples();
      case RECORDS -> set.records();
      case SHARDS -> set.wholeShards();
    };
  }

  /** Returns whether an object of this length belongs to this workload's files. */
  boolean hasObjectOf(long bytes) {
    return switch (this) {
      case FILES ->
          bytes >= TrainingDataset.SAMPLE_BYTES_MIN && bytes <= TrainingDataset.SAMPLE_BYTES_MAX;
      case RECORDS, SHARDS -> bytes > TrainingDataset.SAMPLE_BYTES_MAX;
    };
  }
}
