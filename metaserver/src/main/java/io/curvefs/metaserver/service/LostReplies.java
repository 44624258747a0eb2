package io.curvefs.metaserver.service;

import io.curvefs.error.Refusal;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.group.DataGroup;
import io.curvefs.metaserver.group.Leadership;
import io.curvefs.metaserver.group.Placement;
import io.curvefs.metaserver.partition.Slots;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.RequestId;
import io.curvefs.rpc.NotLeaderException;
import io.curvefs.rpc.RefusalReply;
import io.curvefs.time.WallClock;
import java.util.concurrent.CompletableFuture;

/**
 * Reports to a mount whether a request that was in flight when its session expired was applied. The
 * result is final: once a group has expired a session, it applies no more of its requests.
 * Thread-safe.
 */
record LostReplies(Placement placement, LiveSessions liveSessions) {
  /**
   * Older mounts start their sequence numbers at 1, so a client of another file system could guess
   * their request IDs.
   */
  private static final long SEQUENCE_MIN = 1L << 32;

  CompletableFuture<ReadReply> handle(DataGroup group, ReadRequest request) {
    Leadership leadership = group.leadership();
    if (leadership == null) {
      return CompletableFuture.failedFuture(new NotLeaderException(null));
    }
    RequestId lost = request.getGetLostReply();
    if (lost.getSequence() < SEQUENCE_MIN
        || lost.getSession() >= request.getTarget().getSession()) {
      return RefusalReply.refused(Refusal.BAD_REQUEST, "not a request of an earlier session");
    }
    if (Slots.isExpired(group.rows(), lost.getSession())) {
      return reply(group, lost);
    }
    SessionId session = new SessionId(lost.getSession());
    return liveSessions
        .isLive(session)
        .thenCompose(
            live ->
                live
                    ? RefusalReply.refused(Refusal.BUSY, "session " + session + " is still live")
                    : expire(group, leadership, session).thenCompose(done -> reply(group, lost)));
  }

  private CompletableFuture<Outcome> expire(
      DataGroup group, Leadership leadership, SessionId session) {
    LogEntry.Builder entry =
        LogEntry.newBuilder()
            .setExpireSession(
                Slots.expiry(
                    session.value(), placement.haveSessionRecovery(), WallClock.SYSTEM.now()));
    return group
        .proposeNow(leadership, entry)
        .whenComplete((done, failure) -> leadership.forget(session));
  }

  private static CompletableFuture<ReadReply> reply(DataGroup group, RequestId lost) {
    Outcome outcome = Slots.lastReply(group.rows(), lost);
    if (outcome != null) {
      return CompletableFuture.completedFuture(
          ReadReply.newBuilder().setLostReply(Mutations.repeated(outcome)).build());
    }
    // Checked after the slot: if the replies are still kept now, they were kept when it was read.
    return Slots.keptUntil(group.rows(), lost.getSession()) == 0
        ? RefusalReply.refused(Refusal.EIO, "the replies of the expired session were not kept")
        : CompletableFuture.completedFuture(ReadReply.getDefaultInstance());
  }
}
