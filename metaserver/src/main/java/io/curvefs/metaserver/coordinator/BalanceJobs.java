package io.curvefs.metaserver.coordinator;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.error.Refusal;
import io.curvefs.id.GroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.Balancer;
import io.curvefs.metaserver.balance.ClusterPicture;
import io.curvefs.metaserver.balance.Limits;
import io.curvefs.metaserver.balance.Step;
import io.curvefs.metaserver.balance.Step.MoveLeader;
import io.curvefs.proto.BalanceRequest;
import io.curvefs.proto.BalanceStep;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.ServerInfo;
import io.curvefs.proto.SetBalancing;
import io.curvefs.proto.SteerRequest;
import io.curvefs.rpc.Deadline;
import io.curvefs.rpc.RefusalReply;
import io.curvefs.time.WallClock;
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
public final class BalanceJobs extends Jobs {
  private static final Logger log = LoggerFactory.getLogger(BalanceJobs.class);
  private static final Duration STEP_MAX = Duration.ofSeconds(10);

  /** A new leader only observes for this long, because it has to measure the groups' load first. */
  static final Duration WATCHED_MIN = Duration.ofMinutes(1);

  /** Time by which all servers have reported the groups that they lead. */
  private static final Duration HEARD_MIN = Duration.ofSeconds(3);

  private final Coordinator coordinator;
  private final Steering steering;
  private final ReplicaMoves moves;
  private final LeavingServers leaving;
  private final WallClock clock;

