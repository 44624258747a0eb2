package io.curvefs.metaserver.gc;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.group.SessionEnd;
import io.curvefs.metaserver.state.ReplyCache;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.proto.ExpireSession;
import io.curvefs.proto.LogEntry;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Expires a group's sessions that have ended but that the coordinator will not report again. If the
 * group missed a session's end, the session would be assumed to hold any file open, and no orphan
 * would ever be reclaimed. Also deletes the replies and locks of expired sessions once they have
 * been kept for {@link ReplyCache#RETENTION}.
 *
 * @param isLive queries the coordinator; false must come from a query sent after the call, which
 *     sees every session admitted before the call
 */
record SessionReaper(Function<SessionId, CompletableFuture<Boolean>> isLive, WallClock clock) {

  private static final Logger log = LoggerFactory.getLogger(SessionReaper.class);
  private static final int SESSIONS_MAX = 1_000_000;
  private static final Duration TIMEOUT = Duration.ofSeconds(10);

  void expire(MetadataRaftGroup group, LeaderState leadership) throws ErrorCodeException {
    for (Row row : group.rows().scan(RowKeys.sessions(), null, SESSIONS_MAX)) {
      SessionId session = new SessionId(RowKeys.numberOf(row.key()));
      // A session row of an expired session was left by an admission entry that arrived late.
      if (ReplyCache.isExpired(group.rows(), session.value())
          || !isLive(group.scheduler(), session)) {
        // This can overtake the coordinator's report that the session has timed out.
        BlockingProposer.await(
            group.scheduler(),
            group.id(),
            new SessionEnd(group, leadership, group.scheduler().now())
                .timedOut(ReplyCache.expiry(session.value(), clock.now()), ""));
        log.info("group {}: session {} has ended", group.id(), session);
      }
    }
    purge(group, leadership);
  }

  /**
   * Deletes expired sessions' replies and locks after their retention. Visits the first slot of
   * each session; every session that held locks has one.
   */
  private void purge(MetadataRaftGroup group, LeaderState leadership) throws ErrorCodeException {
    List<Row> slot = group.rows().scan(RowKeys.slots(), null, 1);
    while (!slot.isEmpty()) {
      int session = RowKeys.numberOf(slot.get(0).key());
      if (ReplyCache.isExpired(group.rows(), session)
          && ReplyCache.keptUntil(group.rows(), session) < clock.now().getSeconds()) {
        BlockingProposer.propose(
            group,
            leadership,
            LogEntry.newBuilder().setExpireSession(ExpireSession.newBuilder().setSession(session)));
      }
      slot =
          group.rows().scan(RowKeys.slots(), RowKeys.slot(session, ReplyCache.PER_SESSION_MAX), 1);
    }
  }

  private boolean isLive(Scheduler scheduler, SessionId session) throws ErrorCodeException {
    try {
      return scheduler.await(isLive.apply(session), TIMEOUT);
    } catch (ExecutionException | TimeoutException e) {
      throw new ErrorCodeException(ErrorCode.BUSY, "the coordinator does not respond: " + e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new ErrorCodeException(ErrorCode.BUSY, "the metaserver is stopping");
    }
  }
}
