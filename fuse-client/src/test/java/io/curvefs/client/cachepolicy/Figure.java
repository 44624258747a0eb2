package io.curvefs.client.cachepolicy;

import io.curvefs.cache.SimulatedTraffic;
import tools.jackson.databind.ObjectMapper;

/**
 * One row of the table.
 *
 * @param best the value with an ideal cache of the same size
 * @param target the worst acceptable value
 * @param bestStoreBytes what that ideal cache would download
 */
record Figure(
    String row,
    Unit unit,
    double value,
    double best,
    double target,
    double bestStoreBytes,
    SimulatedTraffic traffic) {
  enum Unit {
    CACHED("% cached", true),
    HITS("% hits", true),
    FILES_AHEAD("files ahead of each", true),
    DOWNLOADS("downloads", false),
    DOWNLOADED("downloaded/read", false),
    MOVED("moved/dataset", false),
    MOVED_PER_READ("moved/read", false),
    WAITS("waits for each", false),
    SECONDS("s a file", false);

    private final String label;
    private final boolean isMoreBetter;

    Unit(String label, boolean isMoreBetter) {
      this.label = label;
      this.isMoreBetter = isMoreBetter;
    }
  }

  boolean meetsTarget() {
    return unit.isMoreBetter ? value >= target : value <= target;
  }

  /** Returns the keys of a run of {@code bench/run}. */
  String toJson() {
    return new ObjectMapper()
        .createObjectNode()
        .put("row", row)
        .put("unit", unit.label)
        .put("value", value)
        .put("best_value", best)
        .put("target_value", target)
        .put("meets_target", meetsTarget())
        .put("hit_percent", traffic.hitPercent())
        .put("s3_gets", traffic.storeRequests)
        .put("store_waits", traffic.storeWaits)
        .put("store_bytes", traffic.storeBytes)
        .put("best_store_bytes", Math.round(bestStoreBytes))
        .put("memcached_bytes", traffic.memcachedBytes)
        .toString();
  }
}
