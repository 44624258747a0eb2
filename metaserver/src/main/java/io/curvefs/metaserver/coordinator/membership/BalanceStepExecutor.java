package io.curvefs.metaserver.coordinator.membership;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.BalanceThresholds;
import io.curvefs.metaserver.balance.Balancer;
import io.curvefs.metaserver.balance.ClusterPlacementState;
import io.curvefs.metaserver.balance.ClusterPlacementState.GroupView;
import io.curvefs.metaserver.balance.RebalanceStep;
import io.curvefs.metaserver.balance.RebalanceStep.MoveLeader;
import io.curvefs.metaserver.coordinator.leader.BalanceStepTracker;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.leader.JobStepRunner;
import io.curvefs.metaserver.coordinator.leader.PeriodicCoordinatorJob;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.metaserver.coordinator.table.ServerFeatures;
import io.curvefs.proto.BalanceRequest;
import io.curvefs.proto.BalanceStep;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.ReconfigureGroupRequest;
import io.curvefs.proto.ServerInfo;
import io.curvefs.proto.SetBalancing;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.RpcErrors;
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
 * Keeps the metaservers evenly loaded by executing the steps that the policy plans, automatically
 * and on command. All steps are started on one thread. A coordinator leader's record of steps is
 * lost with its term; the next leader learns the results from the servers' reports.
 */
public final class BalanceStepExecutor extends PeriodicCoordinatorJob {
  private static final Logger log = LoggerFactory.getLogger(BalanceStepExecutor.class);
  private static final Duration STEP_TIMEOUT = Duration.ofSeconds(10);

  /** A new leader only observes for this long, because it has to measure the groups' load first. */
  static final Duration OBSERVATION_PERIOD = Duration.ofMinutes(1);

  /** Time by which all servers have reported the groups that they lead. */
  private static final Duration REPORT_WAIT = Duration.ofSeconds(3);

  private final Coordinator coordinator;
  private final GroupAdminClient steering;
  private final ReplicaMover moves;
  private final ServerDrainer leaving;
  private final WallClock clock;

  public BalanceStepExecutor(
      Coordinator coordinator,
      GroupAdminClient steering,
      ReplicaMover moves,
      ServerDrainer leaving,
      WallClock clock,
      ScheduledExecutorService thread) {
    super(thread);
    this.coordinator = coordinator;
    this.steering = steering;
    this.moves = moves;
    this.leaving = leaving;
    this.clock = clock;
  }

  @Override
  protected void work() {
    LeaderTerm reign = coordinator.leaderTerm();
    if (reign != null) {
      JobStepRunner.attempt("balancing", () -> runRound(reign));
    }
  }

  private void runRound(LeaderTerm reign) throws IOException {
    CoordinatorTables tables = coordinator.tables();
    if (!tables.isFormed() || !hasAllReports(reign, tables)) {
      return;
    }
    JobStepRunner.attempt("removing drained servers", () -> leaving.removeDrained(reign, tables));
    JobStepRunner.attempt(
        "skipping lost servers of an older version", () -> markLostServersUpgraded(reign, tables));
    boolean onCommand = reign.balance().isRunning();
    boolean automatic =
        !tables.cluster().hasBalancingPaused()
            && reign.reports().collectionTime().compareTo(OBSERVATION_PERIOD) >= 0;
    boolean isDraining = tables.cluster().getDrainingServersCount() > 0;
    if (!onCommand && !automatic && !isDraining) {
      return;
    }
    ClusterPlacementState picture = clusterState(reign, tables);
    if (!onCommand && !automatic) {
      picture = ServerDrainer.restrictToDrains(picture);
    }
    BalanceThresholds limits = limits(tables);
    List<RebalanceStep> next =
        Balancer.plan(picture, onCommand ? limits.withoutMinimumUptime() : limits);
    for (RebalanceStep step : next) {
      begin(reign, tables, step);
    }
    if (next.isEmpty()
        && picture.inFlight().isEmpty()
        && ClusterExpander.pendingGroups(picture, tables) == 0) {
      reign.balance().endRun();
    }
  }

