package io.curvefs.client.warmup;

import java.util.concurrent.Semaphore;

/**
 * Limits the bytes in flight across all warmup jobs of a mount, so that pages remain available for
 * readers. Thread-safe.
 */
final class InFlightByteLimiter {
  private static final int UNIT_BYTES = 64 << 10;

  private final Semaphore units;

  /**
   * @param bytesMax the limit; at least the size of the largest block
   */
  InFlightByteLimiter(long bytesMax) {
    this.units = new Semaphore(Math.toIntExact(bytesMax / UNIT_BYTES), true);
  }

  private static int units(int bytes) {
    return (bytes + UNIT_BYTES - 1) / UNIT_BYTES;
  }

  void acquire(int bytes, CancellationToken cancellation) throws InterruptedException {
    cancellation.acquire(units, units(bytes));
  }

  void release(int bytes) {
    units.release(units(bytes));
  }
}