  public BalanceJobs(
      Coordinator coordinator,
      Steering steering,
      ReplicaMoves moves,
      LeavingServers leaving,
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
  void work() {
    Coordinator.Reign reign = coordinator.reign();
    if (reign != null) {
      Steps.attempt("balancing", () -> goOn(reign));
    }
  }

  private void goOn(Coordinator.Reign reign) throws IOException {
    CoordinatorTables tables = coordinator.tables();
    if (!tables.isFormed() || !hasHeard(reign, tables)) {
      return;
    }
    Steps.attempt("removing drained servers", () -> leaving.forgetEmpty(reign, tables));
    Steps.attempt("skipping lost servers of an older version", () -> letBe(reign, tables));
    boolean onCommand = reign.balance().isRunning();
    boolean byItself =
        !tables.cluster().hasBalancingPaused()
            && reign.reports().since().compareTo(WATCHED_MIN) >= 0;
    boolean isEmptying = tables.cluster().getLeavingServersCount() > 0;
    if (!onCommand && !byItself && !isEmptying) {
      return;
    }
    ClusterPicture picture = picture(reign, tables);
    if (!onCommand && !byItself) {
      picture = LeavingServers.only(picture);
    }
    Limits limits = limits(tables);
    List<Step> next = Balancer.plan(picture, onCommand ? limits.atOnce() : limits);
    for (Step step : next) {
      begin(reign, tables, step);
    }
    if (next.isEmpty() && picture.underWay().isEmpty()) {
      reign.balance().endRun();
    }
  }

  /**
   * Marks lost servers of an older version as upgraded, so that they do not block features that all
   * servers must support. A lost server must be restarted with the other servers' version.
   */
  private void letBe(Coordinator.Reign reign, CoordinatorTables tables) throws IOException {
    Duration lostAfter = ClusterLimits.policy(tables).lostAfter();
    Set<Integer> lost =
        reign.reports().servers(tables).stream()
            .filter(server -> server.silentFor().compareTo(lostAfter) >= 0)
            .map(server -> server.id().value())
            .collect(Collectors.toSet());
    List<ServerInfo> older =
        tables.servers().stream()
            .filter(server -> server.getFeatures() < ServerFeatures.OURS)
            .toList();
    if (older.stream().allMatch(server -> lost.contains(server.getId()))) {
      for (ServerInfo server : older) {
        ServerInfo updated = server.toBuilder().setFeatures(ServerFeatures.OURS).build();
        Steps.await(
            coordinator.propose(reign, Membership.register(updated)), Deadline.in(STEP_MAX));
      }
    }
  }

  /**
   * Returns the limits for automatic balancing, which moves nothing to a server that has just
   * started and may stop again. Commands use {@link Limits#atOnce}.
   */
  static Limits limits(CoordinatorTables tables) {
    Limits limits = ClusterLimits.policy(tables);
    return tables.without(ServerFeatures.MOVES).isEmpty() ? limits : limits.leadersOnly();
  }

  /** Whether the cluster state is complete, which takes a moment after a leader change. */
  static boolean hasHeard(Coordinator.Reign reign, CoordinatorTables tables) {
    return reign.reports().areOfAll(tables.servers())
        || reign.reports().since().compareTo(HEARD_MIN) >= 0;
  }

  /**
   * Returns the cluster state, including all steps in flight and the groups that must not be
   * changed now.
   */
  static ClusterPicture picture(Coordinator.Reign reign, CoordinatorTables tables) {
    BalanceCourse course = reign.balance();
    course.see(reign.reports().picture(tables, List.of()));
    Map<GroupId, Step> underWay = new LinkedHashMap<>();
    course.underWay().forEach(step -> underWay.put(step.group(), step));
    tables.runningMoves().stream()
        .map(ReplicaMoves::step)
        .forEach(step -> underWay.put(step.group(), step));
    ClusterPicture picture = reign.reports().picture(tables, List.copyOf(underWay.values()));
    Set<Integer> old = tables.without(ServerFeatures.BALANCE);
    Set<GroupId> resting =
        new HashSet<>(course.resting(urgent(picture, ClusterLimits.policy(tables))));
    picture.groups().stream()
        .filter(group -> group.leader() != null && old.contains(group.leader().value()))
        .forEach(group -> resting.add(group.id()));
    return picture.with(resting);
  }

  /** The groups with a replica on a server that is leaving or lost. */
  private static Set<GroupId> urgent(ClusterPicture picture, Limits limits) {
    Set<ServerId> staying =
        picture.servers().stream()
            .filter(
                server -> !server.leaving() && server.silentFor().compareTo(limits.lostAfter()) < 0)
            .map(ClusterPicture.Server::id)
            .collect(Collectors.toSet());
    return picture.groups().stream()
        .filter(group -> !staying.containsAll(group.members()))
        .map(ClusterPicture.Group::id)
        .collect(Collectors.toSet());
  }

  @CanIgnoreReturnValue
  private CompletableFuture<?> begin(Coordinator.Reign reign, CoordinatorTables tables, Step step) {
    log.info("group {}: {}", step.group(), step);
    CompletableFuture<?> outcome = carryOut(reign, tables, step);
    reign.balance().begin(step, clock.now(), outcome);
    return outcome;
  }

  private CompletableFuture<?> carryOut(
      Coordinator.Reign reign, CoordinatorTables tables, Step step) {
    if (step instanceof MoveLeader move) {
      SteerRequest request =
          SteerRequest.newBuilder()
              .setGroup(move.group().value())
              .setLead(server(tables, move.to()))
              .build();
      return steering.ask(move.group(), request, Deadline.in(STEP_MAX));
    }
    BalanceStep.Builder move = BalanceCourse.describe(step);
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
  CompletableFuture<CoordinateReply> handle(Coordinator.Reign reign, BalanceRequest request) {
    // Run on the job thread, because planning is slow.
    return coordinator.read().thenComposeAsync(tables -> handle(reign, tables, request), thread);
  }

  private CompletableFuture<CoordinateReply> handle(
      Coordinator.Reign reign, CoordinatorTables tables, BalanceRequest request) {
    if (!hasHeard(reign, tables)) {
      return busy("the coordinator's leader has just changed: try again");
    }
    return switch (request.getKind()) {
      case SHOW -> CompletableFuture.completedFuture(BalanceReplies.of(reign, tables));
      case RUN -> {
        reign.balance().run();
        wake();
        yield CompletableFuture.completedFuture(BalanceReplies.of(reign, tables));
      }
      case PAUSE -> pause(reign, tables, true);
      case RESUME -> pause(reign, tables, false);
      case LEAD ->
          lead(reign, tables, new GroupId(request.getGroup()), new ServerId(request.getServer()));
      case UNRECOGNIZED ->
          RefusalReply.refused(Refusal.BAD_REQUEST, "this metaserver does not support the request");
    };
  }

  private CompletableFuture<CoordinateReply> pause(
      Coordinator.Reign reign, CoordinatorTables tables, boolean paused) {
    Set<Integer> old = tables.without(ServerFeatures.BALANCE);
    if (!old.isEmpty()) {
      return refused(
          "some metaservers run an older version that does not support this: upgrade " + old);
    }
    SetBalancing.Builder set = SetBalancing.newBuilder().setPaused(paused);
    return coordinator
        .propose(reign, CoordinatorChange.newBuilder().setSetBalancing(set))
        .thenApplyAsync(outcome -> BalanceReplies.of(reign, coordinator.tables()), thread);
  }

  private CompletableFuture<CoordinateReply> lead(
      Coordinator.Reign reign, CoordinatorTables tables, GroupId id, ServerId to) {
    ClusterPicture picture = reign.reports().picture(tables, List.of());
    reign.balance().see(picture);
    ClusterPicture.Group group =
        picture.groups().stream().filter(one -> one.id().equals(id)).findFirst().orElse(null);
    if (group == null) {
      return refused("there is no group " + id + ": 'curvefs balance status' shows them");
    }
    if (!group.members().contains(to)) {
      return refused(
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
      return CompletableFuture.completedFuture(BalanceReplies.of(reign, tables));
    }
    if (tables.without(ServerFeatures.BALANCE).contains(from.value())) {
      return refused(
          ("server %s leads group %s, and its version does not support leader transfer:"
                  + " upgrade it")
              .formatted(from, id));
    }
    CompletableFuture<?> outcome = reign.balance().leading(id, to); // set if the request is a retry
    if (outcome == null) {
      if (reign.balance().isChanging(id)) {
        return busy("group " + id + " is being moved: try again");
      }
      outcome = begin(reign, tables, new MoveLeader(id, from, to, "asked for"));
    }
    return outcome.thenApplyAsync(done -> BalanceReplies.of(reign, coordinator.tables()), thread);
  }

  private static CompletableFuture<CoordinateReply> refused(String why) {
    return RefusalReply.refused(Refusal.WRONG_STATE, why);
  }

  /** Fails with BUSY, which clients retry for a while. */
  private static CompletableFuture<CoordinateReply> busy(String why) {
    return RefusalReply.refused(Refusal.BUSY, why);
  }
}
