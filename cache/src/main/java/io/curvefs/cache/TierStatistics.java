package io.curvefs.cache;

/**
 * Statistics of one tier since it was opened, and its current contents.
 *
 * @param hits reads that the tier served
 * @param misses reads that it could not serve
 * @param bytesServed bytes returned by hits
 * @param bytesStored bytes of blocks written to the tier; not counted for the memory tier
 * @param entries blocks currently stored
 * @param bytes space used by these blocks
 * @param evictions blocks evicted to make space
 * @param drops blocks offered but not stored (queue full, no space, out of service)
 * @param errors failed reads and writes, and corrupt blocks
 */
public record TierStatistics(
    long hits,
    long misses,
    long bytesServed,
    long bytesStored,
    long entries,
    long bytes,
    long evictions,
    long drops,
    long errors) {
  /** The statistics of a tier that does not exist. */
  public static final TierStatistics NONE = new TierStatistics(0, 0, 0, 0, 0, 0, 0, 0, 0);
}
