package io.curvefs.tools.doctor;

import io.curvefs.client.control.activity.CpuLimit;
import io.curvefs.client.control.activity.TierUsage;
import java.util.HashMap;
import java.util.Map;

/**
 * The sums of the whole mount over some intervals of a run.
 *
 * @param downloadSeconds the length of the intervals in which it received data from the store
 * @param usage the requests of all jobs, visible or not
 * @param increases by metric
 */
record MountTotals(
    double seconds,
    double downloadSeconds,
    CpuLimit cpu,
    TierUsage usage,
    Map<String, Double> increases) {
  static final MountTotals NONE = new MountTotals(0, 0, CpuLimit.UNKNOWN, TierUsage.NONE, Map.of());

  MountTotals plus(MountTotals next) {
    Map<String, Double> sums = new HashMap<>(increases);
    next.increases.forEach((name, value) -> sums.merge(name, value, Double::sum));
    return new MountTotals(
        seconds + next.seconds,
        downloadSeconds + next.downloadSeconds,
        JobTotals.sum(cpu, next.cpu),
        usage.plus(next.usage),
        sums);
  }

  /** Returns the increase of a counter, summed over its tags unless the name has one. */
  double increase(String counter) {
    return Observation.sum(increases, counter);
  }
}
