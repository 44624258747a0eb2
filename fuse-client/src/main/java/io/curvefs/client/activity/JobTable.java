package io.curvefs.client.activity;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.control.activity.JobKey;
import io.curvefs.client.control.activity.TierUsage;
import io.curvefs.runtime.metrics.ServiceTier;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * The counters of a bounded number of jobs. Their sum never decreases: a job is removed only when
 * no thread can count for it any more, and its counts remain in the total. Thread-safe.
 */
final class JobTable {
  static final int JOBS_MAX = 1024;

  /** Far longer than {@link JobAccounting#ASSIGNMENT_NANOS}. */
  static final long IDLE_NANOS = Duration.ofMinutes(1).toNanos();

  @GuardedBy("this")
  private final Map<JobKey, JobCounters> jobs = new HashMap<>();

  @GuardedBy("this")
  private final Map<ServiceTier, TierUsage> removed = TierUsage.byTier(tier -> TierUsage.NONE);

  /** Returns a job's counters, or those of unknown callers if the table is full of active jobs. */
  synchronized JobCounters assign(JobKey key, long now) {
    boolean fits = jobs.containsKey(key) || jobs.size() < JOBS_MAX || removeIdle(now);
    JobCounters job =
        jobs.computeIfAbsent(fits ? key : JobKey.unknown(JobKey.UNKNOWN_UID), JobCounters::new);
    job.assignedNanos = now;
    return job;
  }

  @GuardedBy("this")
  private boolean removeIdle(long now) {
    for (JobCounters job : all()) {
      if (now - job.assignedNanos > IDLE_NANOS && job.busy.inFlight() == 0) {
        jobs.remove(job.key);
        removed.replaceAll((tier, sum) -> sum.plus(job.usage(tier)));
      }
    }
    return jobs.size() < JOBS_MAX;
  }

  synchronized List<JobCounters> all() {
    return List.copyOf(jobs.values());
  }

  synchronized TierUsage total(ServiceTier tier) {
    return jobs.values().stream()
        .map(job -> job.usage(tier))
        .reduce(removed.getOrDefault(tier, TierUsage.NONE), TierUsage::plus);
  }
}
