package io.curvefs.client.meta.lease;

import io.curvefs.runtime.libc.LibC;

/**
 * The clock for lease expiry. Unlike {@link System#nanoTime}, it keeps running while the host is
 * suspended, as the metaservers' clocks do. Thread-safe.
 */
public final class LeaseClock {
  /** {@code CLOCK_BOOTTIME}. */
  private static final int SINCE_BOOT = 7;

  private static final long SECOND_NANOS = 1_000_000_000;

  private LeaseClock() {}

  /** Returns nanoseconds since an arbitrary origin; only differences are meaningful. */
  public static long nanos() {
    long[] time = new long[2];
    LibC.INSTANCE.clock_gettime(SINCE_BOOT, time);
    return time[0] * SECOND_NANOS + time[1];
  }
}
