package io.curvefs.simulation.volumes;

import java.nio.ByteBuffer;
import java.util.Arrays;

/**
 * The content of a {@link StampedFile}. A sector starts with a stamp that names the write which
 * produced it, and the rest of it is ignored.
 */
final class Stamps {
  static final int SECTOR_BYTES = 1024;
  static final long HOLE = 0;

  /** The values of all bytes of a sector without data. */
  static final byte DISCARDED = -1;

  static final byte NEVER_WRITTEN = -2;

  private Stamps() {}

  static long of(int file, int sector, int change) {
    return (long) file << 48 | (long) sector << 16 | change;
  }

  static boolean isMeantFor(long stamp, int file, int sector) {
    return stamp >> 16 == of(file, sector, 0) >> 16;
  }

  static String describe(long stamp) {
    if (stamp > 0) {
      return "change %d of sector %d of file%d"
          .formatted(stamp & 0xffff, (int) (stamp >> 16), stamp >> 48);
    }
    return stamp == HOLE ? "zeros" : stamp == DISCARDED ? "discarded data" : "unwritten data";
  }

  static int sectors(long bytes) {
    return Math.toIntExact(bytes / SECTOR_BYTES);
  }

  /** Returns the stamps between position and limit, which do not change. */
  static long[] read(ByteBuffer from) {
    long[] stamps = new long[sectors(from.remaining())];
    Arrays.setAll(stamps, i -> from.getLong(from.position() + i * SECTOR_BYTES));
    return stamps;
  }

  /** Fills the buffer between position and limit, which do not change. */
  static void write(long[] stamps, int first, ByteBuffer into) {
    byte[] zeros = new byte[SECTOR_BYTES];
    for (int i = 0; i < sectors(into.remaining()); i++) {
      int at = into.position() + i * SECTOR_BYTES;
      into.put(at, zeros).putLong(at, stamps[first + i]);
    }
  }
}
