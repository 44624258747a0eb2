package io.curvefs.metaserver.store;

import java.io.Serial;

/**
 * A replica's rows were closed or replaced while a request still used them, because the replica was
 * removed, stopped or restored. The group's leader can serve the request.
 */
public final class RowStoreClosedException extends IllegalStateException {
  @Serial private static final long serialVersionUID = 1;

  public RowStoreClosedException(String message) {
    super(message);
  }
}
