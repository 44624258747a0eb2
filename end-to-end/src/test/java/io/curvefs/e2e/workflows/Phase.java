package io.curvefs.e2e.workflows;

/** The phases of a scenario, in order. A job awaits them by name. */
enum Phase {
  /** What the jobs close or fsync now is in the store before the next phase. */
  START,
  /** With write-back, the victim's uploads make no progress from now on. */
  BACKLOG,
  /** With write-back, the periodic flush has passed over the open files. */
  FLUSHED,
  /** The victim's uploads make no progress in any setting, so jobs write but do not close. */
  OUTAGE,
  /** The failure has just happened. */
  FAILURE,
  /** The victim's session has expired, if the failure ends it. */
  DETECTED,
  /** The workflow's job has finished, on either host. */
  RESTARTED
}
