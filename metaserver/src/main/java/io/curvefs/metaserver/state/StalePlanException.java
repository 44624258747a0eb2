package io.curvefs.metaserver.state;

import io.curvefs.proto.Outcome;
import java.io.Serial;

/** Signals that the state has changed since planning. Not an error: the request is replanned. */
final class StalePlanException extends Exception {
  @Serial private static final long serialVersionUID = 1;

  private final Outcome.Kind kind;

  private StalePlanException(Outcome.Kind kind, String what) {
    super(what, null, false, false);
    this.kind = kind;
  }

  static StalePlanException conflict(String what) {
    return new StalePlanException(Outcome.Kind.CONFLICT, what);
  }

  static StalePlanException locked() {
    return new StalePlanException(Outcome.Kind.LOCKED, "locked");
  }

  Outcome.Kind kind() {
    return kind;
  }
}
