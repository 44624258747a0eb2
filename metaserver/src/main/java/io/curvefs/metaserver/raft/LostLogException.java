package io.curvefs.metaserver.raft;

import java.io.IOException;

/**
 * Signals that a group's log is missing or corrupt on this server. Other members may still have it.
 */
final class LostLogException extends IOException {
  private static final long serialVersionUID = 1;

  LostLogException(String message) {
    super(message);
  }

  LostLogException(String message, Throwable cause) {
    super(message, cause);
  }
}
