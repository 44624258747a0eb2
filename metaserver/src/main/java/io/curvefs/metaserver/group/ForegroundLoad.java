package io.curvefs.metaserver.group;

import io.curvefs.proto.Effect;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Mutation;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Tracks whether applications are using this server, so that bulk removals and reclaiming can yield
 * to them. Changes are counted where they are applied, so that those led by other servers count
 * too. Thread-safe.
 */
public final class ForegroundLoad {
  private static final long WINDOW_NANOS = TimeUnit.SECONDS.toNanos(1);

  private final LongSupplier nanoTime;
  private volatile long until;

  public ForegroundLoad(LongSupplier nanoTime) {
    this.nanoTime = nanoTime;
    this.until = nanoTime.getAsLong();
  }

  /** Records a request for which an application waits. */
  public void record() {
    until = nanoTime.getAsLong() + WINDOW_NANOS;
  }

  /** Records a log entry if it is a client's change other than a removal. */
  public void record(LogEntry entry) {
    Mutation mutation = entry.getMutation();
    for (Effect effect : mutation.getEffectsList()) {
      if (mutation.hasRequest() && !removes(effect)) {
        record();
        return;
      }
    }
  }

  private static boolean removes(Effect effect) {
    return effect.hasRemoveDentry()
        || effect.hasRemoveDirectory()
        || effect.getChangeLinks().getDelta() < 0;
  }

  /** Whether such a request was recorded within the last second. */
  public boolean isPresent() {
    return until - nanoTime.getAsLong() > 0;
  }
}
