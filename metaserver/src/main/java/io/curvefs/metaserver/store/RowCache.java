package io.curvefs.metaserver.store;

import java.util.Arrays;
import java.util.concurrent.atomic.AtomicReferenceArray;
import org.jspecify.annotations.Nullable;

/**
 * Caches recently read or written rows of all stores in a process, so that hot rows need no RocksDB
 * lookup. Also caches the absence of a row. Invariant: a cached row equals the stored row, because
 * only a store's single writer adds its rows, and it invalidates them before changing them.
 * Thread-safe.
 *
 * <p>The cache takes about 10 MiB of the heap, and at most 45 MiB.
 */
final class RowCache {
  private static final int SLOTS_LOG2 = 15;

  /** Larger values are not worth the memory to cache. */
  private static final int VALUE_BYTES_MAX = 1024;

  /**
   * 2^32 divided by the golden ratio. Multiplying by it mixes all bits of a hash into the upper
   * bits.
   */
  private static final int SPREAD = 0x9E3779B9;

  /**
   * A cached row.
   *
   * @param value null if the store has no such row
   */
  @SuppressWarnings("ArrayRecordComponent") // never compared
  record CachedRow(Object store, byte[] key, byte @Nullable [] value) {
    /** Returns a copy of the value that the caller may modify. */
    byte @Nullable [] copy() {
      return value == null ? null : value.clone();
    }
  }

  /** Direct-mapped: each row has one slot, and a later row evicts the earlier one. */
  private final AtomicReferenceArray<@Nullable CachedRow> slots =
      new AtomicReferenceArray<>(1 << SLOTS_LOG2);

  /** Includes the store in the hash, because a session's rows have the same keys in all stores. */
  private static int slotOf(Object store, byte[] key) {
    int hash = store.hashCode();
    for (byte part : key) { // with the factor 31 of Arrays.hashCode, consecutive ids would collide
      hash = (hash + part) * SPREAD;
    }
    return hash >>> (Integer.SIZE - SLOTS_LOG2);
  }

  /** Returns the cached row, or null on a cache miss. */
  @Nullable CachedRow find(Object store, byte[] key) {
    CachedRow found = slots.get(slotOf(store, key));
    return found != null && found.store == store && Arrays.equals(found.key, key) ? found : null;
  }

  /**
   * Caches the current value of a row. Called only by the store's writer. The value must not be
   * modified afterwards.
   */
  void add(Object store, byte[] key, byte @Nullable [] value) {
    if ((value == null || value.length <= VALUE_BYTES_MAX) && !RowKeys.isInlineBlock(key)) {
      slots.set(slotOf(store, key), new CachedRow(store, key, value));
    }
  }

  /** Invalidates a row that is about to change. Called only by the store's writer. */
  void remove(Object store, byte[] key) {
    if (find(store, key) != null) {
      slots.set(slotOf(store, key), null);
    }
  }

  void removeAll(Object store) {
    for (int i = 0; i < slots.length(); i++) {
      CachedRow found = slots.get(i);
      if (found != null && found.store == store) {
        slots.set(i, null);
      }
    }
  }
}
