package io.curvefs.e2e.workflows;

/** What happens to a job's processes during a {@link Disruption}. */
enum Fate {
  ALIVE,
  /** The job is killed, and restarted when the mount has no buffered data left. */
  KILLED,
  /** The job is killed, and restarted as soon as it has exited and its files can be opened. */
  RETRIED,
  /** A child that shares the job's descriptor is killed, and the job continues. */
  CHILD_KILLED;

  boolean killsJob() {
    return this == KILLED || this == RETRIED;
  }
}