  /**
   * Marks lost servers of an older version as upgraded, so that they do not block features that all
   * servers must support. A lost server must be restarted with the other servers' version.
   */
  private void markLostServersUpgraded(LeaderTerm reign, CoordinatorTables tables)
      throws IOException {
    Duration lostAfter = BalanceLimitsHandler.policy(tables).lostAfter();
    Set<Integer> lost =
        reign.reports().servers(tables).stream()
            .filter(server -> server.silentFor().compareTo(lostAfter) >= 0)
            .map(server -> server.id().value())
            .collect(Collectors.toSet());
    List<ServerInfo> older =
        tables.servers().stream()
            .filter(server -> server.getFeatures() < ServerFeatures.CURRENT)
            .toList();
    if (older.stream().allMatch(server -> lost.contains(server.getId()))) {
      for (ServerInfo server : older) {
        ServerInfo updated = server.toBuilder().setFeatures(ServerFeatures.CURRENT).build();
        coordinator.await(
            coordinator.propose(reign, ServerJoinLeaveHandler.register(updated)), STEP_TIMEOUT);
      }
    }
  }

  /**
   * Returns the limits for automatic balancing, which moves nothing to a server that has just
   * started and may stop again. Commands use {@link BalanceThresholds#withoutMinimumUptime}.
   */
  static BalanceThresholds limits(CoordinatorTables tables) {
    BalanceThresholds limits = BalanceLimitsHandler.policy(tables);
    return tables.serversWithout(ServerFeatures.MOVES).isEmpty() ? limits : limits.leadersOnly();
  }

  /** Whether the cluster state is complete, which takes a moment after a leader change. */
  static boolean hasAllReports(LeaderTerm reign, CoordinatorTables tables) {
    return reign.reports().haveAllReported(tables.servers())
        || reign.reports().collectionTime().compareTo(REPORT_WAIT) >= 0;
  }

  /**
   * Returns the cluster state, including all steps in flight and the groups that must not be
   * changed now.
   */
  static ClusterPlacementState clusterState(LeaderTerm reign, CoordinatorTables tables) {
    BalanceStepTracker progress = reign.balance();
    progress.retireReportedSteps(reign.reports().picture(tables, List.of()));
    Map<RaftGroupId, RebalanceStep> inFlight = new LinkedHashMap<>();
    progress.inFlight().forEach(step -> inFlight.put(step.group(), step));
    tables.runningMoves().stream()
        .map(ReplicaMover::step)
        .forEach(step -> inFlight.put(step.group(), step));
    ClusterPlacementState picture = reign.reports().picture(tables, List.copyOf(inFlight.values()));
    Set<Integer> old = tables.serversWithout(ServerFeatures.BALANCE);
    Set<RaftGroupId> urgent = urgent(picture, BalanceLimitsHandler.policy(tables));
    Set<RaftGroupId> frozenGroups = new HashSet<>(progress.groupsInBackoff(urgent));
    reign.reports().copies().stream() // another leader would start the copy again
        .map(copy -> new RaftGroupId(copy.getGroup()))
        .filter(group -> !urgent.contains(group))
        .forEach(frozenGroups::add);
    picture.groups().stream()
        .filter(group -> group.leader() != null && old.contains(group.leader().value()))
        .forEach(group -> frozenGroups.add(group.id()));
    return picture.with(frozenGroups);
  }

  /** The groups with a replica on a server that is leaving or lost. */
  private static Set<RaftGroupId> urgent(ClusterPlacementState picture, BalanceThresholds limits) {
    Set<ServerId> staying =
        picture.servers().stream()
            .filter(
                server -> !server.leaving() && server.silentFor().compareTo(limits.lostAfter()) < 0)
            .map(ClusterPlacementState.ServerView::id)
            .collect(Collectors.toSet());
    return picture.groups().stream()
        .filter(group -> !staying.containsAll(group.members()))
        .map(GroupView::id)
        .collect(Collectors.toSet());
  }

  @CanIgnoreReturnValue
  private CompletableFuture<?> begin(
      LeaderTerm reign, CoordinatorTables tables, RebalanceStep step) {
    log.info("group {}: {}", step.group(), step);
    CompletableFuture<?> outcome = execute(reign, tables, step);
    reign.balance().begin(step, clock.now(), outcome);
    return outcome;
  }

  private CompletableFuture<?> execute(
      LeaderTerm reign, CoordinatorTables tables, RebalanceStep step) {
    if (step instanceof MoveLeader move) {
      ReconfigureGroupRequest request =
          ReconfigureGroupRequest.newBuilder()
              .setGroup(move.group().value())
              .setLead(server(tables, move.to()))
              .build();
      return steering.send(
          move.group(), request, Deadline.in(coordinator.scheduler(), STEP_TIMEOUT));
    }
    BalanceStep.Builder move = BalanceStepTracker.describe(step);
    return moves
        .begin(reign, move.getGroup(), move.getFrom(), move.getTo(), step.reason())
        .thenCompose(moves::end);
  }

