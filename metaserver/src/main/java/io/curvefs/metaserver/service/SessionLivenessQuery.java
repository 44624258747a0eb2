package io.curvefs.metaserver.service;

import io.curvefs.id.SessionId;
import java.util.concurrent.CompletableFuture;

/** Queries the coordinator about session liveness. */
@FunctionalInterface
public interface SessionLivenessQuery {
  /**
   * Returns whether the session's lease is valid. True may be slightly stale. False always comes
   * from a query sent after the call, and is final: a session never regains its lease.
   */
  CompletableFuture<Boolean> isLive(SessionId session);

  /** Returns whether the session is known to be that of a read-only mount. */
  default CompletableFuture<Boolean> isReadOnly(SessionId session) {
    return CompletableFuture.completedFuture(false);
  }
}
