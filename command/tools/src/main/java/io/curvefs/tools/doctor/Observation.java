package io.curvefs.tools.doctor;

import io.curvefs.client.control.activity.JobActivity;
import io.curvefs.client.control.activity.JobKey;
import io.curvefs.client.control.activity.MountActivity;
import io.curvefs.client.control.activity.TierUsage;
import io.curvefs.runtime.metrics.ServiceTier;
import io.curvefs.tools.doctor.DoctorReport.Interval;
import io.curvefs.tools.doctor.DoctorReport.Verdict;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** The sums of a run's samples. Its size does not depend on the length of the run. */
final class Observation {
  static final int JOBS_MAX = 256;

  private static final Comparator<JobTotals> BY_WAIT =
      Comparator.comparingDouble(job -> job.perThread.waitSeconds());

  final Timeline timeline = new Timeline();
  MountActivity last;
  int restarts;
  MountTotals mount = MountTotals.NONE;

  /** From the last sample that had any. */
  List<String> memcachedDown = List.of();

  private final Map<JobKey, JobTotals> jobs = new HashMap<>();
  private final Map<PhaseKey, Phase> slowPhases = new HashMap<>();
  private final Map<String, Double> peaks = new HashMap<>();
  private boolean wasStalled;

  private record PhaseKey(JobKey job, Verdict verdict) {}

  Observation(MountActivity first) {
    last = first;
  }

  /** Adds a sample that was taken {@code elapsed} seconds after the previous one. */
  void add(MountActivity sample, double elapsed) {
    boolean restarted = sample.restartedSince(last);
    restarts += restarted ? 1 : 0;
    Map<String, Double> before = restarted ? Map.of() : last.metrics();
    Map<String, Double> increases = new HashMap<>();
    sample
        .metrics()
        .forEach(
            (name, value) -> {
              increases.put(name, Math.max(0, value - before.getOrDefault(name, 0.0)));
              peaks.merge(name, value, Math::max);
            });
    if (!sample.memcachedDown().isEmpty()) {
      memcachedDown = sample.memcachedDown();
    }

    Map<ServiceTier, TierUsage> tiers =
        TierUsage.byTier(
            tier -> sample.tier(tier).since(restarted ? TierUsage.NONE : last.tier(tier)));
    TierUsage total = tiers.values().stream().reduce(TierUsage.NONE, TierUsage::plus);
    double downloadSeconds = sum(increases, "curvefs.s3.bytes.received") > 0 ? elapsed : 0;
    MountTotals interval =
        new MountTotals(elapsed, downloadSeconds, sample.cpu().since(last.cpu()), total, increases);
    addJobs(sample, interval);
    // A request's time is counted when it completes, so only the gauge is right around a stall.
    boolean stalled = total.requests() == 0 || wasStalled;
    wasStalled = total.requests() == 0 && sample.inFlight() > 0;
    timeline.add(
        new Interval(
            mount.seconds(),
            elapsed,
            tiers,
            stalled ? sample.inFlight() : total.waitSeconds() / elapsed));
    mount = mount.plus(interval);
    last = sample;
  }

  private void addJobs(MountActivity sample, MountTotals interval) {
    for (JobActivity job : sample.jobsSince(last)) {
      if (job.busySeconds() > 0
          || job.threadTimes().lockSeconds() > 0
          || job.total().requests() > 0
          || jobs.containsKey(job.key())) {
        jobs.computeIfAbsent(job.key(), JobTotals::new).add(job, interval.seconds());
        addIfSlow(job, interval);
      }
    }
    jobs().stream()
        .skip(JOBS_MAX)
        .map(job -> job.key)
        .filter(key -> !key.equals(sample.caller()))
        .forEach(jobs::remove);
    slowPhases.keySet().removeIf(key -> !jobs.containsKey(key.job()));
  }

  private void addIfSlow(JobActivity job, MountTotals interval) {
    JobTotals current = new JobTotals(job.key());
    current.add(job, interval.seconds());
    Verdict verdict = new Phase(interval, current).verdict();
    for (Verdict level : Verdict.SLOW) {
      if (verdict.compareTo(level) <= 0) {
        Phase slow = slowPhase(job.key(), level);
        slow.job().add(job, interval.seconds());
        slowPhases.put(
            new PhaseKey(job.key(), level), new Phase(slow.mount().plus(interval), slow.job()));
      }
    }
  }

  /** Returns the sums of the intervals in which a job had this verdict or a worse one. */
  Phase slowPhase(JobKey job, Verdict level) {
    return slowPhases.getOrDefault(
        new PhaseKey(job, level), new Phase(MountTotals.NONE, new JobTotals(job)));
  }

  /** Returns the jobs that used the mount, the longest waiting time first. */
  List<JobTotals> jobs() {
    return jobs.values().stream().sorted(BY_WAIT.reversed()).toList();
  }

  double peak(String gauge) {
    return peaks.getOrDefault(gauge, 0.0);
  }

  /** Returns a numeric mount option; 0 if it is unknown or not set. */
  double setting(String name) {
    String value = last.settings().getOrDefault(name, "");
    return value.matches("\\d+(\\.\\d+)?") ? Double.parseDouble(value) : 0;
  }

  boolean isOn(String option) {
    return Boolean.parseBoolean(last.settings().get(option));
  }

  static double sum(Map<String, Double> metrics, String name) {
    return metrics.entrySet().stream()
        .filter(metric -> metric.getKey().equals(name) || metric.getKey().startsWith(name + "{"))
        .mapToDouble(Map.Entry::getValue)
        .sum();
  }
}
