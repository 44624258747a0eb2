package io.curvefs.metaserver.raft;

import io.curvefs.metaserver.store.DamagedDataException;

/**
 * Signals that a group's log is missing or corrupt on this server. Other members may still have it.
 */
final class RaftLogLostException extends DamagedDataException {
  private static final long serialVersionUID = 1;

  RaftLogLostException(String message) {
    super(message);
  }

  RaftLogLostException(String message, Throwable cause) {
    super(message, cause);
  }
}
