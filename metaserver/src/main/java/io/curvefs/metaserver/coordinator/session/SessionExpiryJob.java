package io.curvefs.metaserver.coordinator.session;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.leader.JobStepRunner;
import io.curvefs.metaserver.coordinator.leader.PeriodicCoordinatorJob;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.metaserver.state.ReplyCache;
import io.curvefs.metaserver.transaction.GroupLeaderClient;
import io.curvefs.proto.CloseSession;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.Grant;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.proto.PurgeSession;
import io.curvefs.proto.Session;
import io.curvefs.runtime.auth.GrantChecks;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.time.Duration;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledExecutorService;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Closes sessions whose lease has expired, and notifies the groups of every ended session. Never
 * waits for the object store. All work runs on one thread; a new leader resumes from the tables.
 */
public final class SessionExpiryJob extends PeriodicCoordinatorJob {
  private static final Logger log = LoggerFactory.getLogger(SessionExpiryJob.class);

  /** A group that does not respond within this time is skipped for the rest of the round. */
  private static final Duration RESPONSE_TIMEOUT = Duration.ofSeconds(5);

  /** The sessions whose entries are proposed together, so that they share log writes. */
  private static final int BATCH_SESSIONS = 64;

  private final Coordinator coordinator;
  private final JobStepRunner steps;
  private final VanishedMounts vanished;

  /**
   * The sessions that their mounts have closed on this server. The mount of any other ended session
   * may reconnect.
   */
  private final Set<Integer> unmounted = ConcurrentHashMap.newKeySet();

  public SessionExpiryJob(
      Coordinator coordinator,
      GroupLeaderClient groups,
      WallClock clock,
      ScheduledExecutorService thread) {
    super(thread);
    this.coordinator = coordinator;
    this.steps = new JobStepRunner(coordinator, groups, clock);
    this.vanished = new VanishedMounts(() -> coordinator.scheduler().nanoTime());
  }

  VanishedMounts vanished() {
    return vanished;
  }

  /** Records that a mount is closing its session. Any thread may call this, before the proposal. */
  void onUnmount(int session) {
    unmounted.add(session);
  }

  @Override
  protected void work() {
    LeaderTerm reign = coordinator.leaderTerm();
    if (reign != null) {
      JobStepRunner.attempt("sessions", () -> endAll(reign));
    }
  }

  private void endAll(LeaderTerm reign) {
    CoordinatorTables tables = coordinator.tables();
    if (!tables.isFormed()) {
      return;
    }
    inBatches(
        reign.leases().expired(),
        batch -> JobStepRunner.attempt("sessions " + batch, () -> close(reign, batch)));
    Set<Integer> unresponsive = new HashSet<>();
    // Read first: a session that is neither live now nor ended afterwards has been purged.
    Set<Integer> purged = new HashSet<>(unmounted);
    purged.removeIf(tables::isLive);
    List<Session> ended = tables.endedSessions();
    ended.forEach(session -> purged.remove(session.getId()));
    unmounted.removeAll(purged);
    inBatches(
        ended,
        batch ->
            JobStepRunner.attempt(
                "sessions " + batch.stream().map(Session::getId).toList(),
                () -> notifyGroups(reign, tables, batch, unresponsive)));
  }

  private static <T> void inBatches(List<T> sessions, Consumer<List<T>> work) {
    for (int from = 0; from < sessions.size(); from += BATCH_SESSIONS) {
      work.accept(sessions.subList(from, Math.min(sessions.size(), from + BATCH_SESSIONS)));
    }
  }

  private void close(LeaderTerm reign, List<SessionId> batch) throws IOException {
    // a heartbeat may have arrived while other sessions were being closed
    List<SessionId> expired = batch.stream().filter(reign.leases()::expire).toList();
    List<Session> sessions =
        coordinator.tables().sessions().stream()
            .filter(known -> expired.contains(new SessionId(known.getId())))
            .toList();
    sessions.forEach(known -> reign.lost().add(known.getFileSystem()));
    for (SessionId session : expired) {
      log.info("session {} expired: no heartbeat for {}", session, coordinator.sessionLease());
    }
    steps.proposeAll(
        reign,
        expired.stream()
            .map(
                session ->
                    CoordinatorChange.newBuilder()
                        .setCloseSession(CloseSession.newBuilder().setId(session.value())))
            .toList());
    vanished.add(sessions, coordinator.tables().sessions(), one -> expiredToken(reign, one));
    expired.forEach(reign.leases()::end);
  }

  private long expiredToken(LeaderTerm reign, Session session) {
    Grant grant = reign.leases().describe(new SessionId(session.getId())).getCaller().getGrant();
    return GrantChecks.hasExpired(grant, coordinator.now().getSeconds()) ? grant.getId() : 0;
  }

  /**
   * Notifies all groups in parallel, and removes the sessions once all have acknowledged.
   *
   * @param unresponsive the groups that have not responded in this round; this call adds to the set
   */
  private void notifyGroups(
      LeaderTerm reign, CoordinatorTables tables, List<Session> sessions, Set<Integer> unresponsive)
      throws IOException {
    Deadline deadline = Deadline.in(coordinator.scheduler(), RESPONSE_TIMEOUT);
    Map<Integer, CompletableFuture<?>> responses = new LinkedHashMap<>();
    List<GroupInfo> groups = tables.groups();
    for (Session session : sessions) {
      ParticipateRequest.Builder expire =
          ParticipateRequest.newBuilder()
              .setTimedOut(!unmounted.contains(session.getId()))
              .setHost(session.getHost())
              .setExpireSession(ReplyCache.expiry(session.getId(), coordinator.now()));
      for (GroupInfo group : groups) {
        if (!unresponsive.contains(group.getId())) {
          responses.merge(
              group.getId(), steps.send(group.getId(), expire, deadline), CompletableFuture::allOf);
        }
      }
    }
    for (Map.Entry<Integer, CompletableFuture<?>> answer : responses.entrySet()) {
      try {
        coordinator.await(answer.getValue(), deadline.left());
      } catch (ErrorCodeException e) {
        log.info(
            "cannot notify group {} of expired sessions, will retry: {}",
            answer.getKey(),
            e.getMessage());
        unresponsive.add(answer.getKey());
      }
    }
    if (unresponsive.isEmpty()) {
      steps.proposeAll(
          reign,
          sessions.stream()
              .map(
                  session ->
                      CoordinatorChange.newBuilder()
                          .setPurgeSession(PurgeSession.newBuilder().setId(session.getId())))
              .toList());
    }
  }
}
