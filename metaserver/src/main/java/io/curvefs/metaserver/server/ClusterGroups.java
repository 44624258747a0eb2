package io.curvefs.metaserver.server;

import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.GroupId;
import io.curvefs.metaserver.group.DataGroup;
import io.curvefs.metaserver.transaction.GroupPort;
import io.curvefs.metaserver.transaction.Participant;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.rpc.Deadline;
import io.curvefs.rpc.LeaderClient;
import io.curvefs.rpc.NotLeaderException;
import io.curvefs.rpc.RefusalReply;
import io.curvefs.rpc.RpcMethod;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;

/**
 * Sends requests to the leader of any group: by a direct call if it is this server, otherwise by
 * RPC. Thread-safe.
 *
 * @param readers the executor for large reads
 */
record ClusterGroups(HostedGroups hosted, LeaderClient leaders, Executor readers)
    implements GroupPort {
  @Override
  public CompletableFuture<ParticipateReply> ask(
      GroupId group, ParticipateRequest request, Deadline deadline) {
    ParticipateRequest addressed = request.toBuilder().setGroup(group.value()).build();
    DataGroup here = hosted.find(group);
    if (here == null || here.leadership() == null) {
      return askLeader(group, addressed, deadline);
    }
    return Participant.handle(here, addressed, readers)
        .exceptionallyCompose(
            failure ->
                isForLeader(request, RefusalReply.unwrap(failure))
                    ? askLeader(group, addressed, deadline)
                    : CompletableFuture.failedFuture(failure));
  }

  /**
   * Returns whether to retry on the current leader. Rows stay locked until a transaction's finish
   * request arrives, so it must not be lost even during a leadership transfer.
   */
  private static boolean isForLeader(ParticipateRequest request, Throwable failure) {
    boolean isBusy =
        failure instanceof RefusedException refused && refused.refusal() == Refusal.BUSY;
    return failure instanceof NotLeaderException
        || (isBusy && (request.hasFinish() || request.hasStatus()));
  }

  private CompletableFuture<ParticipateReply> askLeader(
      GroupId group, ParticipateRequest request, Deadline deadline) {
    return leaders.call(group, RpcMethod.PARTICIPATE, request, ParticipateReply.class, deadline);
  }
}
