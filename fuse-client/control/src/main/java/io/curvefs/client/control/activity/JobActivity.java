package io.curvefs.client.control.activity;

import io.curvefs.runtime.metrics.ServiceTier;
import java.util.Map;

/**
 * The counters of one job since its first request to this worker.
 *
 * @param busySeconds the time with at least one request in flight, including unfinished requests
 * @param inFlight the requests in flight now
 * @param threads the live threads that have a request in flight, or had one recently: within 2 s,
 *     or up to a minute for those that have waited long
 * @param cpu the limit of the job's live thread that has waited longest, or else of its last thread
 */
public record JobActivity(
    JobKey key,
    Map<ServiceTier, TierUsage> tiers,
    double busySeconds,
    int inFlight,
    int threads,
    ThreadTimes threadTimes,
    CpuLimit cpu) {

  /** Returns the counters of a job that has made no request. */
  public static JobActivity idle(JobKey key) {
    return new JobActivity(key, Map.of(), 0, 0, 0, ThreadTimes.NONE, CpuLimit.UNKNOWN);
  }

  public TierUsage tier(ServiceTier tier) {
    return tiers.getOrDefault(tier, TierUsage.NONE);
  }

  public TierUsage total() {
    return tiers.values().stream().reduce(TierUsage.NONE, TierUsage::plus);
  }

  /** Returns the increase of the counters, with the gauges of this sample. */
  public JobActivity since(JobActivity earlier) {
    return new JobActivity(
        key,
        TierUsage.byTier(tier -> tier(tier).since(earlier.tier(tier))),
        Math.max(0, busySeconds - earlier.busySeconds),
        inFlight,
        threads,
        threadTimes.since(earlier.threadTimes),
        cpu.since(earlier.cpu));
  }
}
