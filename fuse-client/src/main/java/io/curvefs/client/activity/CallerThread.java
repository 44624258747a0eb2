package io.curvefs.client.activity;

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
}
