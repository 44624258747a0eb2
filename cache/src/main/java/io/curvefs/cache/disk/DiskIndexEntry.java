package io.curvefs.cache.disk;

import io.curvefs.cache.DiskCacheEntryId;
import org.jspecify.annotations.Nullable;

/**
 * The entry of a block or whole-file copy in a {@link DiskCacheIndex}, and its node in the LRU
 * queue. Guarded by the index, except for the volatile fields.
 */
final class DiskIndexEntry {
  final @Nullable DiskCacheEntryId id;

  /** In the logical time of {@link FrequencySketch}. */
  long lastUse;

  int lastUseMinute;

  /** The file that used it last; 0 if that is unknown, as after a restart. */
  volatile long inode;

  int holds;
  boolean pinned;
  volatile boolean plain;
  boolean removed;

  /** Whether its file is being deleted; it is then not in the queue. */
  boolean deleting;

  /** Number of the last scan that saw this block, or that was current when it was added. */
  volatile int lastSeenScan;

  /** Neighbours in the queue; the entry itself when it is not queued. */
  DiskIndexEntry newer = this;

  DiskIndexEntry older = this;

  DiskIndexEntry(@Nullable DiskCacheEntryId id) {
    this.id = id;
  }

  DiskCacheEntryId id() {
    if (id == null) {
      throw new IllegalStateException("the ends of the queue are no block");
    }
    return id;
  }

  void rememberFileOf(DiskCacheEntryId used) {
    if (used.inode() != 0) {
      inode = used.inode();
    }
  }

  boolean isHeld() {
    return holds > 0 || pinned;
  }

  boolean isInQueue() {
    return older != this;
  }

  void unlink() {
    newer.older = older;
    older.newer = newer;
    newer = this;
    older = this;
  }

  /** Inserts this entry next to {@code other}, on its older side. */
  void linkOlderThan(DiskIndexEntry other) {
    older = other.older;
    newer = other;
    older.newer = this;
    other.older = this;
  }
}
