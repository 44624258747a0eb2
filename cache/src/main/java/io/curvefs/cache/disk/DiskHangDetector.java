package io.curvefs.cache.disk;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.queue.AbandonableCallRunner;
import java.io.IOException;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Detects an unresponsive disk, such as a hung NFS mount or a failing device. A thread in a system
 * call cannot be cancelled, but once one has been blocked too long, the directory is marked
 * <em>hanging</em> and other threads avoid it until a probe on a separate thread returns. Detection
 * runs in the callers; there is no monitoring thread. Thread-safe.
 *
 * <p>A process that was stopped during disk I/O mistakes the disk for hung.
 */
final class DiskHangDetector {
  /** An operation on one file that takes longer than this is considered hung. */
  static final Duration OPERATION_TIMEOUT = Duration.ofSeconds(5);

  /**
   * Maximum number of concurrent probes; more than one, because a single probe could hang for an
   * unrelated reason.
   */
  static final int PROBES_MAX = 4;

  /** Minimum interval between checks of the in-flight operations, however many threads call. */
  private static final long CHECK_INTERVAL_NANOS = Duration.ofMillis(100).toNanos();

  private static final Logger log = LoggerFactory.getLogger(DiskHangDetector.class);

  private final String diskName;
  private final Duration retryAfter;
  private final LongSupplier nanoTime;
  private final DiskAction<IOException> probe;

  /** Large enough that each thread normally has its own bin, and so its own lock. */
  private final Set<InFlightOperation> inFlight = ConcurrentHashMap.newKeySet(1024);

  private volatile long checkedAt;

  /** Written under the lock. */
  private volatile boolean hanging;

  /** Whether an operation may be hung; false only if the last check found none. */
  private volatile boolean someStuck;

  @GuardedBy("this")
  private long probedAt;

  @GuardedBy("this")
  private int probes;

  /** A disk operation without a result. */
  @FunctionalInterface
  interface DiskAction<E extends Exception> {
    void run() throws E;
  }

  /** A disk operation with a result. */
  @FunctionalInterface
  interface DiskCall<T, E extends Exception> {
    T call() throws E;
  }

  private static final class InFlightOperation {
    final @Nullable SliceBlockId id;
    final long beganAt;
    final Thread thread = Thread.currentThread();

    /**
     * Whether it has already taken the directory out of service, which it does only once. Guarded
     * by the detector.
     */
    boolean markedHung;

    InFlightOperation(@Nullable SliceBlockId id, long beganAt) {
      this.id = id;
      this.beganAt = beganAt;
    }

    @Override
    public int hashCode() {
      return Long.hashCode(thread.getId()) * 17; // consecutive ids use different cache lines
    }

    @Override
    public boolean equals(Object other) {
      return this == other;
    }
  }

  /**
   * @param diskName name of the monitored disk, for the log
   * @param retryAfter interval between probes
   * @param probe a typical disk operation; a failure also counts as a response
   */
  DiskHangDetector(
      String diskName, Duration retryAfter, LongSupplier nanoTime, DiskAction<IOException> probe) {
    this.diskName = diskName;
    this.retryAfter = retryAfter;
    this.nanoTime = nanoTime;
    this.probe = probe;
    this.checkedAt = nanoTime.getAsLong();
  }

  /** Runs and monitors an operation that should take no longer than one file access. */
  <T, E extends Exception> T call(DiskCall<T, E> diskCall) throws E {
    return call(null, diskCall);
  }

  /**
   * Runs and monitors an operation on a block's file; {@code id} is null if it concerns no
   * particular block.
   */
  <T, E extends Exception> T call(@Nullable SliceBlockId id, DiskCall<T, E> diskCall) throws E {
    InFlightOperation operation = new InFlightOperation(id, nanoTime.getAsLong());
    inFlight.add(operation);
    try {
      return diskCall.call();
    } finally {
      inFlight.remove(operation);
    }
  }

