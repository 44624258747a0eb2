package io.curvefs.metaserver.service;

import io.curvefs.error.ErrorCode;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.group.PartitionPlacement;
import io.curvefs.metaserver.group.SessionEnd;
import io.curvefs.metaserver.state.ReplyCache;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.RequestId;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.rpc.RpcErrors;
import java.util.concurrent.CompletableFuture;

/**
 * Reports to a mount whether a request that was in flight when its session expired was applied. The
 * result is final: once a group has expired a session, it applies no more of its requests.
 * Thread-safe.
 */
record RequestOutcomeService(PartitionPlacement placement, SessionLivenessQuery liveSessions) {
  /** A client of another file system could guess a request ID with a lower sequence number. */
  private static final long SEQUENCE_MIN = 1L << 32;

  CompletableFuture<ReadReply> handle(MetadataRaftGroup group, ReadRequest request) {
    LeaderState leadership = group.leadership();
    if (leadership == null) {
      return CompletableFuture.failedFuture(new NotLeaderException(null));
    }
    RequestId lost = request.getGetLostReply();
    if (lost.getSequence() < SEQUENCE_MIN
        || lost.getSession() >= request.getTarget().getSession()) {
      return RpcErrors.failedWith(ErrorCode.BAD_REQUEST, "not a request of an earlier session");
    }
    if (ReplyCache.isExpired(group.rows(), lost.getSession())) {
      return reply(group, lost);
    }
    SessionId session = new SessionId(lost.getSession());
    return liveSessions
        .isLive(session)
        .thenCompose(
            live ->
                live
                    ? RpcErrors.failedWith(ErrorCode.BUSY, "session " + session + " is still live")
                    : expire(group, leadership, session).thenCompose(done -> reply(group, lost)));
  }

  private CompletableFuture<Outcome> expire(
      MetadataRaftGroup group, LeaderState leadership, SessionId session) {
    Timestamp now = group.scheduler().now();
    return new SessionEnd(group, leadership, now)
        .timedOut(ReplyCache.expiry(session.value(), now), "");
  }

  private static CompletableFuture<ReadReply> reply(MetadataRaftGroup group, RequestId lost) {
    Outcome outcome = ReplyCache.lastReply(group.rows(), lost);
    if (outcome != null) {
      return CompletableFuture.completedFuture(
          ReadReply.newBuilder().setLostReply(MutationService.replayedReply(outcome)).build());
    }
    // Checked after the slot: if the replies are still kept now, they were kept when it was read.
    return ReplyCache.keptUntil(group.rows(), lost.getSession()) == 0
        ? RpcErrors.failedWith(ErrorCode.EIO, "the replies of the expired session were not kept")
        : CompletableFuture.completedFuture(ReadReply.getDefaultInstance());
  }
}
