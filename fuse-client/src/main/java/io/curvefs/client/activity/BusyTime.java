package io.curvefs.client.activity;

import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongSupplier;

/** Measures the time during which at least one request is in flight. Thread-safe and lock-free. */
final class BusyTime {
  /** Enough for every request thread or lock waiter. The other bits hold 17 years. */
  private static final int COUNT_BITS = 14;

  private static final long COUNT_MASK = (1 << COUNT_BITS) - 1;

  /** Time is kept in ticks of 1024 ns. */
  private static final int TICK_BITS = 10;

  /**
   * The low bits count the requests in flight. The high bits hold the length of the finished busy
   * periods, minus the start of the current one.
   */
  private final AtomicLong state = new AtomicLong();

  void begin(long nanos) {
    long old;
    do {
      old = state.get();
    } while (!state.compareAndSet(old, old + 1 - ((old & COUNT_MASK) == 0 ? packed(nanos) : 0)));
  }

  void end(long nanos) {
    long old;
    do {
      old = state.get();
    } while (!state.compareAndSet(old, old - 1 + ((old & COUNT_MASK) == 1 ? packed(nanos) : 0)));
  }

  int inFlight() {
    return (int) (state.get() & COUNT_MASK);
  }

  /** Includes the current busy period. */
  double seconds(LongSupplier nanoTime) {
    long value = state.get();
    long closed = (value & COUNT_MASK) == 0 ? value : value + packed(nanoTime.getAsLong());
    return (double) (closed >> COUNT_BITS << TICK_BITS) / 1e9;
  }

  private static long packed(long nanos) {
    return nanos >> TICK_BITS << COUNT_BITS;
  }
}
