package io.curvefs.runtime.io;

import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.zip.CRC32C;

/**
 * The CRC-32C of each 16 KiB unit of some data and of all of it, from a single pass. The disk cache
 * stores the former and the object store the latter. Not thread-safe until the last update.
 */
public final class UnitChecksums {
  public static final int UNIT_BYTES = 16 << 10;

  // Polynomials over GF(2) in the bit order of CRC-32C: the highest bit is the constant term.
  private static final int CASTAGNOLI = 0x82f63b78;
  private static final int ONE = 1 << 31;
  private static final int UNIT_SHIFT = shiftFor(UNIT_BYTES);

  private final CRC32C partial = new CRC32C();
  private int partialBytes;
  private int[] full = new int[8];
  private int fullCount;

  /** Appends the remaining bytes, and leaves the buffer's position unchanged. */
  public void update(ByteBuffer bytes) {
    ByteBuffer view = bytes.duplicate();
    while (view.position() < bytes.limit()) {
      int count = Math.min(UNIT_BYTES - partialBytes, bytes.limit() - view.position());
      partial.update(view.limit(view.position() + count));
      partialBytes += count;
      if (partialBytes == UNIT_BYTES) {
        if (fullCount == full.length) {
          full = Arrays.copyOf(full, 2 * fullCount);
        }
        full[fullCount++] = (int) partial.getValue();
        partial.reset();
        partialBytes = 0;
      }
    }
  }

  /** Returns the checksum of each unit. The last unit may be shorter. */
  public int[] units() {
    int[] all = Arrays.copyOf(full, partialBytes > 0 ? fullCount + 1 : fullCount);
    if (partialBytes > 0) {
      all[fullCount] = (int) partial.getValue();
    }
    return all;
  }

  /** Returns the checksum of all data. A CRC is linear: crc(AB) = crc(A) x^bits(B) + crc(B). */
  public int whole() {
    int crc = 0;
    for (int i = 0; i < fullCount; i++) {
      crc = multiply(crc, UNIT_SHIFT) ^ full[i];
    }
    return multiply(crc, shiftFor(partialBytes)) ^ (int) partial.getValue();
  }

  /** Returns x^(8 bytes) modulo the generator. */
  private static int shiftFor(int bytes) {
    int power = ONE;
    int square = ONE >>> Byte.SIZE;
    for (int left = bytes; left != 0; left >>>= 1) {
      if ((left & 1) != 0) {
        power = multiply(power, square);
      }
      square = multiply(square, square);
    }
    return power;
  }

  /** Multiplies modulo the generator, with masks instead of unpredictable branches. */
  private static int multiply(int a, int b) {
    int product = 0;
    int term = b;
    for (int left = a; left != 0; left <<= 1) {
      product ^= term & (left >> 31);
      term = (term >>> 1) ^ (CASTAGNOLI & -(term & 1));
    }
    return product;
  }
}
