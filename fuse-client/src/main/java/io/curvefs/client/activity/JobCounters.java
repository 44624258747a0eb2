package io.curvefs.client.activity;

import io.curvefs.client.control.activity.JobKey;
import io.curvefs.client.control.activity.ThreadTimes;
import io.curvefs.client.control.activity.TierUsage;
import io.curvefs.runtime.metrics.ServiceTier;
import io.curvefs.runtime.metrics.TierTrace;
import java.util.EnumMap;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.atomic.LongAdder;
import org.jspecify.annotations.Nullable;

/** The live counters behind a {@code JobActivity}. Thread-safe and lock-free. */
final class JobCounters {
  private static final ServiceTier[] TIERS = ServiceTier.values();

  final JobKey key;
  final BusyTime busy = new BusyTime();
  final LongAdder metaRequests = new LongAdder();

  /** Written under the lock of the {@link ActivitySampler}. */
  volatile ThreadTimes threadTimes = ThreadTimes.NONE;

  /** When a thread was last found to belong to this job. */
  volatile long assignedNanos;

  /** That thread, which may have exited. */
  volatile ProcessTable.@Nullable Entry lastAssigned;

  private record Counts(LongAdder requests, LongAdder bytes, LongAdder waitNanos) {}

  private final Map<ServiceTier, Counts> tiers = new EnumMap<>(ServiceTier.class);

  JobCounters(JobKey key) {
    this.key = key;
    for (ServiceTier tier : TIERS) {
      tiers.put(tier, new Counts(new LongAdder(), new LongAdder(), new LongAdder()));
    }
  }

  private Counts of(ServiceTier tier) {
    return Objects.requireNonNull(tiers.get(tier));
  }

  /** Counts a completed request. */
  void record(TierTrace trace, long nanos) {
    ServiceTier tier = trace.tier();
    long metadataNanos = 0;
    if (tier != ServiceTier.METADATA) {
      for (ServiceTier each : TIERS) {
        if (trace.bytes(each) > 0) {
          of(each).bytes.add(trace.bytes(each));
        }
      }
      if (tier != ServiceTier.WRITES && trace.metadataNanos() > 0) {
        metadataNanos = trace.metadataNanos();
        of(ServiceTier.METADATA).waitNanos.add(metadataNanos);
      }
    }
    if (trace.metadataRequests() > 0) {
      metaRequests.add(trace.metadataRequests());
    }
    of(tier).requests.increment();
    of(tier).waitNanos.add(nanos - metadataNanos);
  }

  TierUsage usage(ServiceTier tier) {
    Counts counts = of(tier);
    return new TierUsage(
        counts.requests.sum(), counts.bytes.sum(), counts.waitNanos.doubleValue() / 1e9);
  }
}
