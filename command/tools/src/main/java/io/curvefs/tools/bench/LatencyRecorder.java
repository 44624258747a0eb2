package io.curvefs.tools.bench;

import java.util.Arrays;
import java.util.stream.LongStream;

/** Records the latency of each operation of one thread. Confined to that thread. */
final class LatencyRecorder {
  private final long[] nanos;
  private int count;

  LatencyRecorder(int operationsMax) {
    nanos = new long[operationsMax];
  }

  /** Records an operation that started at the given {@link System#nanoTime} and ends now. */
  void addSince(long began) {
    nanos[count++] = System.nanoTime() - began;
  }

  int count() {
    return count;
  }

  LongStream nanos() {
    return Arrays.stream(nanos, 0, count);
  }
}
