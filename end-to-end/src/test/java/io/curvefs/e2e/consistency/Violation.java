package io.curvefs.e2e.consistency;

/** An operation whose result the documented guarantees do not allow. */
record Violation(Kind kind, Operation operation, String reason) {
  enum Kind {
    /** An open missed a version that had been published before it began. */
    STALE_READ,
    /** A reader that had a file open missed a write that was synced before its read began. */
    STALE_OPEN_FILE,
    /** A call did not reach the file or directory that its path named when the call ran. */
    STALE_NAME,
    /** A file was torn, zero-filled, out of order, or held data that no process had written. */
    CORRUPT_DATA,
    /** An acknowledged record or name was missing. */
    LOST_WRITE,
    /** Two processes held an exclusive lock at once, or one missed its predecessor's update. */
    BROKEN_LOCK,
    /** An operation took effect twice, or reported the opposite of its effect. */
    NOT_EXACTLY_ONCE,
    UNEXPECTED_ERROR
  }

  @Override
  public String toString() {
    return kind + ": " + reason + ": " + operation;
  }
}
