package io.curvefs.metaserver.node;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.util.function.LongSupplier;

/** Caches an expensive value for a fixed interval. */
final class CachedGauge implements LongSupplier {
  private final LongSupplier source;
  private final Duration validity;
  private final LongSupplier nanoTime;

  @GuardedBy("this")
  private boolean hasValue;

  @GuardedBy("this")
  private long computedAt;

  @GuardedBy("this")
  private long value;

  CachedGauge(LongSupplier source, Duration validity, LongSupplier nanoTime) {
    this.source = source;
    this.validity = validity;
    this.nanoTime = nanoTime;
  }

  @Override
  public synchronized long getAsLong() {
    long now = nanoTime.getAsLong();
    if (!hasValue || now - computedAt >= validity.toNanos()) {
      value = source.getAsLong();
      computedAt = now;
      hasValue = true;
    }
    return value;
  }
}
