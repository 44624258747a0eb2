package io.curvefs.metaserver.raft;

import io.curvefs.id.RaftGroupId;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps a leader's log for a member that is catching up. A snapshot truncates the log up to the
 * previous snapshot. A member that still needs those entries, or is copying the previous snapshot,
 * would then have to copy the whole group again, and in a large and busy group would never finish.
 *
 * <p>Invariant: <b>a leader takes no snapshot that drops entries which a responsive member needs,
 * as long as its log is smaller than the free space above a reserve.</b> Thread-safe.
 */
final class LogRetention {
  private static final Logger log = LoggerFactory.getLogger(LogRetention.class);

  /** With less free space, {@code curvefs cluster} calls a disk nearly full. */
  static final long RESERVED_BYTES = 2L << 30;

  /** JRaft's default. */
  private static final int CATCH_UP_ENTRIES_MAX = 1000;

  private final RaftGroupId group;
  private final LongSupplier snapshotIndex;
  private final LongSupplier nextIndexMin;
  private final LongSupplier logBytes;
  private final LongSupplier freeBytes;

  /**
   * @param snapshotIndex returns the last entry in the current snapshot, or 0 if there is none
   * @param nextIndexMin see {@link JRaftNode#nextIndexMin}
   */
  LogRetention(
      RaftGroupId group,
      LongSupplier snapshotIndex,
      LongSupplier nextIndexMin,
      LongSupplier logBytes,
      LongSupplier freeBytes) {
    this.group = group;
    this.snapshotIndex = snapshotIndex;
    this.nextIndexMin = nextIndexMin;
    this.logBytes = logBytes;
    this.freeBytes = freeBytes;
  }

  boolean postponesSnapshot() {
    long truncated = snapshotIndex.getAsLong();
    // A leader also reads the term of the entry before the next one that it sends.
    if (truncated == 0 || nextIndexMin.getAsLong() - 1 > truncated) {
      return false;
    }
    if (logBytes.getAsLong() < freeBytes.getAsLong() - RESERVED_BYTES) {
      return true;
    }
    log.warn(
        "group {}: this disk has no room to keep the log for a member that is catching up, so that member may have to start again. Enlarge the disk, or raise 'curvefs balance config --move-rate'",
        group);
    return false;
  }

  /**
   * Returns by how many entries a new member may lag when it replaces another. It must have entries
   * after the snapshot, because only then is it certain to need no second copy.
   */
  int catchUpMargin(long lastIndex) {
    return (int)
        Math.max(0, Math.min(CATCH_UP_ENTRIES_MAX, lastIndex - snapshotIndex.getAsLong() - 1));
  }
}
