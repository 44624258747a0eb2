package io.curvefs.metaserver.server;

import io.curvefs.error.ErrorCode;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.membership.HostedGroups;
import io.curvefs.metaserver.transaction.GroupLeaderClient;
import io.curvefs.metaserver.transaction.ParticipantRequestHandler;
import io.curvefs.proto.DrainInlineBlocks;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Target;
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
  /** Below the timeout of one attempt. */
  private static final int DRAIN_WAIT_MILLIS = 2000;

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

  CompletableFuture<ReadReply> read(RaftGroupId group, ReadRequest request, Deadline deadline) {
    return leaders.call(group, RpcMethod.READ, request, ReadReply.class, deadline);
  }

  /** Has a group upload a file system's inline blocks. Fails with BUSY if some remain. */
  CompletableFuture<?> uploadBacklog(RaftGroupId group, int fileSystem, Deadline deadline) {
    ReadRequest request =
        ReadRequest.newBuilder()
            .setTarget(Target.newBuilder().setGroup(group.value()).setFileSystem(fileSystem))
            .setDrainInlineBlocks(DrainInlineBlocks.newBuilder().setWaitMillis(DRAIN_WAIT_MILLIS))
            .build();
    return read(group, request, deadline)
        .thenApply(ReadReply::getInlineBacklog)
        .thenCompose(
            left ->
                left.getBlocks() == 0
                    ? CompletableFuture.completedFuture(left)
                    : RpcErrors.failedWith(
                        ErrorCode.BUSY,
                        left.getProblem().isEmpty()
                            ? left.getBlocks() + " blocks remain in group " + group
                            : left.getProblem()));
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
    return leaders
        .call(group, RpcMethod.PARTICIPATE, request, ParticipateReply.class, deadline)
        .exceptionallyCompose(
            failure ->
                // The caller starts again, by when this server knows the group's children.
                RpcErrors.hasCode(failure, ErrorCode.WRONG_GROUP)
                    ? RpcErrors.failedWith(ErrorCode.BUSY, "group " + group + " has been split")
                    : CompletableFuture.failedFuture(failure));
  }
}
