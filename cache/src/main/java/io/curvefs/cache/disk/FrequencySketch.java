package io.curvefs.cache.disk;

import io.curvefs.cache.DiskCacheEntryId;
import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.SliceBlockId;
import java.util.LinkedHashMap;
import java.util.Map;

/**
 * Access history of blocks, cached or not, used for admission and eviction decisions. Time is
 * measured in accesses. Deterministic. Not thread-safe.
 *
 * <p>Access frequency is estimated with a count-min sketch of saturating counters that are halved
 * periodically, as in TinyLFU (Einziger, Friedman, Manes, 2017). The typical reuse distance is
 * learned from blocks that are accessed again: a training job that reshuffles its dataset each
 * epoch returns to a block after up to two epochs, and recently read blocks are not reused any
 * sooner than others.
 */
final class FrequencySketch {
  private static final int ROWS = 4;
  private static final int COUNT_MAX = 15;

  /** A candidate's access count must exceed the victim's by more than this. */
  private static final int COUNT_MARGIN = 1;

  /** The counters are halved after this many accesses per cached block. */
  private static final int USES_PER_BLOCK = 10;

  /** Bounds the counters halved per access, while a large cache is nearly empty. */
  private static final int HALVINGS_PER_USE_MAX = 1024;

  private static final int BLOCKS_MIN = 64;

  /**
   * Last access times are tracked for a sample of blocks, cached or not. The rate is this many, or
   * up to twice as many, per number of cached blocks.
   */
  private static final int SAMPLES = 512;

  /** The sample covers datasets of up to this many times the cache size. */
  private static final int DATASET_RATIO_MAX = 8;

  /** Reuse within one part in this many of the cached blocks is no sign of an epoch. */
  private static final int SHORT_REUSE_DIVISOR = 16;

  private record Use(long access, int minute) {}

  private final ReuseTimes reuseTimes;
  private final byte[] counts;
  private long now;
  private long usesUntilHalved;

  /** Longest reuse distance in the current window of hits, and in the previous window. */
  private long maxReuseDistance;

  private long previousMaxReuseDistance;
  private long hitsInWindow;

  /** The time of the latest hit, or of the latest return to a sampled block. */
  private long lastReuse;

  /** Last access time of each sampled block, oldest first. */
  private final Map<DiskCacheEntryId, Use> lastUses = new LinkedHashMap<>();

  /**
   * Creates an empty sketch.
   *
   * @param blocksMax maximum number of cached blocks; each costs 4 to 8 bytes
   * @param reuseTimes receives those of the sampled blocks
   */
  FrequencySketch(int blocksMax, ReuseTimes reuseTimes) {
    this.reuseTimes = reuseTimes;
    int sketched = Math.max(BLOCKS_MIN, Math.min(blocksMax, 1 << 24));
    counts = new byte[Integer.highestOneBit(sketched * ROWS - 1) << 1];
    usesUntilHalved = Math.max(counts.length / HALVINGS_PER_USE_MAX, USES_PER_BLOCK * BLOCKS_MIN);
  }

  /** Returns the logical time: the number of accesses so far. */
  long now() {
    return now;
  }

  /**
   * Records an access.
   *
   * @param blocks number of blocks currently cached
   */
  void recordAccess(DiskCacheEntryId id, int blocks, int minute) {
    now++;
    int count = countOf(id);
    for (int row = 0; row < ROWS && count < COUNT_MAX; row++) {
      int at = counterIndex(id, row);
      if (counts[at] == count) {
        counts[at]++;
      }
    }
    int oneIn = Integer.highestOneBit(Math.max(1, blocks / SAMPLES));
    if ((hash(id, ROWS) & (oneIn - 1)) == 0) {
      sample(id, blocks, minute, DATASET_RATIO_MAX * Math.max(BLOCKS_MIN, blocks / oneIn));
    }
    if (--usesUntilHalved <= 0) {
      for (int i = 0; i < counts.length; i++) {
        counts[i] >>= 1;
      }
      usesUntilHalved =
          Math.max(
              counts.length / HALVINGS_PER_USE_MAX,
              (long) USES_PER_BLOCK / 2 * Math.max(BLOCKS_MIN, blocks));
    }
  }

  /**
   * Samples reuse distances, including those of uncached blocks. If a dataset larger than the cache
   * is scanned repeatedly in the same order and every block is admitted, only uncached blocks are
   * ever reused.
   */
  private void sample(DiskCacheEntryId id, int blocks, int minute, int samplesMax) {
    Use last = lastUses.remove(id);
    if (last != null) {
      maxReuseDistance = Math.max(maxReuseDistance, now - last.access);
      reuseTimes.record(last.minute, minute);
      if (now - last.access > blocks / SHORT_REUSE_DIVISOR) {
        lastReuse = now;
      }
    } else if (lastUses.size() >= samplesMax) {
      lastUses.remove(lastUses.keySet().iterator().next());
    }
    lastUses.put(id.asKey(), new Use(now, minute));
  }

  /**
   * Records a hit on a cached block.
   *
   * @param after accesses since its previous access
   * @param blocks number of blocks currently cached
   */
  void recordReuse(long after, int blocks) {
    lastReuse = now;
    maxReuseDistance = Math.max(maxReuseDistance, after);
    if (++hitsInWindow >= Math.max(BLOCKS_MIN, blocks) / 8) {
      previousMaxReuseDistance = maxReuseDistance;
      maxReuseDistance = 0;
      hitsInWindow = 0;
    }
  }

  /**
   * Returns whether a block last accessed at {@code lastUse} has been idle well beyond the usual
   * reuse distance. Once there are epochs, accesses after the latest reuse do not age earlier
   * blocks, so a scan makes only its own blocks overdue.
   */
  boolean isOverdue(long lastUse, int blocks) {
    long usual = Math.max(maxReuseDistance, previousMaxReuseDistance);
    long until = usual > blocks / SHORT_REUSE_DIVISOR && lastUse <= lastReuse ? lastReuse : now;
    return until - lastUse > usual + usual / 2;
  }

  /** Returns whether a block is accessed clearly more often than another. */
  boolean isUsedMore(DiskCacheEntryId id, DiskCacheEntryId other) {
    return countOf(id) > countOf(other) + COUNT_MARGIN;
  }

  /** Returns whether the sketch has recorded an access to the block. */
  boolean wasAccessed(DiskCacheEntryId id) {
    return countOf(id) > 0;
  }

  private int countOf(DiskCacheEntryId id) {
    int least = COUNT_MAX;
    for (int row = 0; row < ROWS; row++) {
      least = Math.min(least, counts[counterIndex(id, row)]);
    }
    return least;
  }

  private int counterIndex(DiskCacheEntryId id, int row) {
    return hash(id, row) & (counts.length - 1);
  }

  private static int hash(DiskCacheEntryId id, int row) {
    long number =
        id instanceof SliceBlockId block
            ? block.slice() * 0x9e3779b97f4a7c15L + block.index()
            : ((FileContentVersionId) id).id() * 0xbf58476d1ce4e5b9L
                + ((FileContentVersionId) id).version();
    long bits = (number + 1) * (2L * row + 0xd1342543de82ef95L);
    bits = (bits ^ (bits >>> 32)) * 0xbf58476d1ce4e5b9L;
    return (int) (bits >>> 32);
  }
}
