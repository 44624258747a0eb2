package io.curvefs.metaserver.operation;

import java.io.Serial;

/**
 * Signals that a request cannot be planned here at the moment. It is not a result for the client,
 * and has no stack trace.
 */
public abstract sealed class CannotPlanYetException extends Exception
    permits CrossGroupReadException, RowLockedException, ShortOfSpaceException {
  @Serial private static final long serialVersionUID = 1;

  CannotPlanYetException(String message) {
    super(message, null, false, false);
  }
}
