package io.curvefs.cache.disk;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.util.function.IntConsumer;

/**
 * Finds how many writer threads a disk can use. While writes queue, it now and then tries twice or
 * half the threads, and keeps the larger number only if that is clearly faster. Thread-safe.
 *
 * <p>Four threads store 1.4 times as many blocks as one ({@code StoreRateTest}). The number follows
 * throughput, because a limit that is based on latency needs transfers of similar size.
 */
final class WriterConcurrency {
  static final int THREADS_MIN = 4;

  /** Twice the threads must raise the throughput by this factor. */
  private static final double GAIN_MIN = 1.25;

  /** A measurement covers at least this time and this many writes of each thread. */
  private static final Duration WINDOW = Duration.ofMillis(100);

  private static final int WINDOW_WRITES = 8;
  private static final int WINDOWS_BETWEEN_TRIALS = 8;

  /** With slower writes, more threads could make the disk appear hung. */
  private static final Duration SLOW_WRITE = DiskHangDetector.OPERATION_TIMEOUT.dividedBy(10);

  /** Creating a file takes about as long as writing this much. */
  private static final int FILE_COST_BYTES = 64 << 10;

  private final int threadsMax;
  private final IntConsumer resize;

  /** Differs from {@link #accepted} during a trial. */
  @GuardedBy("this")
  private int threads = THREADS_MIN;

  @GuardedBy("this")
  private int accepted = THREADS_MIN;

  @GuardedBy("this")
  private double acceptedRate;

  @GuardedBy("this")
  private boolean growing = true;

  @GuardedBy("this")
  private int windowsUntilTrial;

  /** Negative while the writes that began before the window are ending. */
  @GuardedBy("this")
  private int windowWrites;

  @GuardedBy("this")
  private long windowBytes;

  @GuardedBy("this")
  private long windowNanos;

  /**
   * @param resize sets the number of threads, which is {@link #THREADS_MIN} at first
   */
  WriterConcurrency(int threadsMax, IntConsumer resize) {
    this.threadsMax = threadsMax;
    this.resize = resize;
  }

  /** Records a write that ended while others waited for a thread. */
  synchronized void record(int bytes, long nanos) {
    if (++windowWrites <= 0) {
      return;
    }
    windowBytes += bytes + FILE_COST_BYTES;
    windowNanos += nanos;
    if (windowWrites < WINDOW_WRITES * threads || windowNanos < WINDOW.toNanos() * threads) {
      return;
    }
    // All threads were busy, so Little's law gives the throughput whatever the pauses in between.
    double rate = threads * (double) windowBytes / (double) windowNanos;
    int next = nextThreads(rate, windowNanos / windowWrites > SLOW_WRITE.toNanos());
    windowWrites = -threads;
    windowBytes = 0;
    windowNanos = 0;
    if (next != threads) {
      threads = next;
      resize.accept(next);
    }
  }

  @GuardedBy("this")
  private int nextThreads(double rate, boolean slow) {
    boolean trialFailed =
        threads != accepted
            && (growing ? rate < GAIN_MIN * acceptedRate : GAIN_MIN * rate <= acceptedRate);
    if (trialFailed) {
      growing = !growing;
      windowsUntilTrial = WINDOWS_BETWEEN_TRIALS;
      return accepted;
    }
    accepted = threads;
    acceptedRate = rate;
    if (windowsUntilTrial > 0 && !slow) {
      windowsUntilTrial--;
      return accepted;
    }
    growing = !slow && 2 * accepted <= threadsMax && (growing || accepted == THREADS_MIN);
    return growing ? 2 * accepted : Math.max(THREADS_MIN, accepted / 2);
  }
}
