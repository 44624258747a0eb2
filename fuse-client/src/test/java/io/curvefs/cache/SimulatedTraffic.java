package io.curvefs.cache;

/** What all hosts of a simulation have read and transferred. */
public final class SimulatedTraffic {
  public long reads;
  public long readBytes;

  /** The reads whose data was neither cached nor prefetched. */
  public long misses;

  /** How often a reader waited for the store: its serial round trips. */
  public long storeWaits;

  public long storeRequests;
  public long storeBytes;
  public long memcachedBytes;

  public void countDownload(int bytes) {
    storeRequests++;
    storeBytes += bytes;
  }

  public double hitPercent() {
    return 100.0 * (reads - misses) / reads;
  }

  public void reset() {
    reads = 0;
    readBytes = 0;
    misses = 0;
    storeWaits = 0;
    storeRequests = 0;
    storeBytes = 0;
    memcachedBytes = 0;
  }
}
