package io.curvefs.client.cli;

import io.curvefs.client.warmup.JobStatus;
import java.util.ArrayDeque;
import java.util.Deque;

/**
 * Measures the current rate of a warmup job over a sliding window. Files that are already cached go
 * much faster, so the overall average can be too optimistic. Not thread-safe.
 */
final class RecentRate {
  private static final long MILLIS_MAX = 20_000;

  private final Deque<JobStatus> looks = new ArrayDeque<>();

  /** Formats the recent rate, and the remaining time at that rate. */
  String at(JobStatus job) {
    if (job.runningMillis() == 0) { // the job is queued behind others, possibly for days
      return WarmupReport.rate(job);
    }
    while (!looks.isEmpty()
        && job.runningMillis() - looks.getFirst().runningMillis() > MILLIS_MAX) {
      looks.remove();
    }
    looks.add(job);
    return looks.size() == 1 ? WarmupReport.rate(job) : WarmupReport.rate(looks.getFirst(), job);
  }
}
