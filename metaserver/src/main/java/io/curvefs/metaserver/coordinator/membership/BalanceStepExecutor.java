package io.curvefs.metaserver.coordinator.membership;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.BalanceThresholds;
import io.curvefs.metaserver.balance.Balancer;
import io.curvefs.metaserver.balance.ClusterPlacementState;
import io.curvefs.metaserver.balance.ClusterPlacementState.GroupView;
import io.curvefs.metaserver.balance.PartitionKey;
import io.curvefs.metaserver.balance.RebalanceStep;
import io.curvefs.metaserver.balance.RebalanceStep.CreateGroup;
import io.curvefs.metaserver.balance.RebalanceStep.MoveLeader;
import io.curvefs.metaserver.balance.RebalanceStep.SplitGroup;
import io.curvefs.metaserver.coordinator.leader.BalanceStepTracker;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.leader.JobStepRunner;
import io.curvefs.metaserver.coordinator.leader.PeriodicCoordinatorJob;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.proto.BalanceRequest;
import io.curvefs.proto.BalanceStep;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.FormGroups;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.GroupSplit;
import io.curvefs.proto.PartitionId;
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
import org.jspecify.annotations.Nullable;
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
  private final GroupSplitter splits;
  private final ServerDrainer leaving;
  private final WallClock clock;

  /** That of the last term in which this server led. */
  private @Nullable BalanceRunner runner;

  public BalanceStepExecutor(
      Coordinator coordinator,
      GroupAdminClient steering,
      ReplicaMover moves,
      GroupSplitter splits,
      ServerDrainer leaving,
      WallClock clock,
      ScheduledExecutorService thread) {
    super(thread);
    this.coordinator = coordinator;
    this.steering = steering;
    this.moves = moves;
    this.splits = splits;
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
    reign.reports().forgetRemoved(tables);
    for (RebalanceStep step : nextSteps(reign, tables)) {
      begin(reign, tables, step);
    }
  }

  private List<RebalanceStep> nextSteps(LeaderTerm reign, CoordinatorTables tables) {
    BalanceRunner runs = runner(reign);
    boolean automatic =
        !tables.cluster().hasBalancingPaused()
            && reign.reports().collectionTime().compareTo(OBSERVATION_PERIOD) >= 0;
    if (automatic && !runs.isRunning() && BalanceLimitsHandler.of(tables).getAutoSplit()) {
      runs.startIfNeeded(tables);
    }
    if (runs.isRunning()) {
      return runs.advance(tables);
    }
    if (!automatic && tables.cluster().getDrainingServersCount() == 0) {
      return List.of();
    }
    ClusterPlacementState picture = clusterState(reign, tables);
    return Balancer.plan(
        automatic ? picture : ServerDrainer.restrictToDrains(picture), limits(tables));
  }

  private BalanceRunner runner(LeaderTerm reign) {
    if (runner == null || runner.term().term() < reign.term()) {
      runner = new BalanceRunner(reign);
    }
    return runner;
  }

  private CoordinateReply report(LeaderTerm reign, BalanceRequest request) {
    return new BalanceReportBuilder(reign, coordinator.tables(), runner(reign), splits.problem())
        .build(request);
  }

  /**
   * Returns the limits for automatic balancing, which moves nothing to a server that has just
   * started and may stop again. Commands use {@link BalanceThresholds#withoutMinimumUptime}.
   */
  static BalanceThresholds limits(CoordinatorTables tables) {
    return BalanceLimitsHandler.policy(tables);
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
    GroupSplit split = tables.runningSplit();
    if (split != null) {
      inFlight.put(new RaftGroupId(split.getParent()), step(split));
    }
    ClusterPlacementState picture = reign.reports().picture(tables, List.copyOf(inFlight.values()));
    Set<RaftGroupId> urgent = urgent(picture, BalanceLimitsHandler.policy(tables));
    Set<RaftGroupId> frozenGroups = new HashSet<>(progress.groupsInBackoff(urgent));
    reign.reports().copies().stream() // another leader would start the copy again
        .map(copy -> new RaftGroupId(copy.getGroup()))
        .filter(group -> !urgent.contains(group))
        .forEach(frozenGroups::add);
    return picture.with(frozenGroups);
  }

  /** Converts a split to the equivalent step of the balancing policy. */
  static SplitGroup step(GroupSplit split) {
    return new SplitGroup(
        new RaftGroupId(split.getParent()),
        new RaftGroupId(split.getChildren(0)),
        new RaftGroupId(split.getChildren(1)),
        split.getMovedList().stream()
            .map(id -> new PartitionKey(id.getFileSystem(), id.getPartition()))
            .toList(),
        "");
  }

  static PartitionId partitionId(PartitionKey key) {
    return PartitionId.newBuilder()
        .setFileSystem(key.fileSystem())
        .setPartition(key.partition())
        .build();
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
    if (step instanceof SplitGroup split) {
      return splits.split(
          reign,
          split.group().value(),
          split.moved().stream().map(BalanceStepExecutor::partitionId).toList());
    }
    if (step instanceof CreateGroup create) {
      return create(reign, create);
    }
    BalanceStep.Builder move = BalanceStepTracker.describe(step);
    return moves
        .begin(reign, move.getGroup(), move.getFrom(), move.getTo(), step.reason())
        .thenCompose(moves::end);
  }

  private CompletableFuture<?> create(LeaderTerm reign, CreateGroup create) {
    int id = create.group().value();
    GroupInfo.Builder group = GroupInfo.newBuilder().setId(id);
    create.members().forEach(member -> group.addServers(member.value()));
    return coordinator
        .propose(
            reign,
            CoordinatorChange.newBuilder().setFormGroups(FormGroups.newBuilder().addGroups(group)))
        .thenCompose(
            outcome ->
                coordinator.tables().membersOf(id).isEmpty()
                    ? wrongState("a split has begun, or one of its servers has left")
                    : CompletableFuture.completedFuture(CoordinateReply.getDefaultInstance()));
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
      case SHOW -> CompletableFuture.completedFuture(report(reign, request));
      case RUN -> {
        runner(reign).start(tables, request);
        wake();
        yield CompletableFuture.completedFuture(report(reign, request));
      }
      case PAUSE, RESUME -> pause(reign, request);
      case LEAD -> lead(reign, tables, request);
      case UNRECOGNIZED ->
          RpcErrors.failedWith(
              ErrorCode.BAD_REQUEST, "this metaserver does not support the request");
    };
  }

  private CompletableFuture<CoordinateReply> pause(LeaderTerm reign, BalanceRequest request) {

    SetBalancing.Builder set =
        SetBalancing.newBuilder().setPaused(request.getKind() == BalanceRequest.Kind.PAUSE);
    return coordinator
        .propose(reign, CoordinatorChange.newBuilder().setSetBalancing(set))
        .thenApplyAsync(outcome -> report(reign, request), thread);
  }

  private CompletableFuture<CoordinateReply> lead(
      LeaderTerm reign, CoordinatorTables tables, BalanceRequest request) {
    RaftGroupId id = new RaftGroupId(request.getGroup());
    ServerId to = new ServerId(request.getServer());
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
      return CompletableFuture.completedFuture(report(reign, request));
    }
    reign.balance().forgetFinishedTransfer(id, to);
    // set if the request is a retry
    CompletableFuture<?> outcome = reign.balance().pendingTransfer(id, to);
    if (outcome == null) {
      if (reign.balance().isChanging(id)) {
        return busy("group " + id + " is being moved: try again");
      }
      outcome = begin(reign, tables, new MoveLeader(id, from, to, "asked for"));
    }
    return outcome.thenApplyAsync(done -> report(reign, request), thread);
  }

  private static CompletableFuture<CoordinateReply> wrongState(String why) {
    return RpcErrors.failedWith(ErrorCode.WRONG_STATE, why);
  }

  /** Fails with BUSY, which clients retry for a while. */
  private static CompletableFuture<CoordinateReply> busy(String why) {
    return RpcErrors.failedWith(ErrorCode.BUSY, why);
  }
}
