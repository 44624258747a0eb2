package io.curvefs.runtime.flow;

import java.time.Duration;
import java.util.Optional;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/** The latest failure of an attempt, which tells why callers wait for a service. Thread-safe. */
public final class RecentFailure {
  /** Longer than the pause and the timeout between two failures of a service that stays broken. */
  private static final Duration KEPT = Duration.ofSeconds(30);

  private record Occurrence(String cause, long nanos) {}

  private final LongSupplier nanoTime;
  private volatile @Nullable Occurrence latest;

  public RecentFailure(LongSupplier nanoTime) {
    this.nanoTime = nanoTime;
  }

  /** Records a failure. The cause should name the fix. */
  public void record(String cause) {
    latest = new Occurrence(cause, nanoTime.getAsLong());
  }

  /** Returns the latest cause, unless nothing has failed for half a minute. */
  public Optional<String> cause() {
    return Optional.ofNullable(latest)
        .filter(failure -> nanoTime.getAsLong() - failure.nanos < KEPT.toNanos())
        .map(Occurrence::cause);
  }
}
