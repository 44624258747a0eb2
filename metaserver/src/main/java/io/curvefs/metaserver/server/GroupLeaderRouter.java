package io.curvefs.metaserver.server;

import io.curvefs.error.ErrorCode;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.membership.HostedGroups;
import io.curvefs.metaserver.transaction.GroupLeaderClient;
import io.curvefs.metaserver.transaction.ParticipantRequestHandler;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.rpc.RpcMethod;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;

/**
 * Sends requests to the leader of any group: by a direct call if it is this server, otherwise by
 * RPC. Thread-safe.
 *
 * @param readers the executor for large reads
 */
record GroupLeaderRouter(HostedGroups hosted, LeaderClient leaders, Executor readers)
    implements GroupLeaderClient {
  @Override
  public CompletableFuture<ParticipateReply> send(
      RaftGroupId group, ParticipateRequest request, Deadline deadline) {
    ParticipateRequest addressed = request.toBuilder().setGroup(group.value()).build();
    MetadataRaftGroup here = hosted.find(group);
    if (here == null || here.leadership() == null) {
      return callRemoteLeader(group, addressed, deadline);
    }
    return ParticipantRequestHandler.handle(here, addressed, readers)
        .exceptionallyCompose(
            failure ->
                shouldRetryOnLeader(request, RpcErrors.unwrap(failure))
                    ? callRemoteLeader(group, addressed, deadline)
                    : CompletableFuture.failedFuture(failure));
  }

  /**
   * Returns whether to retry on the current leader. Rows stay locked until a transaction's finish
   * request arrives, so it must not be lost even during a leadership transfer.
   */
  private static boolean shouldRetryOnLeader(ParticipateRequest request, Throwable failure) {
    boolean isBusy = RpcErrors.hasCode(failure, ErrorCode.BUSY);
    return failure instanceof NotLeaderException
        || (isBusy && (request.hasFinish() || request.hasStatus()));
  }

  private CompletableFuture<ParticipateReply> callRemoteLeader(
      RaftGroupId group, ParticipateRequest request, Deadline deadline) {
    return leaders.call(group, RpcMethod.PARTICIPATE, request, ParticipateReply.class, deadline);
  }
}
