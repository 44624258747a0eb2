package io.curvefs.metaserver.transaction;

import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.runtime.rpc.Deadline;
import java.util.concurrent.CompletableFuture;

/**
 * Sends requests to a Raft group's leader, on whichever server it runs. Thread-safe. A request may
 * be delivered more than once.
 */
@FunctionalInterface
public interface GroupLeaderClient {
  /**
   * Sends a request. The future fails with a {@link io.curvefs.error.ErrorCodeException} if no
   * leader responds before the deadline.
   */
  CompletableFuture<ParticipateReply> send(
      RaftGroupId group, ParticipateRequest request, Deadline deadline);
}
