package io.curvefs.client.tree.compact;

import io.curvefs.id.SessionId;
import io.curvefs.id.SliceId;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.SliceCopier;
import io.curvefs.objectstore.s3.SourceBuckets;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Where a compaction reads and writes data. Thread-safe.
 *
 * @param store the file system's bucket
 */
public record CompactionStorage(
    ObjectStore store, SliceCopier.ImportedRangeReader sources, SliceIds sliceIds) {
  private static final long COUNTER_MAX = 0xFFFF_FFFFL;

  /** Returns ids that the process has not used for anything else. */
  @FunctionalInterface
  public interface SliceIds {
    SliceId next(SessionId session) throws IOException;
  }

  /**
   * For a process that writes no other slices. Its counter starts at the current time, as those of
   * mounts do, because a session ID may be reused.
   */
  public static CompactionStorage ofCommand(
      ObjectStore store, SourceBuckets sources, WallClock clock) {
    AtomicLong counter = new AtomicLong(clock.micros());
    return new CompactionStorage(
        store,
        sources::read,
        session -> SliceId.of(session, 1 + counter.getAndIncrement() % COUNTER_MAX));
  }
}
