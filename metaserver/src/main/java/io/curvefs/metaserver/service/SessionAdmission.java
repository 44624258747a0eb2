package io.curvefs.metaserver.service;

import io.curvefs.error.ErrorCode;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.state.ReplyCache;
import io.curvefs.proto.AdmitSession;
import io.curvefs.proto.LogEntry;
import io.curvefs.runtime.rpc.RpcErrors;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Admits sessions to a group before they modify or open anything in it. A session that the
 * coordinator has ended is never admitted again, so its in-flight requests are permanently
 * rejected.
 */
record SessionAdmission(SessionLivenessQuery liveSessions) {
  static boolean isAdmitted(MetadataRaftGroup group, SessionId session) {
    return ReplyCache.isAdmitted(group.rows(), session.value());
  }

  /** Completes once the session is admitted; fails with SESSION_EXPIRED when it has ended. */
  CompletableFuture<@Nullable Void> admit(
      MetadataRaftGroup group, LeaderState leadership, SessionId session) {
    if (isAdmitted(group, session)) {
      return CompletableFuture.completedFuture(null);
    }
    if (ReplyCache.isExpired(group.rows(), session.value())) {
      return sessionExpired(session);
    }
    return liveSessions
        .isLive(session)
        .thenCompose(
            live -> {
              if (!live) {
                return sessionExpired(session);
              }
              LogEntry entry =
                  LogEntry.newBuilder()
                      .setAdmitSession(AdmitSession.newBuilder().setSession(session.value()))
                      .build();
              // The session may have ended since it was reported live.
              return group
                  .propose(leadership, entry)
                  .thenCompose(
                      done ->
                          isAdmitted(group, session)
                              ? CompletableFuture.completedFuture(null)
                              : sessionExpired(session));
            });
  }

  private static CompletableFuture<@Nullable Void> sessionExpired(SessionId session) {
    return RpcErrors.failedWith(ErrorCode.SESSION_EXPIRED, "session " + session + " has expired");
  }
}
