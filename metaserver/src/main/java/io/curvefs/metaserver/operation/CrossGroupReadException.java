package io.curvefs.metaserver.operation;

import java.io.Serial;

/**
 * Signals that a plan needs another group's rows, so it must be redone in a context that can wait
 * for them.
 */
public final class CrossGroupReadException extends CannotPlanYetException {
  @Serial private static final long serialVersionUID = 1;

  public CrossGroupReadException() {
    super("looks elsewhere");
  }
}
