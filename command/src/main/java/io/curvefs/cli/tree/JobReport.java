package io.curvefs.cli.tree;

import io.curvefs.admin.support.InterruptibleRunner;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.client.job.JobReservation;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.proto.TreeProblem;
import io.curvefs.proto.TreeStatus;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Follows the tree jobs of a command, one at a time, and stops the current one when the command is
 * interrupted. Subclasses print what the jobs report, on the thread that awaits them.
 */
public class JobReport implements AutoCloseable {
  private static final long POLL_NANOS_MIN = TimeUnit.MILLISECONDS.toNanos(5);
  private static final long POLL_NANOS_MAX = TimeUnit.MILLISECONDS.toNanos(50);

  /** A job that waits this long for the budget of the mount says so. */
  private static final long NOTICE_NANOS = TimeUnit.SECONDS.toNanos(2);

  /** How long an interrupted command waits for the batches in flight. */
  private static final Duration STOP_TIMEOUT = Duration.ofSeconds(10);

  protected final ProgressLine progress = new ProgressLine();
  private final long createdNanos = System.nanoTime();

  /** The sums over all jobs so far. */
  protected volatile Map<String, Long> counts = Map.of();

  protected long count(String name) {
    return counts.getOrDefault(name, 0L);
  }

  protected double seconds() {
    return (System.nanoTime() - createdNanos) / 1e9;
  }

  public boolean hasSkipped() {
    return count(TreeJobContext.SKIPPED) > 0;
  }

  public void warn(String message) {
    progress.warn(message);
  }

  /** Called when the counts have been updated. */
  protected void progressed() {}

  /** Called in place of {@link #progressed} while a snapshot waits to begin. */
  protected void waiting(String message) {}

  /** Receives a skipped entry, or a result. */
  protected void received(TreeProblem report) {}

  /** Called after SIGINT or SIGTERM, when the job has stopped and before the process exits. */
  protected void interrupted(TreeStatus last) {}

  /** Says what a job does that has not stopped in time after a signal. Called on another thread. */
  protected String stillRunning() {
    return "the mount stops once its last requests end";
  }

  /** Like {@link #await}, and closes the job. */
  public TreeStatus run(TreeJobHandle job) throws IOException {
    try (job;
        progress) {
      return await(job);
    }
  }

  /** Like {@link #run}, but throws the job's failure, which names a path below {@code tree}. */
  public void complete(TreeJobHandle job, Path tree) throws IOException {
    TreeStatus last = run(job);
    if (last.hasFailure()) {
      throw new IOException(describe(tree, last.getFailure()));
    }
  }

  /**
   * Polls a job until it ends. On SIGINT or SIGTERM, cancels the job; the process then exits with
   * the usual status of that signal, and this method does not return.
   *
   * @return the last status, which has the failure if there was one
   */
  public TreeStatus await(TreeJobHandle job) throws IOException {
    AtomicBoolean interrupted = new AtomicBoolean();
    CountDownLatch ended = new CountDownLatch(1);
    Thread hook = new Thread(() -> stop(job, interrupted, ended), "cancel");
    try {
      Runtime.getRuntime().addShutdownHook(hook);
    } catch (IllegalStateException exiting) {
      return poll(job); // for a command that reports after a signal, such as doctor
    }
    try {
      TreeStatus last = poll(job);
      if (interrupted.get()) {
        interrupted(last);
      }
      return last;
    } finally {
      ended.countDown();
      try {
        Runtime.getRuntime().removeShutdownHook(hook);
      } catch (IllegalStateException exiting) {
        InterruptibleRunner.sleepUntil(System.nanoTime() + STOP_TIMEOUT.toNanos());
      }
    }
  }

  private TreeStatus poll(TreeJobHandle job) throws IOException {
    long begun = System.nanoTime();
    boolean isNoticeShown = false;
    Map<String, Long> earlier = counts;
    for (long pause = POLL_NANOS_MIN; ; pause = Math.min(POLL_NANOS_MAX, pause + pause / 4)) {
      TreeStatus status = job.poll();
      status
          .getNoticesList()
          .forEach(notice -> warn("skipped " + describe(job.directory(), notice)));
      status.getSkippedList().forEach(this::received);
      boolean isQueued = status.getWaiting().equals(JobReservation.WAIT_REASON);
      if (isQueued && !isNoticeShown && System.nanoTime() - begun > NOTICE_NANOS) {
        isNoticeShown = true;
        System.err.println("curvefs: waiting: " + status.getWaiting());
      }
      if (status.getDone() || status.getWaiting().isEmpty() || isQueued) {
        Map<String, Long> sums = new HashMap<>(earlier);
        status.getCountsMap().forEach((name, count) -> sums.merge(name, count, Long::sum));
        counts = sums;
        progressed();
      } else {
        waiting("waiting: " + status.getWaiting());
      }
      if (status.getDone()) {
        return status;
      }
      if (status.getSkippedCount() == 0) {
        InterruptibleRunner.sleepUntil(System.nanoTime() + pause);
      }
    }
  }

  private void stop(TreeJobHandle job, AtomicBoolean interrupted, CountDownLatch ended) {
    interrupted.set(true);
    job.cancel();
    try {
      if (!ended.await(STOP_TIMEOUT.toNanos(), TimeUnit.NANOSECONDS)) {
        System.err.println("curvefs: interrupted; " + stillRunning());
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  /** Formats a problem as "PATH: reason", safe to print on a terminal. */
  public static String describe(Path tree, TreeProblem problem) {
    String below = FileNameCodec.of(problem.getPath());
    return TerminalEscaper.escape(
        FileNameCodec.of(tree)
            + (below.isEmpty() ? "" : "/" + below)
            + ": "
            + TreeJobHandle.reason(problem));
  }

  @Override
  public void close() {
    progress.close();
  }
}
