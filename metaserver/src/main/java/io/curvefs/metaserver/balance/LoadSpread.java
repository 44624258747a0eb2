package io.curvefs.metaserver.balance;

/**
 * How evenly a load is distributed over the servers.
 *
 * @param max the load of the most loaded server
 * @param mean the mean load of all servers
 */
public record LoadSpread(double max, double mean) {
  /**
   * Returns max divided by mean: 1 is perfectly even, and 2 means that one server has twice its
   * share.
   */
  public double ratio() {
    return mean == 0 ? 1 : max / mean;
  }
}
