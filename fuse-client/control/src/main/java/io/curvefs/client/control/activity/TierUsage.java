package io.curvefs.client.control.activity;

import io.curvefs.runtime.metrics.ServiceTier;
import java.util.EnumMap;
import java.util.Map;
import java.util.function.Function;

/**
 * The completed requests that one tier served. Prefetched data belongs to the tier that loaded it
 * when it is first read, and to memory afterwards.
 *
 * @param waitSeconds the sum of the requests' durations, which may overlap
 */
public record TierUsage(long requests, long bytes, double waitSeconds) {
  public static final TierUsage NONE = new TierUsage(0, 0, 0);

  /** Returns a map that has every tier, in order. */
  public static Map<ServiceTier, TierUsage> byTier(Function<ServiceTier, TierUsage> usage) {
    Map<ServiceTier, TierUsage> tiers = new EnumMap<>(ServiceTier.class);
    for (ServiceTier tier : ServiceTier.values()) {
      tiers.put(tier, usage.apply(tier));
    }
    return tiers;
  }

  public TierUsage plus(TierUsage other) {
    return new TierUsage(
        requests + other.requests, bytes + other.bytes, waitSeconds + other.waitSeconds);
  }

  public TierUsage since(TierUsage earlier) {
    return new TierUsage(
        Math.max(0, requests - earlier.requests),
        Math.max(0, bytes - earlier.bytes),
        Math.max(0, waitSeconds - earlier.waitSeconds));
  }
}
