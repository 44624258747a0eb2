package io.curvefs.cli.cache;

import io.curvefs.cli.terminal.TerminalProgressBar;
import io.curvefs.client.control.WarmupControlClient;
import io.curvefs.client.control.warmup.WarmupJobState;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.TerminalEscaper;
import java.io.IOException;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/**
 * Shows a job's progress until it ends: a bar on a terminal, otherwise a line every few seconds.
 */
final class WarmupProgressDisplay {
  private static final long POLL_MILLIS_MIN = 5;
  private static final long POLL_MILLIS_MAX = 500;

  /** Polling delays the end of the command by at most its duration divided by this number. */
  private static final long POLL_DIVISOR = 50;

  /** Without a bar, the first progress line is printed after this time, which then doubles. */
  private static final long SILENCE_NANOS = TimeUnit.SECONDS.toNanos(5);

  /**
   * How long a detaching command stays with a job that is scanning, and with one that is queued.
   */
  private static final long SCAN_NANOS_MAX = TimeUnit.SECONDS.toNanos(3);

  private static final long QUEUED_NANOS_MAX = TimeUnit.MILLISECONDS.toNanos(500);

  private WarmupProgressDisplay() {}

  /**
   * Leaves a job to the mount after the start of its scan, which usually meets all aliases that a
   * dataset's links use. The job warns of links that it cannot follow later.
   */
  static void detach(WarmupControlClient mount, int id) throws IOException, InterruptedException {
    long began = System.nanoTime();
    WarmupJobStatus job = job(mount, id);
    while (System.nanoTime() - began < detachAfterNanos(job.state())) {
      TimeUnit.MILLISECONDS.sleep(POLL_MILLIS_MIN);
      job = job(mount, id);
    }
    mount.detach(id);
    if (job.state() == WarmupJobState.REFUSED || job.state() == WarmupJobState.BROKEN) {
      System.err.println(
          "curvefs: warning: job %s is %s: %s"
              .formatted(
                  id, WarmupStatusPrinter.state(job), TerminalEscaper.escape(job.message())));
    }
  }

  private static long detachAfterNanos(WarmupJobState state) {
    return switch (state) {
      case WAITING -> QUEUED_NANOS_MAX;
      case COUNTING -> SCAN_NANOS_MAX;
      case RUNNING, RETRYING, DONE, REFUSED, CANCELLED, BROKEN -> 0;
    };
  }

  /**
   * Waits for a job to end.
   *
   * @param quiet print no progress
   */
  static WarmupJobStatus await(WarmupControlClient mount, int id, boolean quiet)
      throws IOException, InterruptedException {
    boolean totalsPrinted = false;
    long began = System.nanoTime();
    long silence = SILENCE_NANOS;
    RecentWarmupRate recent = new RecentWarmupRate();
    TerminalProgressBar bar = TerminalProgressBar.NONE;
    try {
      while (true) {
        WarmupJobStatus job = job(mount, id);
        String rate = recent.format(job);
        if (!quiet && !totalsPrinted && isCounted(job)) {
          totalsPrinted = true;
          System.err.println(
              "%s files, %s; job %s"
                  .formatted(job.filesTotal(), ByteSize.text(job.bytesTotal()), id));
          // otherwise the final report includes it
          if (!job.message().isEmpty() && !job.state().isEnd()) {
            System.err.println("curvefs: " + TerminalEscaper.escape(job.message()));
          }
          bar =
              job.bytesTotal() > 0
                  ? TerminalProgressBar.ofBytes("warmup", job.bytesTotal())
                  : TerminalProgressBar.ofSteps("warmup", job.filesTotal());
        }
        if (job.state().isEnd()) {
          return job;
        }
        if (bar.isShown()) {
          long done = job.bytesTotal() > 0 ? job.bytesDone() : job.filesEnded();
          bar.show(done, job.filesEnded() + " files, " + rate + WarmupStatusPrinter.failures(job));
        } else if (!quiet && System.nanoTime() - began > silence) {
          silence *= 2;
          System.err.println(
              totalsPrinted
                  ? WarmupStatusPrinter.progress(job)
                      + ", "
                      + rate
                      + WarmupStatusPrinter.failures(job)
                  : "curvefs: job " + id + waitingReason(job));
        }
        long pause = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - began) / POLL_DIVISOR;
        TimeUnit.MILLISECONDS.sleep(Math.min(POLL_MILLIS_MAX, Math.max(POLL_MILLIS_MIN, pause)));
      }
    } finally {
      bar.close();
    }
  }

  /** Waits quietly for a job to complete. */
  static WarmupStatusPrinter awaitDone(WarmupControlClient mount, int id)
      throws IOException, InterruptedException {
    WarmupJobStatus job = await(mount, id, true);
    requireDone(job);
    return new WarmupStatusPrinter(mount, job);
  }

  /** Fails if a job has ended in another state, which makes its counts meaningless. */
  static void requireDone(WarmupJobStatus job) throws IOException {
    if (job.state() != WarmupJobState.DONE) {
      String why = job.message().isEmpty() ? "" : ": " + job.message();
      throw new IOException("job " + job.id() + " is " + WarmupStatusPrinter.state(job) + why);
    }
  }

  /** Explains why the job has no progress to show yet. */
  private static String waitingReason(WarmupJobStatus job) {
    return job.state() == WarmupJobState.WAITING
        ? " is waiting for other jobs to finish: 'curvefs warmup list' shows them"
        : " is scanning: " + job.filesTotal() + " files so far";
  }

  private static boolean isCounted(WarmupJobStatus job) {
    return switch (job.state()) {
      case WAITING, COUNTING, CANCELLED, BROKEN -> false;
      case RUNNING, RETRYING, DONE, REFUSED -> true;
    };
  }

  private static WarmupJobStatus job(WarmupControlClient mount, int id) throws IOException {
    Optional<WarmupJobStatus> job;
    try {
      mount.serveLookups(id);
      job = mount.job(id);
    } catch (IOException e) {
      mount.mount().requirePresent();
      throw e;
    }
    if (job.isEmpty()) {
      mount.mount().requirePresent();
      throw new IOException("job " + id + " no longer exists at " + mount.mount().root());
    }
    return job.get();
  }
}
