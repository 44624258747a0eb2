package io.curvefs.client.throttle;

import java.util.concurrent.Semaphore;

/**
 * Admits the concurrent transfers of one direction at a rate. Only one large transfer at a time
 * reserves bandwidth, so a small one does not wait for a whole read-ahead window or checkpoint.
 * Thread-safe.
 */
public final class BandwidthLimit {
  private static final long SMALL_BYTES_MAX = 1L << 20;

  private final ByteRateLimiter rate;
  private final Semaphore largeTurn = new Semaphore(1, true);

  public BandwidthLimit(ByteRateLimiter rate) {
    this.rate = rate;
  }

  public static boolean isSmall(long bytes) {
    return bytes <= SMALL_BYTES_MAX;
  }

  public boolean isUnlimited() {
    return rate.isUnlimited();
  }

  /** Waits until a transfer of this size may start. */
  public void admit(long bytes) throws InterruptedException {
    if (isUnlimited() || isSmall(bytes)) {
      rate.throttle(bytes);
      return;
    }
    largeTurn.acquire();
    try {
      rate.throttle(bytes);
    } finally {
      largeTurn.release();
    }
  }
}
