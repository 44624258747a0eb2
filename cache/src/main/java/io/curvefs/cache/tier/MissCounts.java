package io.curvefs.cache.tier;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.SliceBlockId;
import java.util.function.LongSupplier;

/**
 * The bytes that reads have missed in each block. Counts do not expire: the table grows to twice
 * the blocks of the tier that it serves, and then drops the least recently missed. Thread-safe.
 *
 * <p>The table is set-associative, and an entry is 40 bits of a block's hash above its count. A
 * collision only makes a block load earlier or later.
 */
final class MissCounts {
  private static final int WAYS = 16;
  private static final int SETS_MAX = 1 << 22;
  private static final int COUNT_BITS = 24;
  private static final long COUNT_MASK = (1L << COUNT_BITS) - 1;

  private final LongSupplier tierBlocks;

  /** Each set has its most recent entry first, and zeros after its last. */
  @GuardedBy("this")
  private long[] entries = new long[WAYS];

  /**
   * @param tierBlocks how many blocks the tier can hold now; must not block
   */
  MissCounts(LongSupplier tierBlocks) {
    this.tierBlocks = tierBlocks;
  }

  /** Adds to a block's count and returns it. It saturates at the block's length. */
  @CanIgnoreReturnValue
  synchronized int add(SliceBlockId id, int bytes) {
    long key = id.mixedHash() & ~COUNT_MASK;
    int count = Math.min(id.length(), take(key) + bytes);
    if (entries[setOf(key) + WAYS - 1] != 0) {
      grow();
    }
    insert(key | count);
    return count;
  }

  synchronized void remove(SliceBlockId id) {
    take(id.mixedHash() & ~COUNT_MASK);
  }

  synchronized void clear() {
    entries = new long[WAYS];
  }

  /** Returns the index at which the set of an entry or key starts. */
  @GuardedBy("this")
  private int setOf(long entry) {
    return (int) ((entry >>> COUNT_BITS) % (entries.length / WAYS)) * WAYS;
  }

  /** Removes an entry and returns its count, or 0 if there is none. */
  @CanIgnoreReturnValue
  @GuardedBy("this")
  private int take(long key) {
    int first = setOf(key);
    int last = first + WAYS - 1;
    for (int at = first; at <= last; at++) {
      long entry = entries[at];
      if ((entry & ~COUNT_MASK) == key) {
        System.arraycopy(entries, at + 1, entries, at, last - at);
        entries[last] = 0;
        return (int) (entry & COUNT_MASK);
      }
    }
    return 0;
  }

  @GuardedBy("this")
  private void insert(long entry) {
    int first = setOf(entry);
    System.arraycopy(entries, first, entries, first + 1, WAYS - 1);
    entries[first] = entry;
  }

  @GuardedBy("this")
  private void grow() {
    long[] old = entries;
    int sets = (int) Math.min(SETS_MAX, 2 * Math.min(old.length, tierBlocks.getAsLong()) / WAYS);
    if (sets * WAYS > old.length) {
      entries = new long[sets * WAYS];
      for (int at = old.length - 1; at >= 0; at--) {
        if (old[at] != 0) {
          insert(old[at]);
        }
      }
    }
  }
}
