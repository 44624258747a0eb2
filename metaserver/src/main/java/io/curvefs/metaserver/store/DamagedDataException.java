package io.curvefs.metaserver.store;

import java.io.IOException;
import java.io.Serial;

/**
 * Reports that stored files are corrupt, incomplete or unreadable. A full disk or a wrong
 * permission is not damage. The message names the file and the defect, but no fix, which depends on
 * the other replicas.
 */
public class DamagedDataException extends IOException {
  @Serial private static final long serialVersionUID = 1;

  public DamagedDataException(String message) {
    super(message);
  }

  public DamagedDataException(String message, Throwable cause) {
    super(message, cause);
  }
}
