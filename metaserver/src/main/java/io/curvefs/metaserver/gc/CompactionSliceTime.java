package io.curvefs.metaserver.gc;

import io.curvefs.proto.FileSystem;
import io.curvefs.runtime.time.WallClock;
import java.util.OptionalInt;

/**
 * Computes the time in the slice ids of compactions. The time must keep advancing, because the log
 * index in an id wraps around. So a loaded file system whose ids were ahead of the clock gets a
 * constant offset, not just a lower bound.
 */
final class CompactionSliceTime {
  private CompactionSliceTime() {}

  /** Returns the time for a new id, or nothing if the clock is so wrong that ids could repeat. */
  static OptionalInt of(FileSystem fileSystem, WallClock clock) {
    WallClock created = fileSystem::getCreated;
    int now = clock.idSeconds();
    int min = fileSystem.getSliceSecondsMin();
    int seconds = now + Math.max(0, min - created.idSeconds());
    // idSeconds() stands still at its bounds
    return now > 1 && seconds >= min && seconds < WallClock.ID_SECONDS_MAX
        ? OptionalInt.of(seconds)
        : OptionalInt.empty();
  }
}
