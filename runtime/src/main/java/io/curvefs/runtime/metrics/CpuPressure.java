package io.curvefs.runtime.metrics;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.BufferedReader;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.function.LongSupplier;

/**
 * Tells whether optional work would take CPU time from other work: the host has less than one idle
 * core, or this process is within one core of its quota or cpuset. It measures between its calls,
 * and needs no thread. Thread-safe.
 */
public final class CpuPressure {
  /** The kernel counts in ticks of 10 ms. */
  static final Duration INTERVAL_MIN = Duration.ofMillis(100);

  /** A longer interval says little about the present. */
  static final Duration INTERVAL_MAX = Duration.ofSeconds(1);

  private static final long TICK_NANOS = 10_000_000;

  private final LongSupplier nanoTime;
  private final LongSupplier hostIdleNanos;
  private final LongSupplier processNanos;
  private final int coresMax;

  private record Sample(long atNanos, long idleNanos, long usedNanos) {}

  @GuardedBy("this")
  private Sample last;

  @GuardedBy("this")
  private boolean high;

  /**
   * @param hostIdleNanos the idle time of all cores; negative if unknown
   * @param coresMax the cores that this process may use
   */
  CpuPressure(
      LongSupplier nanoTime, LongSupplier hostIdleNanos, LongSupplier processNanos, int coresMax) {
    this.nanoTime = nanoTime;
    this.hostIdleNanos = hostIdleNanos;
    this.processNanos = processNanos;
    this.coresMax = coresMax;
    this.last = new Sample(nanoTime.getAsLong() - INTERVAL_MAX.toNanos(), 0, 0);
  }

  public static CpuPressure ofThisProcess() {
    return new CpuPressure(
        System::nanoTime,
        () -> idleNanos(Path.of("/proc/stat")),
        ProcessMeters::cpuNanos,
        Runtime.getRuntime().availableProcessors());
  }

  /** Returns the result of the last interval. After a pause, it is false until one has passed. */
  public synchronized boolean isHigh() {
    long now = nanoTime.getAsLong();
    long nanos = now - last.atNanos;
    if (nanos >= INTERVAL_MIN.toNanos()) {
      Sample next = new Sample(now, hostIdleNanos.getAsLong(), processNanos.getAsLong());
      boolean hostIsBusy = next.idleNanos >= 0 && next.idleNanos - last.idleNanos < nanos;
      boolean atLimit = next.usedNanos - last.usedNanos > (coresMax - 1) * nanos;
      high = nanos < INTERVAL_MAX.toNanos() && (hostIsBusy || atLimit);
      last = next;
    }
    return high;
  }

  /** Adds the columns idle and iowait of the first line; see proc_stat(5). */
  static long idleNanos(Path stat) {
    try (BufferedReader lines = Files.newBufferedReader(stat)) {
      String[] ticks = String.valueOf(lines.readLine()).split(" +");
      return ticks.length < 6
          ? -1
          : (Long.parseLong(ticks[4]) + Long.parseLong(ticks[5])) * TICK_NANOS;
    } catch (IOException | NumberFormatException e) {
      return -1;
    }
  }
}
