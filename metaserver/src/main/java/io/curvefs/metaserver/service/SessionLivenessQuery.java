package io.curvefs.metaserver.service;

import io.curvefs.id.SessionId;
import io.curvefs.proto.PendingWrite;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/** Queries the coordinator about session liveness. */
@FunctionalInterface
public interface SessionLivenessQuery {
  /**
   * Returns whether the session's lease is valid. True may be slightly stale. False always comes
   * from a query sent after the call, and is final: a session never regains its lease.
   */
  CompletableFuture<Boolean> isLive(SessionId session);

  /**
   * Returns the writers of the marks whose journal no live session holds. As with {@link #isLive},
   * only a query that was sent after the call can make a writer lost.
   */
  default CompletableFuture<Set<Long>> lostWriters(int fileSystem, List<PendingWrite> marks) {
    return CompletableFuture.completedFuture(Set.of());
  }
}
