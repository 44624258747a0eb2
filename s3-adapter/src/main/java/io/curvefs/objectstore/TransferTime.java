package io.curvefs.objectstore;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.function.LongSupplier;

/** Measures the duration of concurrent transfers, including unfinished ones. Thread-safe. */
public final class TransferTime {
  private final LongSupplier nanoTime;

  @GuardedBy("this")
  private int active;

  @GuardedBy("this")
  private long updatedNanos;

  @GuardedBy("this")
  private double totalSeconds;

  @GuardedBy("this")
  private double busySeconds;

  TransferTime(LongSupplier nanoTime) {
    this.nanoTime = nanoTime;
  }

  public synchronized void begin() {
    update();
    active++;
  }

  public synchronized void end() {
    update();
    active--;
  }

  /** Returns the sum over all transfers. */
  public synchronized double totalSeconds() {
    update();
    return totalSeconds;
  }

  /** Returns the time with at least one transfer in progress. */
  public synchronized double busySeconds() {
    update();
    return busySeconds;
  }

  @GuardedBy("this")
  private void update() {
    long now = nanoTime.getAsLong();
    if (active > 0) {
      double seconds = (double) (now - updatedNanos) / 1e9;
      totalSeconds += active * seconds;
      busySeconds += seconds;
    }
    updatedNanos = now;
  }
}
