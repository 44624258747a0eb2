package io.curvefs.metaserver.coordinator;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.coordinator.Coordinator.LeaderTerm;
import io.curvefs.metaserver.state.ReplyCache;
import io.curvefs.metaserver.transaction.GroupLeaderClient;
import io.curvefs.proto.CloseSession;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.ForgetSession;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.proto.Session;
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
import java.util.concurrent.ScheduledExecutorService;
import java.util.stream.Collectors;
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

  private final Coordinator coordinator;
  private final JobStepRunner steps;

  /** Ended sessions whose lease expired on this server. Their mounts may reconnect. */
  private final Set<Integer> timedOut = new HashSet<>();

  public SessionExpiryJob(
      Coordinator coordinator,
      GroupLeaderClient groups,
      WallClock clock,
      ScheduledExecutorService thread) {
    super(thread);
    this.coordinator = coordinator;
    this.steps = new JobStepRunner(coordinator, groups, clock);
  }

  @Override
  void work() {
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
    for (SessionId session : reign.leases().expired()) {
      JobStepRunner.attempt("session " + session, () -> close(reign, session));
    }
    Set<Integer> unresponsive = new HashSet<>();
    List<Session> all = tables.endedSessions();
    timedOut.retainAll(all.stream().map(Session::getId).collect(Collectors.toSet()));
    for (Session ended : all) {
      JobStepRunner.attempt(
          "session " + ended.getId(),
          () -> notifyGroups(reign, tables, ended.getId(), unresponsive));
    }
  }

  private void close(LeaderTerm reign, SessionId session) throws IOException {
    if (!reign.leases().expire(session)) {
      return; // a heartbeat arrived while other sessions were being closed
    }
    coordinator.tables().sessions().stream()
        .filter(known -> known.getId() == session.value())
        .forEach(known -> reign.lost().add(known.getFileSystem()));
    log.info("session {} expired: no heartbeat for {}", session, coordinator.sessionLease());
    steps.propose(
        reign,
        CoordinatorChange.newBuilder()
            .setCloseSession(CloseSession.newBuilder().setId(session.value())));
    timedOut.add(session.value());
    reign.leases().end(session);
  }

  /**
   * Notifies all groups in parallel, and removes the session once all have acknowledged.
   *
   * @param unresponsive the groups that have not responded in this round; this call adds to the set
   */
  private void notifyGroups(
      LeaderTerm reign, CoordinatorTables tables, int session, Set<Integer> unresponsive)
      throws IOException {
    Deadline deadline = Deadline.in(RESPONSE_TIMEOUT);
    Map<Integer, CompletableFuture<ParticipateReply>> responses = new LinkedHashMap<>();
    ParticipateRequest.Builder expire =
        ParticipateRequest.newBuilder()
            .setTimedOut(timedOut.contains(session))
            .setExpireSession(
                ReplyCache.expiry(session, tables.haveSessionRecovery(), coordinator.now()));
    for (GroupInfo group : tables.groups()) {
      if (!unresponsive.contains(group.getId())) {
        responses.put(group.getId(), steps.send(group.getId(), expire, deadline));
      }
    }
    for (Map.Entry<Integer, CompletableFuture<ParticipateReply>> answer : responses.entrySet()) {
      try {
        JobStepRunner.await(answer.getValue(), deadline);
      } catch (ErrorCodeException e) {
        log.info(
            "cannot notify group {} of expired sessions, will retry: {}",
            answer.getKey(),
            e.getMessage());
        unresponsive.add(answer.getKey());
      }
    }
    if (unresponsive.isEmpty()) {
      steps.propose(
          reign,
          CoordinatorChange.newBuilder()
              .setForgetSession(ForgetSession.newBuilder().setId(session)));
    }
  }
}
