package io.curvefs.cache;

import java.util.concurrent.atomic.LongAdder;

/** Live counters of one tier; see {@link TierStatistics} for their meaning. Thread-safe. */
public final class CacheTierCounters {
  public final LongAdder bytesStored = new LongAdder();
  public final LongAdder evictions = new LongAdder();
  public final LongAdder drops = new LongAdder();
  public final LongAdder errors = new LongAdder();
  private final LongAdder hits = new LongAdder();
  private final LongAdder misses = new LongAdder();
  private final LongAdder bytesServed = new LongAdder();

  public void recordRead(boolean hit, int bytes) {
    if (hit) {
      hits.increment();
      bytesServed.add(bytes);
    } else {
      misses.increment();
    }
  }

  /** Returns the counter values together with the tier's current contents. */
  public TierStatistics snapshot(long entries, long bytes) {
    return new TierStatistics(
        hits.sum(),
        misses.sum(),
        bytesServed.sum(),
        bytesStored.sum(),
        entries,
        bytes,
        evictions.sum(),
        drops.sum(),
        errors.sum());
  }
}
