package io.curvefs.cli.cache;

import io.curvefs.client.control.warmup.WarmupJobStatus;
import java.util.ArrayDeque;
import java.util.Deque;

/**
 * Measures the current rate of a warmup job over a sliding window. Files that are already cached go
 * much faster, so the overall average can be too optimistic. Not thread-safe.
 */
final class RecentWarmupRate {
  private static final long WINDOW_MILLIS = 20_000;

  private final Deque<WarmupJobStatus> samples = new ArrayDeque<>();

  /** Formats the recent rate, and the remaining time at that rate. */
  String format(WarmupJobStatus job) {
    if (job.runningMillis() == 0) { // the job is queued behind others, possibly for days
      return WarmupStatusPrinter.rate(job);
    }
    while (!samples.isEmpty()
        && job.runningMillis() - samples.getFirst().runningMillis() > WINDOW_MILLIS) {
      samples.remove();
    }
    samples.add(job);
    return samples.size() == 1
        ? WarmupStatusPrinter.rate(job)
        : WarmupStatusPrinter.rate(samples.getFirst(), job);
  }
}
