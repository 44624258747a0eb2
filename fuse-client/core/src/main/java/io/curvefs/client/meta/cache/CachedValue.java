package io.curvefs.client.meta.cache;

import io.curvefs.client.meta.table.RecordReader;
import io.curvefs.client.meta.table.RecordWriter;
import io.curvefs.id.InodeId;
import org.jspecify.annotations.Nullable;

/**
 * The fields of a cached inode or directory entry that {@link CacheExpiry} evaluates. An instance
 * is a decoded copy, which belongs to one thread.
 */
abstract class CachedValue {
  private static final int WAS_LEASED = 1;
  private static final int RECALLED = 2;
  private static final int USED_LATE = 4;

  /** When the timeout expires; see {@link CacheExpiry#now}. */
  long freshUntil;

  /** The id of the listing that supplied the value, or 0. */
  int listing;

  /** The epoch of the lease that covers the value, or 0 if none does or the value has changed. */
  int epoch;

  /** The inode whose lease covers the value, or null if unknown. Not stored. */
  @Nullable InodeId leasedInode;

  boolean wasLeased;

  /** Whether the value was leased and another mount has changed it since. */
  boolean isRecalled;

  /** Whether the value has had its single use after the timeout. */
  boolean wasUsedLate;

  final void readExpiry(RecordReader in) {
    long flags = in.unsigned();
    wasLeased = (flags & WAS_LEASED) != 0;
    isRecalled = (flags & RECALLED) != 0;
    wasUsedLate = (flags & USED_LATE) != 0;
    freshUntil = in.unsigned();
    listing = (int) in.unsigned();
    epoch = (int) in.unsigned();
  }

  final RecordWriter writeExpiry() {
    return new RecordWriter()
        .unsigned(
            (wasLeased ? WAS_LEASED : 0)
                | (isRecalled ? RECALLED : 0)
                | (wasUsedLate ? USED_LATE : 0))
        .unsigned(freshUntil)
        .unsigned(listing)
        .unsigned(epoch);
  }

  /** Whether a stored epoch is that of an earlier lease than the current one of its group. */
  static boolean isEarlier(int stored, int current) {
    return stored != 0 && stored < current;
  }

  /** Records that another mount is about to change the value. */
  final void recall() {
    isRecalled = wasLeased;
    epoch = 0;
  }
}
