package io.curvefs.runtime.simulation;

import java.lang.management.ManagementFactory;
import java.lang.management.ThreadInfo;
import java.lang.management.ThreadMXBean;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Detects a task that keeps the turn for ever. It judges by the thread's state and CPU time, so a
 * thread that only waits for a core of a busy machine is never reported.
 */
final class Watchdog {
  private static final long SAMPLE_MILLIS = 100;
  private static final long CPU_NANOS_MAX = TimeUnit.SECONDS.toNanos(60);

  private final EventLoop loop;
  private final long waitingSamplesMax;

  private long lastEventCount = -1;
  private long cpuNanosAtFirstSample;
  private long waitingSamples;

  Watchdog(EventLoop loop, Duration realWaitMax) {
    this.loop = loop;
    this.waitingSamplesMax = realWaitMax.toMillis() / SAMPLE_MILLIS;
  }

  /** Waits until the turn returns to the calling thread. Returns why it never will, or null. */
  @Nullable AssertionError awaitTurn() {
    lastEventCount = -1;
    try {
      while (!loop.stopped.tryAcquire(SAMPLE_MILLIS, TimeUnit.MILLISECONDS)) {
        if (loop.holder() instanceof Carrier carrier && !carrier.isAwaitingTurn()) {
          String problem = sample(carrier);
          if (problem != null) {
            AssertionError stuck = new AssertionError(problem);
            stuck.setStackTrace(carrier.getStackTrace());
            return stuck;
          }
        }
      }
      return null;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return new AssertionError("the simulation was interrupted", e);
    }
  }

  private @Nullable String sample(Carrier carrier) {
    ThreadMXBean threads = ManagementFactory.getThreadMXBean();
    long cpuNanos = threads.getThreadCpuTime(carrier.getId());
    if (lastEventCount != loop.eventCount()) {
      lastEventCount = loop.eventCount();
      cpuNanosAtFirstSample = cpuNanos;
      waitingSamples = 0;
      return null;
    }
    if (cpuNanos - cpuNanosAtFirstSample > CPU_NANOS_MAX) {
      return "a task loops without waiting in its Scheduler";
    }
    ThreadInfo info = threads.getThreadInfo(carrier.getId());
    waitingSamples = info.getThreadState() == Thread.State.RUNNABLE ? 0 : waitingSamples + 1;
    if (waitingSamples <= waitingSamplesMax) {
      return null;
    }
    StringBuilder text =
        new StringBuilder("a task blocks outside its Scheduler, on " + info.getLockName());
    if (info.getLockOwnerId() >= 0) {
      text.append(", whose owner is");
      for (StackTraceElement frame :
          threads.getThreadInfo(info.getLockOwnerId(), 30).getStackTrace()) {
        text.append("\n    in ").append(frame);
      }
    }
    return text.toString();
  }
}
