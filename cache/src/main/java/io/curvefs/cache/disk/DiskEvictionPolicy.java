package io.curvefs.cache.disk;

import io.curvefs.cache.DiskCacheEntryId;
import io.curvefs.cache.SliceBlockId;
import org.jspecify.annotations.Nullable;

/**
 * Chooses the next victim among the evictable entries of a {@link DiskCacheIndex}, and decides
 * whether a new block may replace it. Deterministic. Not thread-safe.
 *
 * <p>Any block may replace one whose file was removed, or that is idle ({@link ReuseTimes}).
 * Otherwise the victim must be overdue or accessed less often ({@link FrequencySketch}), and a
 * written block may replace only another that was never read.
 */
final class DiskEvictionPolicy {
  /** The {@code lastUseMinute} of a removed file's block, which is thereby idle. */
  private static final int REMOVED = Integer.MIN_VALUE;

  /** A written block that has not been read for this long, as of a checkpoint, is evicted early. */
  private static final int READ_BACK_MINUTES = 10;

  /**
   * Sentinel of the circular LRU queue: its {@code older} link is the newest entry, its {@code
   * newer} link the oldest.
   */
  private final DiskIndexEntry read = new DiskIndexEntry(null);

  /** Sentinel of a second queue, for the written blocks that were never read. */
  private final DiskIndexEntry unread = new DiskIndexEntry(null);

  private final ReuseTimes reuseTimes = new ReuseTimes();
  private final FrequencySketch sketch;

  /** The most recently requested block; consecutive reads of one block count as one access. */
  private @Nullable DiskCacheEntryId latest;

  DiskEvictionPolicy(int filesMax) {
    this.sketch = new FrequencySketch(filesMax, reuseTimes);
  }

  /**
   * Records an access, unless it only continues the previous one.
   *
   * @param blocks number of blocks currently cached
   */
  void recordAccess(DiskCacheEntryId id, int blocks, int minute) {
    if (!id.equals(latest)) {
      latest = id;
      sketch.recordAccess(id, blocks, minute);
    }
  }

  /** Counts the offer of a block as an access if no miss preceded it. */
  void recordOffer(DiskCacheEntryId id, int blocks, int minute) {
    if (!sketch.wasAccessed(id)) {
      recordAccess(id, blocks, minute);
    }
  }

  void recordHit(DiskIndexEntry entry, int blocks, int minute) {
    if (!entry.id().equals(latest)) {
      recordAccess(entry.id(), blocks, minute);
      sketch.recordReuse(sketch.now() - entry.lastUse, blocks);
    }
    if (entry.lastUseMinute != REMOVED) {
      reuseTimes.record(entry.lastUseMinute, minute);
    }
    if (entry.isInQueue()) {
      makeNewest(entry, minute);
    } else {
      stamp(entry, minute);
    }
  }

  void assumeReuseOf(int found, int blocks) {
    sketch.recordReuse(found, blocks);
  }

  private void stamp(DiskIndexEntry entry, int minute) {
    entry.lastUse = sketch.now();
    entry.lastUseMinute = minute;
  }

  /** Queues the new entry of a block, whose id tells whether it was written. */
  void add(DiskIndexEntry entry, DiskCacheEntryId id, int minute) {
    stamp(entry, minute);
    entry.linkOlderThan(isWritten(id) ? unread : read);
  }

  void makeNewest(DiskIndexEntry entry, int minute) {
    stamp(entry, minute);
    entry.unlink();
    entry.linkOlderThan(read);
  }

  void makeOldest(DiskIndexEntry entry, long lastUse) {
    entry.lastUse = lastUse;
    entry.unlink();
    entry.linkOlderThan(read.newer);
  }

  void makeOldest(DiskIndexEntry entry) {
    makeOldest(entry, Math.min(entry.lastUse, read.newer.lastUse));
  }

  /**
   * Makes a removed file's block the next victim, until a clone or an open file reads it.
   *
   * @return false if it is not evictable or was marked before
   */
  boolean markRemoved(DiskIndexEntry entry) {
    if (!entry.isInQueue() || entry.lastUseMinute == REMOVED) {
      return false;
    }
    entry.lastUseMinute = REMOVED;
    makeOldest(entry, entry.lastUse);
    return true;
  }

  /** Returns null if no entry is evictable. */
  @Nullable DiskIndexEntry victim(int blocks, int minute) {
    DiskIndexEntry oldest = read.newer;
    DiskIndexEntry written = unread.newer;
    if (written == unread || oldest.lastUseMinute == REMOVED) {
      return oldest == read ? null : oldest;
    }
    boolean goesEarly =
        minute - written.lastUseMinute >= READ_BACK_MINUTES
            && sketch.isOverdue(written.lastUse, blocks);
    return goesEarly || oldest == read || written.lastUse < oldest.lastUse ? written : oldest;
  }

  /** Returns whether the victim is removed, idle or overdue. */
  boolean isUnused(DiskIndexEntry victim, int blocks, int minute) {
    return reuseTimes.isIdle(victim.lastUseMinute, minute)
        || sketch.isOverdue(victim.lastUse, blocks);
  }

  boolean mayReplace(DiskCacheEntryId id, DiskIndexEntry victim, int blocks, int minute) {
    if (isWritten(id) && victim != unread.newer) {
      return reuseTimes.isIdle(victim.lastUseMinute, minute);
    }
    return isUnused(victim, blocks, minute) || sketch.isUsedMore(id, victim.id());
  }

  private static boolean isWritten(DiskCacheEntryId id) {
    return id instanceof SliceBlockId block && block.origin() instanceof SliceBlockId.Written;
  }

  void clear() {
    read.unlink();
    unread.unlink();
  }
}
