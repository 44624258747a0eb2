package io.curvefs.runtime.time;

/** The clocks of one host: the time of day, and two monotonic clocks. Thread-safe. */
public interface HostClock extends WallClock {
  /** Returns nanoseconds since an arbitrary origin; only differences are meaningful. */
  long nanoTime();

  /**
   * Like {@link #nanoTime}, but keeps running while the host is suspended, as the clocks of other
   * hosts do. Leases expire on this clock.
   */
  long bootNanos();

  /** Returns the calling thread's CPU time, which is always 0 where computing takes no time. */
  default long threadCpuNanos() {
    return 0;
  }
}
