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
 * Reaches the leader of any group: a call when it is here, a request otherwise. Thread-safe.
 *
 * @param readers run reads of many rows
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

  /** Rows stay locked until a transaction's end arrives: not even a hand-over may swallow that. */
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