  /** Like {@link #call}, without a result. */
  <E extends Exception> void run(@Nullable SliceBlockId id, DiskAction<E> step) throws E {
    call(
        id,
        () -> {
          step.run();
          return true;
        });
  }

  /** Returns whether the disk must be avoided. Starts a probe if one is due. */
  boolean isHanging() {
    if (hanging) {
      probeIfDue();
    } else {
      long now = nanoTime.getAsLong();
      if (now - checkedAt > CHECK_INTERVAL_NANOS) {
        checkedAt = now;
        checkInFlight(now);
      }
    }
    return hanging;
  }

  /**
   * Returns whether the block's file must be avoided, which includes the case that a thread is
   * still hung on it although the disk has recovered.
   */
  boolean isHanging(SliceBlockId id) {
    return isHanging() || (someStuck && anyTooLong(operation -> id.equals(operation.id)));
  }

  boolean isStuck(Thread thread) {
    boolean stuck = anyTooLong(operation -> operation.thread == thread);
    if (stuck) {
      checkInFlight(nanoTime.getAsLong());
    }
    return stuck;
  }

  private boolean anyTooLong(Predicate<InFlightOperation> which) {
    long now = nanoTime.getAsLong();
    for (InFlightOperation operation : inFlight) {
      if (which.test(operation) && isTooLong(operation, now)) {
        return true;
      }
    }
    return false;
  }

  private static boolean isTooLong(InFlightOperation operation, long now) {
    return now - operation.beganAt > OPERATION_TIMEOUT.toNanos();
  }

  private void checkInFlight(long now) {
    if (anyTooLong(operation -> true)) {
      takeOutOfService(now);
    } else {
      someStuck = false;
    }
  }

  private synchronized void takeOutOfService(long now) {
    someStuck = true;
    if (markHungOperations(now) && !hanging) {
      hanging = true;
      probedAt = now;
      log.warn(
          "{} has not responded for {} s and is out of service; next try in {} s",
          diskName,
          OPERATION_TIMEOUT.toSeconds(),
          retryAfter.toSeconds());
    }
  }

  /** Marks overdue operations as hung; returns whether any were newly marked. */
  @GuardedBy("this")
  private boolean markHungOperations(long now) {
    boolean more = false;
    for (InFlightOperation operation : inFlight) {
      if (isTooLong(operation, now) && !operation.markedHung) {
        operation.markedHung = true;
        more = true;
      }
    }
    return more;
  }

  private synchronized void probeIfDue() {
    long now = nanoTime.getAsLong();
    if (!hanging || probes == PROBES_MAX || now - probedAt < retryAfter.toNanos()) {
      return;
    }
    probedAt = now;
    try {
      AbandonableCallRunner.daemon("curvefs-cache-probe", this::probe).start();
      probes++;
    } catch (OutOfMemoryError e) { // cannot start a thread; retry later
      log.debug("cannot start a thread to probe {}", diskName, e);
    }
  }

  /**
   * Probes until a response is fast: a slow response only shows that the disk is back, so its speed
   * is measured again.
   */
  private void probe() {
    try {
      long beganAt;
      do {
        beganAt = nanoTime.getAsLong();
        probeOnce();
      } while (nanoTime.getAsLong() - beganAt > OPERATION_TIMEOUT.toNanos());
      returnToService();
    } finally {
      probeFinished();
    }
  }

  private void probeOnce() {
    try {
      probe.run();
    } catch (IOException e) {
      // The disk responded; the circuit breakers handle any errors.
    }
  }

  private synchronized void probeFinished() {
    probes--;
  }

  /**
   * Puts the directory back in service. Operations that are still hung cannot take it out of
   * service again.
   */
  private synchronized void returnToService() {
    if (hanging) {
      markHungOperations(nanoTime.getAsLong());
      hanging = false;
      log.info("{} is responding again", diskName);
    }
  }
}
