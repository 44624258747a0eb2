package io.curvefs.objectstore.s3;

import java.io.IOException;

/**
 * Thrown when the body of a GET differs from what was written: it is too short, too long or
 * corrupt. Retryable.
 */
final class DamagedBodyException extends IOException {

  /** For a body that arrived completely but is wrong. */
  DamagedBodyException(String message) {
    super(message);
  }

  /** For a connection that closed before the announced body had arrived. */
  DamagedBodyException(String message, IOException end) {
    super(message, end);
  }

  /**
   * Whether the body arrived completely, which suggests corrupt data in the store rather than a
   * broken connection.
   */
  boolean complete() {
    return getCause() == null;
  }
}
