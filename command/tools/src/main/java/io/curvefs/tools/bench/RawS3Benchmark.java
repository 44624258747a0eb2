package io.curvefs.tools.bench;

import io.curvefs.objectstore.ObjectListPage;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.UUID;
import java.util.stream.IntStream;
import java.util.zip.CRC32C;

/**
 * Measures the object store's own throughput, with the same client and object size as a mount. One
 * caller at a time; {@link #close} may be called from any thread.
 */
final class RawS3Benchmark implements AutoCloseable {
  static final int OBJECT_BYTES = 4 << 20;
  static final int IN_FLIGHT = 8;

  private final String prefix = "bench-" + UUID.randomUUID() + "/";
  private final ObjectStore store;
  private final ParallelRunner workers;

  /**
   * Opens the bucket.
   *
   * @param workers the worker threads; the caller retains ownership
   */
  RawS3Benchmark(S3Location location, ParallelRunner workers) {
    this.store = S3ObjectStore.open(location, S3ConnectionLimits.DEFAULTS);
    this.workers = workers;
  }

  /** The objects to write, and their expected checksums. */
  static final class TestObjectSet {
    private final long seed;
    private final long bytes;
    private final int[] checksums;

    /** Plans objects with the given total size. */
    TestObjectSet(long seed, long bytes) {
      this.seed = seed;
      this.bytes = bytes;
      checksums = new int[Math.toIntExact((bytes + OBJECT_BYTES - 1) / OBJECT_BYTES)];
      BenchDataGenerator content = new BenchDataGenerator(seed, OBJECT_BYTES);
      for (int i = 0; i < checksums.length; i++) {
        checksums[i] = content.checksum(i, length(i));
      }
    }

    private int length(int index) {
      return (int) Math.min(OBJECT_BYTES, bytes - (long) index * OBJECT_BYTES);
    }
  }

  /** Writes the objects and returns bytes per second. */
  double put(TestObjectSet objects) throws IOException {
    List<BenchDataGenerator> contents =
        BenchDataGenerator.forThreads(IN_FLIGHT, objects.seed, OBJECT_BYTES);
    return rate(
        objects,
        (member, index) -> {
          ByteBuffer body = contents.get(member).piece(index, 0, objects.length(index));
          store.putAndWait(key(index), List.of(body));
        });
  }

  /** Reads and verifies the objects, and returns bytes per second. */
  double get(TestObjectSet objects) throws IOException {
    List<ByteBuffer> buffers = ParallelRunner.buffers(IN_FLIGHT, OBJECT_BYTES);
    return rate(
        objects,
        (member, index) -> {
          int length = objects.length(index);
          ByteBuffer into = buffers.get(member).clear().limit(length);
          store.get(key(index), length, 0, length, List.of(into));
          CRC32C crc = new CRC32C();
          crc.update(into);
          if ((int) crc.getValue() != objects.checksums[index]) {
            throw new IOException("object " + key(index) + " read back with wrong data");
          }
        });
  }

  private double rate(TestObjectSet objects, ParallelRunner.ItemProcessor<Integer> step)
      throws IOException {
    List<Integer> indexes = IntStream.range(0, objects.checksums.length).boxed().toList();
    return objects.bytes / workers.processAll(IN_FLIGHT, indexes, step);
  }

  private String key(int index) {
    return prefix + index;
  }

  /** Deletes everything written so far. */
  void clear() throws ObjectStoreException {
    store.delete(store.listAll(prefix).stream().map(ObjectListPage.ListedObject::key).toList());
  }

  @Override
  public void close() throws ObjectStoreException {
    try {
      clear();
    } finally {
      store.close();
    }
  }
}
