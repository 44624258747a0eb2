package io.curvefs.bench.epochs;

import io.curvefs.cli.bench.ParallelRunner;
import io.curvefs.localcluster.DirectoryTrees;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.slice.ChunkLayout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;

/** Measures object read throughput with the same S3 client that a mount uses. Not thread-safe. */
final class S3BaselineReader implements AutoCloseable {
  private final ObjectStore store;
  private final int threads;
  private final ParallelRunner workers = new ParallelRunner();
  private final List<ByteBuffer> buffers;

  S3BaselineReader(S3Location bucket, int threads) {
    this.store = S3ObjectStore.open(bucket, S3ConnectionLimits.DEFAULTS);
    this.threads = threads;
    this.buffers = ParallelRunner.buffers(threads, ChunkLayout.BLOCK_BYTES);
  }

  /**
   * Returns the length of each block object, by key.
   *
   * @param bucket directory with one file per object
   */
  static Map<String, Long> listBlocks(Path bucket) throws IOException {
    Map<String, Long> objects = new TreeMap<>();
    DirectoryTrees.files(bucket)
        .forEach(
            (file, bytes) -> {
              String key = bucket.relativize(file).toString();
              if (ObjectKeys.parseBlock(key).isPresent()) {
                objects.put(key, bytes);
              }
            });
    return objects;
  }

  /** Reads each object once in shuffled order; the responses are validated. */
  EpochResult read(Map<String, Long> objects, long shuffleSeed) throws IOException {
    List<Map.Entry<String, Long>> order = new ArrayList<>(objects.entrySet());
    Collections.shuffle(order, new Random(shuffleSeed));
    double seconds =
        workers.processAll(
            threads,
            order,
            (thread, object) -> {
              int length = Math.toIntExact(object.getValue());
              ByteBuffer into = buffers.get(thread).clear().limit(length);
              store.get(object.getKey(), length, 0, length, List.of(into));
            });
    long bytes = objects.values().stream().mapToLong(Long::longValue).sum();
    return new EpochResult(seconds, order.size(), bytes, order.size(), 0);
  }

  @Override
  public void close() {
    workers.close();
    store.close();
  }
}
