package io.curvefs.metaserver.operation;

import java.io.Serial;

/**
 * Signals a transient condition: a prepared transaction is about to change or create a row that the
 * plan needs, such a row has just changed, or the file has too many pending truncations.
 */
public final class RowLockedException extends CannotPlanYetException {
  @Serial private static final long serialVersionUID = 1;

  public RowLockedException() {
    super("locked");
  }
}
