package io.curvefs.tools.doctor;

import io.curvefs.client.control.activity.JobKey;
import io.curvefs.client.control.activity.TierUsage;
import io.curvefs.runtime.metrics.ServiceTier;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/**
 * The result of one run. It contains no secret, and so no part of the watched command line. Any
 * string may contain a file name, and must be escaped. Each map of tiers has all tiers, in order.
 *
 * @param path the absolute path that the user named
 * @param subject whom the verdict and {@code tiers} describe, such as "slurm job 42"
 * @param summary the verdict with its figures, in one or two sentences
 * @param findings the most specific first
 * @param jobs the visible jobs that used the mount, the longest waiting time first
 * @param intervals the whole mount over time: at most a few hundred, in order, of unequal lengths
 * @param notes the limits of this measurement, as sentences
 */
public record DoctorReport(
    String path,
    Instant started,
    double seconds,
    String subject,
    Verdict verdict,
    String summary,
    List<Finding> findings,
    Map<ServiceTier, TierUsage> tiers,
    List<Job> jobs,
    List<Interval> intervals,
    List<String> notes) {

  public DoctorReport withFirst(List<Finding> urgent) {
    List<Finding> all = Stream.concat(urgent.stream(), findings.stream()).toList();
    return new DoctorReport(
        path, started, seconds, subject, verdict, summary, all, tiers, jobs, intervals, notes);
  }

  /** Whether the subject waits for the mount; the worst first. */
  enum Verdict {
    STORAGE_BOUND("Storage is the bottleneck"),
    POSSIBLY_STORAGE_BOUND("Storage may be the bottleneck"),
    NOT_STORAGE_BOUND("Storage is not the bottleneck"),
    IDLE("Nothing was read or written");

    static final List<Verdict> SLOW = List.of(STORAGE_BOUND, POSSIBLY_STORAGE_BOUND);

    private final String title;

    Verdict(String title) {
      this.title = title;
    }

    String title() {
      return title;
    }
  }

  /**
   * One cause of slowness.
   *
   * @param id a stable name for scripts, such as "few_readers"
   * @param evidence sentences with the figures
   * @param fix sentences with the option or command
   */
  public record Finding(String id, String title, String evidence, String fix) {}

  /**
   * One job over the whole run.
   *
   * @param threads the mean number of its threads that used the mount
   * @param waitingShare the share of their time in which they waited for the mount, from 0 to 1
   */
  record Job(JobKey key, double threads, double waitingShare, Map<ServiceTier, TierUsage> tiers) {
    TierUsage total() {
      return tiers.values().stream().reduce(TierUsage.NONE, TierUsage::plus);
    }
  }

  /**
   * The requests of all jobs that completed in one interval.
   *
   * @param startSeconds since the start of the run
   * @param seconds greater than 0
   * @param inFlight the mean number of requests in flight
   */
  record Interval(
      double startSeconds, double seconds, Map<ServiceTier, TierUsage> tiers, double inFlight) {
    TierUsage tier(ServiceTier tier) {
      return tiers.getOrDefault(tier, TierUsage.NONE);
    }
  }
}
