package io.curvefs.client.activity;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.control.activity.JobKey;
import io.curvefs.client.control.activity.TierUsage;
import io.curvefs.proto.JobLoad;
import io.curvefs.proto.JobLoadReport;
import io.curvefs.proto.JobMeasure;
import io.curvefs.proto.JobRates;
import io.curvefs.runtime.metrics.JobLoads;
import io.curvefs.runtime.metrics.ServiceTier;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Turns the counters by job into the recent rates that a heartbeat carries. A report has a bounded
 * size, and its rates add up to those of the whole mount. Never reads /proc. Thread-safe.
 */
public final class JobLoadReporter {
  /** Rates are averages since the newest snapshot of at least this age. */
  private static final long WINDOW_NANOS = Duration.ofSeconds(10).toNanos();

  /** Limits the number of snapshots if heartbeats are sent ahead of schedule. */
  private static final long SNAPSHOT_NANOS_MIN = Duration.ofSeconds(1).toNanos();

  private record Totals(
      double busySeconds,
      long requests,
      long metaRequests,
      long storeBytes,
      long cacheBytes,
      long writtenBytes) {
    static final Totals NONE = new Totals(0, 0, 0, 0, 0, 0);

    JobRates ratesSince(Totals earlier, double seconds) {
      return JobRates.newBuilder()
          .setRequests((double) (requests - earlier.requests) / seconds)
          .setMetaRequests((double) (metaRequests - earlier.metaRequests) / seconds)
          .setStoreReadBytes((double) (storeBytes - earlier.storeBytes) / seconds)
          .setCacheReadBytes((double) (cacheBytes - earlier.cacheBytes) / seconds)
          .setWrittenBytes((double) (writtenBytes - earlier.writtenBytes) / seconds)
          .setWaitSeconds(Math.max(0, busySeconds - earlier.busySeconds) / seconds)
          .build();
    }
  }

  private record Snapshot(long nanos, Map<JobCounters, Totals> jobs) {
    Totals of(JobCounters job) {
      return jobs.getOrDefault(job, Totals.NONE);
    }
  }

  private final JobAccounting accounting;

  /** Oldest first; never empty. */
  @GuardedBy("this")
  private final List<Snapshot> snapshots = new ArrayList<>();

  /** Must be created before the first request is counted. */
  public JobLoadReporter(JobAccounting accounting) {
    this.accounting = accounting;
    snapshots.add(new Snapshot(accounting.nanoTime.getAsLong(), Map.of()));
  }

  /** Returns the current report, which is empty if no job has used the mount recently. */
  public synchronized JobLoadReport report() {
    Snapshot last = snapshots.get(snapshots.size() - 1);
    Snapshot now = snapshot(last);
    while (snapshots.size() > 1 && now.nanos - snapshots.get(1).nanos >= WINDOW_NANOS) {
      snapshots.remove(0);
    }
    if (now.nanos - last.nanos >= SNAPSHOT_NANOS_MIN) {
      snapshots.add(now);
    }
    return busiest(loadsBetween(snapshots.get(0), now));
  }

  private Snapshot snapshot(Snapshot last) {
    Map<JobCounters, Totals> jobs = new HashMap<>();
    for (JobCounters job : accounting.jobs.all()) {
      // Counters change only during busy time, so those of an idle job need not be read.
      double busySeconds = job.busy.seconds(accounting.nanoTime);
      Totals known = last.of(job);
      jobs.put(job, busySeconds == known.busySeconds ? known : totals(job, busySeconds));
    }
    return new Snapshot(accounting.nanoTime.getAsLong(), jobs);
  }

  private static Totals totals(JobCounters job, double busySeconds) {
    return new Totals(
        busySeconds,
        TierUsage.byTier(job::usage).values().stream().mapToLong(TierUsage::requests).sum(),
        job.metaRequests.sum(),
        job.usage(ServiceTier.STORE).bytes(),
        job.usage(ServiceTier.MEMORY).bytes()
            + job.usage(ServiceTier.DISK).bytes()
            + job.usage(ServiceTier.MEMCACHED).bytes(),
        job.usage(ServiceTier.WRITES).bytes());
  }

  private static List<JobLoad> loadsBetween(Snapshot from, Snapshot to) {
    double seconds = (double) Math.max(SNAPSHOT_NANOS_MIN, to.nanos - from.nanos) / 1e9;
    Map<JobKey, JobRates> rates = new HashMap<>();
    to.jobs.forEach(
        (job, totals) -> {
          if (!totals.equals(from.of(job))) {
            rates.merge(
                job.key.withoutWatcher(), totals.ratesSince(from.of(job), seconds), JobLoads::sum);
          }
        });
    List<JobLoad> loads = new ArrayList<>();
    rates.forEach(
        (key, sum) ->
            loads.add(
                JobLoad.newBuilder()
                    .setUid((int) key.uid())
                    .setJob(key.label())
                    .setRates(sum)
                    .build()));
    return loads;
  }

  /** Takes the busiest job by each measure in turn, so that no measure displaces another. */
  private static JobLoadReport busiest(List<JobLoad> loads) {
    JobLoadReport.Builder report = JobLoadReport.newBuilder();
    List<JobLoad> left = new ArrayList<>(loads);
    while (!left.isEmpty() && report.getJobsCount() < JobLoads.REPORTED_JOBS_MAX) {
      JobMeasure measure = JobLoads.MEASURES.get(report.getJobsCount() % JobLoads.MEASURES.size());
      JobLoad next =
          Collections.min(
              left, Comparator.comparing(JobLoad::getRates, JobLoads.busiestFirst(measure)));
      left.remove(next);
      report.addJobs(next);
    }
    left.stream().map(JobLoad::getRates).reduce(JobLoads::sum).ifPresent(report::setUnlisted);
    return report.build();
  }
}
