package io.curvefs.cache;

/**
 * What a mount has done with the download leases in memcached.
 *
 * @param acquired leases under which this mount downloaded a block
 * @param waits waits for another host's download
 * @param waitNanos the sum of their durations
 * @param timeouts waits that reached the time limit
 */
public record LeaseStatistics(long acquired, long waits, long waitNanos, long timeouts) {
  public static final LeaseStatistics NONE = new LeaseStatistics(0, 0, 0, 0);
}
