package io.curvefs.client.csi;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.grpc.Status;
import java.io.IOException;
import java.time.Duration;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.TimeUnit;

/**
 * One call at a time for each volume or path. A call that hangs so keeps one thread, however often
 * it is repeated. Thread-safe.
 */
final class CallTurns {
  private static final Duration WAIT_MAX = Duration.ofSeconds(20);

  @GuardedBy("this")
  private final Set<Object> taken = new HashSet<>();

  /** What is done in a turn. */
  @FunctionalInterface
  interface Work<T> {
    T run() throws IOException;
  }

  /** The same without a result. */
  @FunctionalInterface
  interface Task {
    void run() throws IOException;
  }

  /**
   * @throws CsiRefusal ABORTED when an earlier call goes on for long
   */
  <T> T get(Object subject, Work<T> work) throws IOException {
    take(subject);
    try {
      return work.run();
    } finally {
      release(subject);
    }
  }

  /** As {@link #get}. */
  void run(Object subject, Task task) throws IOException {
    take(subject);
    try {
      task.run();
    } finally {
      release(subject);
    }
  }

  private synchronized void take(Object subject) throws CsiRefusal {
    long end = System.nanoTime() + WAIT_MAX.toNanos();
    while (!taken.add(subject)) {
      long left = end - System.nanoTime();
      if (left <= 0) {
        throw new CsiRefusal(
            Status.Code.ABORTED,
            "an earlier call for " + subject + " is still in progress: try again later");
      }
      try {
        TimeUnit.NANOSECONDS.timedWait(this, left);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new CsiRefusal(Status.Code.ABORTED, "interrupted");
      }
    }
  }

  private synchronized void release(Object subject) {
    taken.remove(subject);
    notifyAll();
  }
}
