package io.curvefs.client.testing;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.function.LongSupplier;

/** A monotonic clock whose speed can be changed. Thread-safe. */
final class HastyTime implements LongSupplier {
  @GuardedBy("this")
  private long read = System.nanoTime();

  @GuardedBy("this")
  private long nanos = read;

  @GuardedBy("this")
  private int speed = 1;

  @Override
  public synchronized long getAsLong() {
    long now = System.nanoTime();
    nanos += (now - read) * speed;
    read = now;
    return nanos;
  }

  /**
   * @param speed 1: as fast as the machine's clock
   */
  synchronized void speed(int speed) {
    getAsLong();
    this.speed = speed;
  }
}
