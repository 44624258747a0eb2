package io.curvefs.tools.bench;

import static io.curvefs.tools.bench.BenchDataGenerator.PIECE_BYTES;
import static java.nio.file.StandardOpenOption.CREATE_NEW;
import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.WRITE;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.ArrayList;
import java.util.List;
import java.util.function.LongConsumer;
import java.util.stream.IntStream;
import java.util.zip.CRC32C;

/**
 * The files and operations for one round and thread count, identical in all compared directories.
 * Each thread has its own directory and buffers; its file 0 is the big file, and the others are
 * small.
 */
final class BenchFileWorkload {
  private final BenchOptions options;
  private final int threads;
  private final List<BenchDataGenerator> contents;
  private final List<ByteBuffer> readBuffers;

  /** Expected checksums, by thread and file. */
  private final int[][] checksums;

  BenchFileWorkload(BenchOptions options, int threads, long seed) {
    this.options = options;
    this.threads = threads;
    contents = BenchDataGenerator.forThreads(threads, seed, PIECE_BYTES);
    readBuffers = ParallelRunner.buffers(threads, PIECE_BYTES);
    checksums = new int[threads][1 + options.smallFiles()];
    for (int thread = 0; thread < threads; thread++) {
      for (int file = 0; file <= options.smallFiles(); file++) {
        long bytes = file == 0 ? options.bigFileBytes() : options.smallBytes();
        checksums[thread][file] = contents.get(thread).checksum(number(thread, file), bytes);
      }
    }
  }

  void prepare(Path directory) throws IOException {
    Files.createDirectory(directory);
    for (int thread = 0; thread < threads; thread++) {
      Files.createDirectory(directory.resolve("thread-" + thread));
    }
  }

  private long number(int thread, int file) {
    return (long) thread * (options.smallFiles() + 1) + file;
  }

  private static Path path(Path directory, int thread, int file) {
    return directory.resolve("thread-" + thread).resolve(file == 0 ? "big" : "small-" + (file - 1));
  }

  /** Returns the numbers of the files that each thread uses for an operation. */
  private int[] files(BenchOperation item) {
    return item.big() ? new int[] {0} : IntStream.rangeClosed(1, options.smallFiles()).toArray();
  }

  /** Returns the paths of all threads' files for an operation. */
  List<Path> files(BenchOperation item, Path directory) {
    List<Path> paths = new ArrayList<>();
    for (int thread = 0; thread < threads; thread++) {
      for (int file : files(item)) {
        paths.add(path(directory, thread, file));
      }
    }
    return paths;
  }

  /** Returns the number of timed calls per thread. */
  int operations(BenchOperation item) {
    return item.big()
        ? Math.toIntExact((options.bigFileBytes() + PIECE_BYTES - 1) / PIECE_BYTES)
        : options.smallFiles();
  }

  /** Runs one thread's share of an operation. */
  void run(BenchOperation item, Path directory, int thread, LatencyRecorder latencies)
      throws IOException {
    for (int file : files(item)) {
      Path path = path(directory, thread, file);
      long began = System.nanoTime();
      switch (item) {
        case BIG_WRITE -> writeBig(path, thread, latencies);
        case BIG_READ_COLD, BIG_READ_WARM -> read(path, thread, file, latencies::addSince);
        case SMALL_CREATE -> createSmall(path, thread, file);
        case SMALL_READ_COLD, SMALL_READ_WARM -> read(path, thread, file, pieceBegan -> {});
        case SMALL_STAT -> statSmall(path);
        case SMALL_DELETE -> Files.delete(path);
      }
      if (!item.big()) {
        latencies.addSince(began);
      }
    }
  }

  private void writeBig(Path path, int thread, LatencyRecorder latencies) throws IOException {
    try (FileChannel channel = FileChannel.open(path, CREATE_NEW, WRITE)) {
      for (long at = 0; at < options.bigFileBytes(); at += PIECE_BYTES) {
        int length = (int) Math.min(PIECE_BYTES, options.bigFileBytes() - at);
        ByteBuffer piece = contents.get(thread).piece(number(thread, 0), at, length);
        long began = System.nanoTime();
        BenchDataGenerator.writeAll(channel, piece);
        latencies.addSince(began);
      }
      channel.force(true);
    }
  }

  private void createSmall(Path path, int thread, int file) throws IOException {
    try (FileChannel channel = FileChannel.open(path, CREATE_NEW, WRITE)) {
      contents.get(thread).write(channel, number(thread, file), options.smallBytes());
    }
  }

  /**
   * Reads and verifies a file.
   *
   * @param pieceRead called after each buffer is read, with the start time of that read
   */
  private void read(Path path, int thread, int file, LongConsumer pieceRead) throws IOException {
    CRC32C crc = new CRC32C();
    ByteBuffer buffer = readBuffers.get(thread);
    try (FileChannel channel = FileChannel.open(path, READ)) {
      for (long began = System.nanoTime(); fill(channel, buffer) > 0; began = System.nanoTime()) {
        pieceRead.accept(began);
        crc.update(buffer);
      }
    }
    if ((int) crc.getValue() != checksums[thread][file]) {
      throw new IOException(
          "%s read back with wrong data: CRC32C %08x instead of %08x"
              .formatted(path, (int) crc.getValue(), checksums[thread][file]));
    }
  }

  /** Reads until the buffer is full or the file ends, and flips the buffer. */
  private static int fill(FileChannel channel, ByteBuffer buffer) throws IOException {
    buffer.clear();
    while (buffer.hasRemaining() && channel.read(buffer) >= 0) {}
    return buffer.flip().remaining();
  }

  private void statSmall(Path path) throws IOException {
    long length = Files.readAttributes(path, BasicFileAttributes.class).size();
    if (length != options.smallBytes()) {
      throw new IOException(path + " has " + length + " bytes instead of " + options.smallBytes());
    }
  }
}
