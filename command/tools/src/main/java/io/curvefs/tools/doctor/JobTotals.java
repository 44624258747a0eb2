package io.curvefs.tools.doctor;

import io.curvefs.client.control.activity.CpuLimit;
import io.curvefs.client.control.activity.JobActivity;
import io.curvefs.client.control.activity.JobKey;
import io.curvefs.client.control.activity.ThreadTimes;
import io.curvefs.client.control.activity.TierUsage;
import io.curvefs.runtime.metrics.ServiceTier;
import java.util.Map;

/** The sums of one job over the intervals of a run. */
final class JobTotals {
  final JobKey key;
  final Map<ServiceTier, TierUsage> tiers = TierUsage.byTier(tier -> TierUsage.NONE);
  CpuLimit cpu = CpuLimit.UNKNOWN;

  /**
   * The times of an average thread, which can be compared with the length of the run. Its waiting
   * time includes that for locks.
   */
  ThreadTimes perThread = ThreadTimes.NONE;

  /** Excludes the startup of the job before its first request. */
  double seconds;

  private double activeSeconds;
  private double threadSeconds;

  JobTotals(JobKey key) {
    this.key = key;
  }

  /** Adds the increase of the job's counters in one interval. */
  void add(JobActivity increase, double seconds) {
    this.seconds += seconds;
    tiers.replaceAll((tier, sum) -> sum.plus(increase.tier(tier)));
    cpu = sum(cpu, increase.cpu());
    ThreadTimes times = increase.threadTimes();
    // Threads that have exited show only in the overlap of their waits.
    double overlap = times.waitSeconds() / Math.max(increase.busySeconds(), seconds / 100);
    int present = isOnlyWriting(increase, seconds) ? 0 : increase.threads();
    double threads = Math.max(1, Math.max(present, overlap));
    double running = Math.min(seconds, times.cpuSeconds() / threads);
    double queued = Math.min(seconds - running, times.runQueueSeconds() / threads);
    double locked = Math.min(seconds - running - queued, times.lockSeconds() / threads);
    // A thread is not blocked by the requests that the kernel reads ahead while it computes.
    double blocked = Math.min(seconds - running - queued, locked + times.waitSeconds() / threads);
    perThread = perThread.plus(new ThreadTimes(blocked, running, queued, locked));
    if (increase.busySeconds() > 0 || locked > 0) {
      activeSeconds += seconds;
      threadSeconds += threads * seconds;
    }
  }

  /**
   * Whether the job has stopped reading for a checkpoint, so that its idle readers do not count. An
   * interval within a long fsync has no completed request.
   */
  private static boolean isOnlyWriting(JobActivity increase, double seconds) {
    TierUsage writes = increase.tier(ServiceTier.WRITES);
    return increase.busySeconds() > seconds / 2
        && writes.bytes() == increase.total().bytes()
        && writes.waitSeconds() >= increase.total().waitSeconds() / 2;
  }

  /** Adds up the counters, and keeps the last known limit. */
  static CpuLimit sum(CpuLimit sum, CpuLimit increase) {
    CpuLimit limit = increase.allowedCores() == 0 ? sum : increase;
    return new CpuLimit(
        limit.allowedCores(),
        limit.cgroup(),
        limit.quotaCores(),
        sum.periods() + increase.periods(),
        sum.throttledPeriods() + increase.throttledPeriods(),
        sum.throttledSeconds() + increase.throttledSeconds());
  }

  /** Returns the mean number of threads while the job used the mount. */
  double threads() {
    return activeSeconds > 0 ? threadSeconds / activeSeconds : 0;
  }

  /** Returns the share of the waiting time that was for file locks, from 0 to 1. */
  double lockShare() {
    return perThread.lockSeconds() > 0 ? perThread.lockSeconds() / perThread.waitSeconds() : 0;
  }

  TierUsage tier(ServiceTier tier) {
    return tiers.getOrDefault(tier, TierUsage.NONE);
  }

  TierUsage total() {
    return tiers.values().stream().reduce(TierUsage.NONE, TierUsage::plus);
  }
}
