package io.curvefs.client.control.activity;

/**
 * How the threads that use the mount spent their time, summed over the threads. The mount collects
 * these times when it is sampled, so only the difference between samples less than a minute apart
 * is meaningful. A thread that exits loses its CPU times since the last sample.
 *
 * @param waitSeconds with at least one request in flight. The kernel reads ahead in a thread's name
 *     while it runs, so this is an upper bound on the time that it was blocked.
 * @param cpuSeconds running
 * @param runQueueSeconds ready to run, but waiting for a core
 * @param lockSeconds waiting or polling for a file lock that another owner holds
 */
public record ThreadTimes(
    double waitSeconds, double cpuSeconds, double runQueueSeconds, double lockSeconds) {
  public static final ThreadTimes NONE = new ThreadTimes(0, 0, 0);

  /** Creates the times of threads that have waited for no lock. */
  public ThreadTimes(double waitSeconds, double cpuSeconds, double runQueueSeconds) {
    this(waitSeconds, cpuSeconds, runQueueSeconds, 0);
  }

  public ThreadTimes plus(ThreadTimes other) {
    return new ThreadTimes(
        waitSeconds + other.waitSeconds,
        cpuSeconds + other.cpuSeconds,
        runQueueSeconds + other.runQueueSeconds,
        lockSeconds + other.lockSeconds);
  }

  public ThreadTimes since(ThreadTimes earlier) {
    return new ThreadTimes(
        Math.max(0, waitSeconds - earlier.waitSeconds),
        Math.max(0, cpuSeconds - earlier.cpuSeconds),
        Math.max(0, runQueueSeconds - earlier.runQueueSeconds),
        Math.max(0, lockSeconds - earlier.lockSeconds));
  }
}
