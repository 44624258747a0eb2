package io.curvefs.metaserver.store;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.Collections;
import java.util.HashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Bounds the unflushed rows of all stores, and so the work of a restart, by flushing the store that
 * has the most. At its own limit RocksDB flushes whichever store is being written: if idle stores
 * held the memory, every write of a busy one would become a file. Thread-safe.
 */
final class FlushPolicy {
  /** Approximate memory that a memtable needs for a row, in addition to its key and value. */
  static final int ROW_OVERHEAD_BYTES = 32;

  private final long bytesMax;

  @GuardedBy("this")
  private final Map<ReplicaRowStore, Long> unflushed = new HashMap<>();

  @GuardedBy("this")
  private long total;

  FlushPolicy(long bytesMax) {
    this.bytesMax = bytesMax;
  }

  /** Records a write, and returns the store that the caller must flush, if any. */
  synchronized @Nullable ReplicaRowStore written(ReplicaRowStore store, long bytes) {
    unflushed.merge(store, bytes, Long::sum);
    total += bytes;
    if (total <= bytesMax) {
      return null;
    }
    ReplicaRowStore largest =
        Collections.max(unflushed.entrySet(), Map.Entry.comparingByValue()).getKey();
    flushed(largest);
    return largest;
  }

  /** Records that a store is being flushed or closed. */
  synchronized void flushed(ReplicaRowStore store) {
    Long bytes = unflushed.remove(store);
    total -= bytes == null ? 0 : bytes;
  }
}
