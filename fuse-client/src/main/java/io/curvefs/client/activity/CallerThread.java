package io.curvefs.client.activity;

import io.curvefs.client.control.activity.ThreadTimes;
import java.util.concurrent.atomic.AtomicBoolean;

/** A thread of a program that uses the mount. Thread-safe. */
final class CallerThread {
  /**
   * The result of one lookup in /proc.
   *
   * @param nanos the time of the lookup
   */
  record Assignment(
      ProcessTable.Entry process, JobCounters job, long nanos, AtomicBoolean refreshStarted) {}

  final int id;
  final BusyTime busy = new BusyTime();
  final LockWaitTime locks = new LockWaitTime();

  /** The part of the thread's times that its job has received, or that precedes its requests. */
  volatile ThreadTimes collected;

  volatile Assignment assignment;
  volatile long usedNanos;

  CallerThread(int id, Assignment assignment) {
    this.id = id;
    this.assignment = assignment;
    this.collected = assignment.process().times();
    this.usedNanos = assignment.nanos();
  }

  /** Whether the thread waits for a request or for a file lock. */
  boolean isWaiting() {
    return busy.inFlight() > 0 || locks.blocked.inFlight() > 0;
  }
}
