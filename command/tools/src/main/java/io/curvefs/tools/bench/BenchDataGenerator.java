package io.curvefs.tools.bench;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;
import java.util.zip.CRC32C;

/**
 * Generates pseudo-random file data in which every 4 KiB is unique, so that deduplication gains
 * nothing. It stamps a buffer of noise with seed, file and offset. The same seed and buffer size
 * give the same data. Not thread-safe; each call overwrites the buffer.
 */
public final class BenchDataGenerator {
  /** Maximum bytes of a file that are generated, written or read at once. */
  public static final int PIECE_BYTES = 1 << 20;

  private static final int STAMP_EVERY_BYTES = 4096;

  private final long seed;
  private final ByteBuffer buffer;

  /**
   * @param pieceBytes maximum bytes requested at once
   */
  public BenchDataGenerator(long seed, int pieceBytes) {
    this.seed = seed;
    int pages = (pieceBytes + STAMP_EVERY_BYTES - 1) / STAMP_EVERY_BYTES;
    byte[] noise = new byte[Math.multiplyExact(pages, STAMP_EVERY_BYTES)];
    new Random(seed).nextBytes(noise);
    buffer = ByteBuffer.allocateDirect(noise.length).order(ByteOrder.LITTLE_ENDIAN).put(noise);
  }

  /** Returns one generator per thread, all producing the same data. */
  public static List<BenchDataGenerator> forThreads(int threads, long seed, int pieceBytes) {
    return Stream.generate(() -> new BenchDataGenerator(seed, pieceBytes)).limit(threads).toList();
  }

  /**
   * Returns a buffer with a range of a file's data, which does not depend on how the file is split
   * into ranges.
   *
   * @param offset a multiple of 4096
   * @param length must not extend past the next multiple of the buffer size
   */
  public ByteBuffer piece(long file, long offset, int length) {
    int begin = (int) (offset % buffer.capacity());
    buffer.clear();
    for (int at = 0; at < length; at += STAMP_EVERY_BYTES) {
      // The last stamp may extend past the requested length, but stays within the capacity.
      buffer.putLong(begin + at, mix(seed ^ mix(file ^ mix(offset + at))));
    }
    return buffer.position(begin).limit(begin + length);
  }

  /** Writes a whole file, one buffer at a time. */
  public void write(FileChannel channel, long file, long length) throws IOException {
    for (long at = 0; at < length; at += buffer.capacity()) {
      writeAll(channel, piece(file, at, (int) Math.min(buffer.capacity(), length - at)));
    }
  }

  static void writeAll(FileChannel channel, ByteBuffer bytes) throws IOException {
    while (bytes.hasRemaining()) {
      channel.write(bytes);
    }
  }

  /** CRC32C of a whole file. */
  public int checksum(long file, long length) {
    CRC32C crc = new CRC32C();
    for (long at = 0; at < length; ) {
      int bytes = (int) Math.min(buffer.capacity(), length - at);
      crc.update(piece(file, at, bytes));
      at += bytes;
    }
    return (int) crc.getValue();
  }

  /** Finalizer of splitmix64: every bit of the result depends on every bit given. */
  private static long mix(long value) {
    long mixed = value + 0x9E3779B97F4A7C15L;
    mixed = (mixed ^ (mixed >>> 30)) * 0xBF58476D1CE4E5B9L;
    mixed = (mixed ^ (mixed >>> 27)) * 0x94D049BB133111EBL;
    return mixed ^ (mixed >>> 31);
  }
}