  private static ServerInfo server(CoordinatorTables tables, ServerId id) {
    return tables.servers().stream()
        .filter(server -> server.getId() == id.value())
        .findFirst()
        .orElseThrow(() -> new IllegalArgumentException("no server " + id));
  }

  /** Handles a request from 'curvefs balance'. */
  public CompletableFuture<CoordinateReply> handle(LeaderTerm reign, BalanceRequest request) {
    // Run on the job thread, because planning is slow.
    return coordinator.read().thenComposeAsync(tables -> handle(reign, tables, request), thread);
  }

  private CompletableFuture<CoordinateReply> handle(
      LeaderTerm reign, CoordinatorTables tables, BalanceRequest request) {
    if (!hasAllReports(reign, tables)) {
      return busy("the coordinator's leader has just changed: try again");
    }
    return switch (request.getKind()) {
      case SHOW -> CompletableFuture.completedFuture(BalanceReportBuilder.of(reign, tables));
      case RUN -> {
        reign.balance().startRun();
        wake();
        yield CompletableFuture.completedFuture(BalanceReportBuilder.of(reign, tables));
      }
      case PAUSE -> pause(reign, tables, true);
      case RESUME -> pause(reign, tables, false);
      case LEAD ->
          lead(
              reign,
              tables,
              new RaftGroupId(request.getGroup()),
              new ServerId(request.getServer()));
      case UNRECOGNIZED ->
          RpcErrors.failedWith(
              ErrorCode.BAD_REQUEST, "this metaserver does not support the request");
    };
  }

  private CompletableFuture<CoordinateReply> pause(
      LeaderTerm reign, CoordinatorTables tables, boolean paused) {
    Set<Integer> old = tables.serversWithout(ServerFeatures.BALANCE);
    if (!old.isEmpty()) {
      return wrongState(
          "some metaservers run an older version that does not support this: upgrade " + old);
    }
    SetBalancing.Builder set = SetBalancing.newBuilder().setPaused(paused);
    return coordinator
        .propose(reign, CoordinatorChange.newBuilder().setSetBalancing(set))
        .thenApplyAsync(outcome -> BalanceReportBuilder.of(reign, coordinator.tables()), thread);
  }

  private CompletableFuture<CoordinateReply> lead(
      LeaderTerm reign, CoordinatorTables tables, RaftGroupId id, ServerId to) {
    ClusterPlacementState picture = reign.reports().picture(tables, List.of());
    reign.balance().retireReportedSteps(picture);
    GroupView group =
        picture.groups().stream().filter(one -> one.id().equals(id)).findFirst().orElse(null);
    if (group == null) {
      return wrongState("there is no group " + id + ": 'curvefs balance status' shows them");
    }
    if (!group.members().contains(to)) {
      return wrongState(
          "server "
              + to
              + " is not a member of group "
              + id
              + ": its members are "
              + group.members());
    }
    ServerId from = group.leader();
    if (from == null) { // perhaps only until its new leader has reported
      return busy("group " + id + " has no leader: 'curvefs cluster' shows which servers are down");
    }
    if (from.equals(to)) {
      return CompletableFuture.completedFuture(BalanceReportBuilder.of(reign, tables));
    }
    if (tables.serversWithout(ServerFeatures.BALANCE).contains(from.value())) {
      return wrongState(
          ("server %s leads group %s, and its version does not support leader transfer:"
                  + " upgrade it")
              .formatted(from, id));
    }
    // set if the request is a retry
    CompletableFuture<?> outcome = reign.balance().pendingTransfer(id, to);
    if (outcome == null) {
      if (reign.balance().isChanging(id)) {
        return busy("group " + id + " is being moved: try again");
      }
      outcome = begin(reign, tables, new MoveLeader(id, from, to, "asked for"));
    }
    return outcome.thenApplyAsync(
        done -> BalanceReportBuilder.of(reign, coordinator.tables()), thread);
  }

  private static CompletableFuture<CoordinateReply> wrongState(String why) {
    return RpcErrors.failedWith(ErrorCode.WRONG_STATE, why);
  }

  /** Fails with BUSY, which clients retry for a while. */
  private static CompletableFuture<CoordinateReply> busy(String why) {
    return RpcErrors.failedWith(ErrorCode.BUSY, why);
  }
}
