package io.curvefs.cache;

/**
 * Counters of a mount's download leases in memcached.
 *
 * @param acquired leases under which this mount downloaded a block
 * @param waits waits for another host's download
 * @param waitNanos the sum of their durations
 * @param timeouts waits that reached the time limit
 */
public record DownloadLeaseStatistics(long acquired, long waits, long waitNanos, long timeouts) {
  public static final DownloadLeaseStatistics NONE = new DownloadLeaseStatistics(0, 0, 0, 0);
}
