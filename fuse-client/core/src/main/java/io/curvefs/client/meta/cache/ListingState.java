package io.curvefs.client.meta.cache;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.time.Scheduler;
import java.lang.ref.SoftReference;
import java.util.ArrayList;
import java.util.List;
import java.util.function.LongSupplier;

/** A directory listing whose entries are being accessed in order. */
public final class ListingState {
  private static final int PAGES_MAX = 1024;

  /** Whether each result may be used once after its timeout. */
  final boolean allowsLateUse;

  /** Identifies the listing in cached values; 1 or more. */
  final int id;

  /** See {@link CacheExpiry#now}. */
  volatile long lastUse;

  private volatile long sharesAfter;

  private final LongSupplier nanoTime;

  /**
   * For each page, the inodes stored in other Raft groups, kept until the attributes of one are
   * needed. Softly referenced, because they can also be fetched individually.
   */
  @GuardedBy("this")
  private final List<SoftReference<List<InodeId>>> remoteInodes = new ArrayList<>();

  public ListingState(int id, boolean allowsLateUse, LongSupplier nanoTime) {
    this.id = id;
    this.allowsLateUse = allowsLateUse;
    this.nanoTime = nanoTime;
    this.sharesAfter = nanoTime.getAsLong();
  }

  /** The listing may share the requests that are sent after this {@link Scheduler#nanoTime}. */
  public long sharesAfter() {
    return sharesAfter;
  }

  public void setSharesAfter(long nanoTime) {
    sharesAfter = nanoTime;
  }

  /** Makes the following pages reflect every change that has been made so far. */
  public void restart() {
    sharesAfter = nanoTime.getAsLong();
  }

  /** Records the inodes whose attributes a page did not include. */
  public synchronized void addMissing(List<InodeId> page) {
    remoteInodes.add(0, new SoftReference<>(page));
    if (remoteInodes.size() > PAGES_MAX) {
      remoteInodes.remove(PAGES_MAX);
    }
  }

  /**
   * Removes and returns the inodes to fetch in one batch with the given inode. Empty if there are
   * none.
   */
  public synchronized List<InodeId> takeBatchWith(InodeId wanted) {
    for (SoftReference<List<InodeId>> each : remoteInodes) {
      List<InodeId> page = each.get();
      if (page != null && page.contains(wanted)) {
        remoteInodes.remove(each);
        return page;
      }
    }
    return List.of();
  }
}
