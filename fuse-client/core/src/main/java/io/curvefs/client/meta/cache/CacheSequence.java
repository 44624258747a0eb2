package io.curvefs.client.meta.cache;

import io.curvefs.id.InodeId;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicLongArray;

/**
 * Orders requests against cached responses and this mount's changes, so that a late response is
 * recognized. The sequence number is incremented when this mount changes an inode and when
 * attributes are cached. Thread-safe and lock-free.
 */
final class CacheSequence {
  /**
   * The number of hash buckets for this mount's changes. A collision at worst expires a response
   * that was in flight.
   */
  private static final int CHANGE_BUCKETS = 1 << 16;

  private final AtomicLong sequence = new AtomicLong();

  /** The sequence number of the last change, by hash of the changed inode. */
  private final AtomicLongArray lastChanges = new AtomicLongArray(CHANGE_BUCKETS);

  long current() {
    return sequence.get();
  }

  long next() {
    return sequence.incrementAndGet();
  }

  void markChanged(InodeId inode) {
    lastChanges.accumulateAndGet(bucket(inode), next(), Math::max);
  }

  /** Whether this mount may have changed an inode since {@link #current} returned a number. */
  boolean isChangedSince(InodeId inode, long requestSequence) {
    return lastChanges.get(bucket(inode)) > requestSequence;
  }

  private static int bucket(InodeId inode) {
    return inode.hashCode() & (CHANGE_BUCKETS - 1);
  }
}
