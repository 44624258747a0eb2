package io.curvefs.client.csi;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.grpc.Status;
import java.io.IOException;
import java.time.Duration;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.TimeUnit;

/**
 * Allows one call at a time per volume or path, so a hung call ties up only one thread however
 * often it is retried. Thread-safe.
 */
final class CallTurns {
  private static final Duration WAIT_MAX = Duration.ofSeconds(20);

  @GuardedBy("this")
  private final Set<Object> taken = new HashSet<>();

  /** Work that runs while the lock is held. */
  @FunctionalInterface
  interface Work<T> {
    T run() throws IOException;
  }

  /** Like {@link Work}, without a result. */
  @FunctionalInterface
  interface Task {
    void run() throws IOException;
  }

  /**
   * Runs the work while holding the subject's lock.
   *
   * @throws CsiRefusal ABORTED if an earlier call holds the lock for too long
   */
  <T> T get(Object subject, Work<T> work) throws IOException {
    take(subject);
    try {
      return work.run();
    } finally {
      release(subject);
    }
  }

  /** Like {@link #get}, without a result. */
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
