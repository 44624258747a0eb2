package io.curvefs.cache;

import java.util.concurrent.atomic.LongAdder;

/** What the parts of one tier count, as {@link TierStatistics} names it. Thread-safe. */
public final class TierCounters {
  public final LongAdder bytesStored = new LongAdder();
  public final LongAdder evictions = new LongAdder();
  public final LongAdder drops = new LongAdder();
  public final LongAdder errors = new LongAdder();
  private final LongAdder hits = new LongAdder();
  private final LongAdder misses = new LongAdder();
  private final LongAdder bytesServed = new LongAdder();

  /** Counts a read of so many bytes, which the tier has answered or not. */
  public void read(boolean hit, int bytes) {
    if (hit) {
      hits.increment();
      bytesServed.add(bytes);
    } else {
      misses.increment();
    }
  }

  /** The counts, with what the tier holds now. */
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
