package io.curvefs.runtime.metrics;

import java.util.EnumMap;
import java.util.Map;

/**
 * Records which tiers serve the request that a thread is processing. The layers below the request
 * handler report here, and need not know the request. Each thread has its own instance.
 */
public final class TierTrace {
  private static final ThreadLocal<TierTrace> CURRENT = ThreadLocal.withInitial(TierTrace::new);

  private ServiceTier tier = ServiceTier.MEMORY;
  private final Map<ServiceTier, Long> bytes = new EnumMap<>(ServiceTier.class);
  private long metadataNanos;
  private int metadataRequests;

  private TierTrace() {}

  public static TierTrace current() {
    return CURRENT.get();
  }

  /** Starts a request, which belongs to this tier unless a later one in the enum serves it. */
  public void begin(ServiceTier initial) {
    if (!bytes.isEmpty()) {
      bytes.clear();
    }
    tier = initial;
    metadataNanos = 0;
    metadataRequests = 0;
  }

  public void served(ServiceTier by, long count) {
    bytes.merge(by, count, Long::sum);
    if (by.compareTo(tier) > 0) {
      tier = by;
    }
  }

  public void waitedForMetadata(long nanos) {
    metadataNanos += nanos;
  }

  public void sentMetadataRequest() {
    metadataRequests++;
  }

  /** Returns the farthest tier that took part. */
  public ServiceTier tier() {
    return tier;
  }

  public long bytes(ServiceTier of) {
    return bytes.getOrDefault(of, 0L);
  }

  public int metadataRequests() {
    return metadataRequests;
  }

  public long metadataNanos() {
    return metadataNanos;
  }
}
