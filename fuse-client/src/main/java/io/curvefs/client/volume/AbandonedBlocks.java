package io.curvefs.client.volume;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.error.RefusedException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.LongSupplier;

/**
 * Blocks of one Raft group that were reserved but will not be committed. A write to them may still
 * be in flight, so they are quarantined before being returned. Thread-safe.
 */
final class AbandonedBlocks {
  private final VolumeMeta meta;
  private final int group;
  private final LongSupplier nanoTime;

  @GuardedBy("this")
  private final List<Resting> resting = new ArrayList<>();

  private record Resting(SpacePool.Taken taken, long until) {}

  AbandonedBlocks(VolumeMeta meta, int group, LongSupplier nanoTime) {
    this.meta = meta;
    this.group = group;
    this.nanoTime = nanoTime;
  }

  synchronized void add(SpacePool.Taken taken, Duration rest) {
    resting.add(new Resting(taken, nanoTime.getAsLong() + rest.toNanos()));
  }

  /** Returns the blocks whose quarantine has expired to the metaserver. */
  void giveBackRested() {
    List<SpacePool.Taken> due = new ArrayList<>();
    synchronized (this) {
      long now = nanoTime.getAsLong();
      resting.removeIf(one -> meta.isOver(one.taken.session()));
      resting.removeIf(
          one -> now - one.until > 0 && meta.isCurrent(one.taken.session()) && due.add(one.taken));
    }
    for (SpacePool.Taken taken : due) {
      try {
        meta.giveBack(group, taken.session(), taken.number(), taken.ranges());
      } catch (RefusedException e) {
        // VolumeMeta.settle retries the request.
      }
    }
  }
}
