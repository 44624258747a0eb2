package io.curvefs.cli.tree;

import io.curvefs.admin.support.InterruptibleRunner;
import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.client.control.TreeProtocol;
import io.curvefs.client.job.JobReservation;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.proto.TreeProblem;
import io.curvefs.proto.TreeStatus;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/** Follows a tree job from its command, and stops the job when the command is interrupted. */
public final class TreeJobRunner {
  private static final long POLL_NANOS_MIN = TimeUnit.MILLISECONDS.toNanos(5);
  private static final long POLL_NANOS_MAX = TimeUnit.MILLISECONDS.toNanos(50);

  /** A job that waits this long for the budget of the mount says so. */
  private static final long NOTICE_NANOS = TimeUnit.SECONDS.toNanos(2);

  /** How long an interrupted command waits for the batches in flight. */
  private static final Duration STOP_TIMEOUT = Duration.ofSeconds(10);

  private TreeJobRunner() {}

  /** Receives a job's progress on the thread that awaits it. */
  public interface Listener {
    void progressed(Map<String, Long> counts);

    /** Called in place of {@link #progressed} while a snapshot waits to begin. */
    default void waiting(String message) {}

    void skipped(TreeProblem problem);

    /** Receives a message about a mount point that the job leaves out. It is safe to print. */
    default void notice(String message) {
      System.err.println("curvefs: " + message);
    }

    /** Called after SIGINT or SIGTERM, when the job has stopped and before the process exits. */
    default void interrupted(TreeStatus last) {}

    /**
     * Says what a job does that has not stopped in time after a signal. Called on another thread.
     */
    default String stillRunning() {
      return "the mount stops once its last requests end";
    }
  }

  public static void requireThreads(int threads) {
    if (threads < 1 || threads > TreeProtocol.THREADS_MAX) {
      throw new IllegalArgumentException(
          "option --threads must be from 1 to " + TreeProtocol.THREADS_MAX);
    }
  }

  /**
   * Polls a job until it ends. On SIGINT or SIGTERM, cancels the job; the process then exits with
   * the usual status of that signal, and this method does not return.
   *
   * @return the last status, which has the failure if there was one
   */
  public static TreeStatus await(TreeJobHandle job, Listener listener) throws IOException {
    AtomicBoolean interrupted = new AtomicBoolean();
    CountDownLatch ended = new CountDownLatch(1);
    Thread hook = new Thread(() -> stop(job, listener, interrupted, ended), "cancel");
    try {
      Runtime.getRuntime().addShutdownHook(hook);
    } catch (IllegalStateException exiting) {
      return poll(job, listener); // for a command that reports after a signal, such as doctor
    }
    try {
      TreeStatus last = poll(job, listener);
      if (interrupted.get()) {
        listener.interrupted(last);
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

  private static TreeStatus poll(TreeJobHandle job, Listener listener) throws IOException {
    long begun = System.nanoTime();
    boolean isNoticeShown = false;
    for (long pause = POLL_NANOS_MIN; ; pause = Math.min(POLL_NANOS_MAX, pause + pause / 4)) {
      TreeStatus status = job.poll();
      status
          .getNoticesList()
          .forEach(notice -> listener.notice("skipped " + describe(job.directory(), notice)));
      status.getSkippedList().forEach(listener::skipped);
      boolean isQueued = status.getWaiting().equals(JobReservation.WAIT_REASON);
      if (isQueued && !isNoticeShown && System.nanoTime() - begun > NOTICE_NANOS) {
        isNoticeShown = true;
        System.err.println("curvefs: waiting: " + status.getWaiting());
      }
      if (status.getDone() || status.getWaiting().isEmpty() || isQueued) {
        listener.progressed(status.getCountsMap());
      } else {
        listener.waiting("waiting: " + status.getWaiting());
      }
      if (status.getDone()) {
        return status;
      }
      if (status.getSkippedCount() == 0) {
        InterruptibleRunner.sleepUntil(System.nanoTime() + pause);
      }
    }
  }

  private static void stop(
      TreeJobHandle job, Listener listener, AtomicBoolean interrupted, CountDownLatch ended) {
    interrupted.set(true);
    job.cancel();
    try {
      if (!ended.await(STOP_TIMEOUT.toNanos(), TimeUnit.NANOSECONDS)) {
        System.err.println("curvefs: interrupted; " + listener.stillRunning());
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
}
