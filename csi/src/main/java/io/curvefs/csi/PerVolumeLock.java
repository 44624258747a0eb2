package io.curvefs.csi;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.grpc.Status;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/**
 * Allows one call at a time per volume or path, so a hung call ties up only one thread however
 * often it is retried. Thread-safe.
 */
final class PerVolumeLock {
  private static final Duration WAIT_MAX = Duration.ofSeconds(20);

  @GuardedBy("this")
  private final Set<Object> locked = new HashSet<>();

  /** The source of each locked subject that is being made as a copy. */
  @GuardedBy("this")
  private final Map<Object, Object> sources = new HashMap<>();

  private final Function<Object, String> progress;

  PerVolumeLock() {
    this(subject -> "");
  }

  /** Takes what to append to "still in progress" for a subject. The function must not block. */
  PerVolumeLock(Function<Object, String> progress) {
    this.progress = progress;
  }

  @FunctionalInterface
  interface LockedCall<T> {
    T run() throws IOException;
  }

  /** Like {@link LockedCall}, without a result. */
  @FunctionalInterface
  interface LockedAction {
    void run() throws IOException;
  }

  /**
   * Runs the work while holding the subject's lock.
   *
   * @throws CsiException ABORTED if an earlier call holds the lock for too long
   */
  <T> T call(Object subject, LockedCall<T> work) throws IOException {
    acquire(subject);
    try {
      return work.run();
    } finally {
      release(subject);
    }
  }

  /** Like {@link #call}, without a result. */
  void run(Object subject, LockedAction task) throws IOException {
    acquire(subject);
    try {
      task.run();
    } finally {
      release(subject);
    }
  }

  /**
   * Waits for the source's current call, which may be deleting it, and then keeps {@link #delete}
   * from running until the target is unlocked. The caller holds the target's lock.
   */
  synchronized void protectSource(Object target, Object source) throws CsiException {
    if (!source.equals(target)) {
      awaitUnlocked(source);
      sources.put(target, source);
    }
  }

  /**
   * Like {@link #run}, for a task that deletes the subject.
   *
   * @throws CsiException FAILED_PRECONDITION if it is being copied
   */
  void delete(Object subject, LockedAction task) throws IOException {
    run(
        subject,
        () -> {
          requireUnused(subject);
          task.run();
        });
  }

  private synchronized void requireUnused(Object subject) throws CsiException {
    for (Map.Entry<Object, Object> copy : sources.entrySet()) {
      if (copy.getValue().equals(subject)) {
        throw new CsiException(
            Status.Code.FAILED_PRECONDITION,
            subject + " is being copied to " + copy.getKey() + ": try again later");
      }
    }
  }

  private synchronized void acquire(Object subject) throws CsiException {
    awaitUnlocked(subject);
    locked.add(subject);
  }

  private synchronized void awaitUnlocked(Object subject) throws CsiException {
    long end = System.nanoTime() + WAIT_MAX.toNanos();
    while (locked.contains(subject)) {
      long left = end - System.nanoTime();
      if (left <= 0) {
        throw new CsiException(
            Status.Code.ABORTED,
            "an earlier call for "
                + subject
                + " is still in progress"
                + progress.apply(subject)
                + ": try again later");
      }
      try {
        TimeUnit.NANOSECONDS.timedWait(this, left);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new CsiException(Status.Code.ABORTED, "interrupted");
      }
    }
  }

  private synchronized void release(Object subject) {
    locked.remove(subject);
    sources.remove(subject);
    notifyAll();
  }
}
