package io.curvefs.metaserver.raft;

import java.io.IOException;

/**
 * Signals that a group's log is missing or corrupt on this server. Other members may still have it.
 */
final class RaftLogLostException extends IOException {
  private static final long serialVersionUID = 1;

  RaftLogLostException(String message) {
    super(message);
  }

  RaftLogLostException(String message, Throwable cause) {
    super(message, cause);
  }
}
