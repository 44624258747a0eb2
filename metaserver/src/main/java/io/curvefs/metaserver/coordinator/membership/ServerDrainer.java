package io.curvefs.metaserver.coordinator.membership;

import io.curvefs.error.ErrorCode;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.BalanceThresholds;
import io.curvefs.metaserver.balance.Balancer;
import io.curvefs.metaserver.balance.ClusterPlacementState;
import io.curvefs.metaserver.balance.ClusterPlacementState.GroupView;
import io.curvefs.metaserver.balance.ClusterPlacementState.ServerView;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.proto.BalanceStep;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.DrainServerReply;
import io.curvefs.proto.DrainServerRequest;
import io.curvefs.proto.RemoveServer;
import io.curvefs.proto.ReplicaMove;
import io.curvefs.proto.SetDraining;
import io.curvefs.runtime.rpc.RpcErrors;
import java.io.IOException;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;

/**
 * Drains metaservers: the balancing policy moves their replicas elsewhere, and they are then
 * removed from the cluster. Thread-safe.
 */
public final class ServerDrainer {
  private static final Duration REMOVE_TIMEOUT = Duration.ofSeconds(20);

  private final Coordinator coordinator;
  private final ServerJoinLeaveHandler membership;
  private final ReplicaMover moves;

  public ServerDrainer(Coordinator coordinator, ReplicaMover moves) {
    this.moves = moves;
    this.coordinator = coordinator;
    this.membership = new ServerJoinLeaveHandler(coordinator);
  }

  /**
   * Returns a cluster state in which only groups with a replica on a leaving server may be changed.
   */
  static ClusterPlacementState restrictToDrains(ClusterPlacementState picture) {
    Set<ServerId> leaving =
        picture.servers().stream()
            .filter(ServerView::leaving)
            .map(ServerView::id)
            .collect(Collectors.toSet());
    Set<RaftGroupId> frozenGroups = new HashSet<>(picture.frozenGroups());
    picture.groups().stream()
        .filter(group -> group.members().stream().noneMatch(leaving::contains))
        .forEach(group -> frozenGroups.add(group.id()));
    return picture.with(frozenGroups);
  }

  /** Removes the leaving servers that have no replicas left. */
  void removeDrained(LeaderTerm leaderTerm, CoordinatorTables tables) throws IOException {
    for (int server : tables.cluster().getDrainingServersList()) {
      if (replicas(tables, server) == 0) {
        coordinator.await(
            membership.remove(leaderTerm, RemoveServer.newBuilder().setId(server).build()),
            REMOVE_TIMEOUT);
      }
    }
  }

  /** Counts the groups that have, or are adding, a replica on a server. */
  private static long replicas(CoordinatorTables tables, int server) {
    Set<Integer> groups = new HashSet<>(tables.groupsOf(server));
    tables.runningMoves().stream()
        .filter(move -> move.getAdd() == server)
        .forEach(move -> groups.add(move.getGroup()));
    return groups.size();
  }

  public CompletableFuture<CoordinateReply> handle(
      LeaderTerm leaderTerm, DrainServerRequest request) {
    return coordinator.read(
        tables -> {
          if (!BalanceStepExecutor.hasAllReports(leaderTerm, tables)) {
            return RpcErrors.failedWith(
                ErrorCode.BUSY, "the coordinator's leader has just changed: try again");
          }
          int id = request.getId();
          boolean isLeaving = tables.cluster().getDrainingServersList().contains(id);
          if (request.getKeep()) {
            return isLeaving
                ? setDraining(leaderTerm, id, false)
                : drainStatus(leaderTerm, tables, id);
          }
          if (request.getLost() && isResponsive(leaderTerm, tables, id)) {
            return RpcErrors.failedWith(
                ErrorCode.WRONG_STATE,
                "metaserver %s is responding, so it is not lost: use 'curvefs cluster remove %s'"
                    .formatted(id, id));
          }
          if (tables.server(id) == null || replicas(tables, id) == 0) {
            return membership
                .remove(leaderTerm, RemoveServer.newBuilder().setId(id).build())
                .thenApply(removed -> reply(DrainServerReply.newBuilder().setRemoved(true)));
          }
          return isLeaving ? drainStatus(leaderTerm, tables, id) : begin(leaderTerm, tables, id);
        });
  }

  private static boolean isResponsive(LeaderTerm leaderTerm, CoordinatorTables tables, int id) {
    return leaderTerm.reports().servers(tables).stream()
        .filter(server -> server.id().value() == id)
        .anyMatch(
            server ->
                server.silentFor().compareTo(BalanceLimitsHandler.policy(tables).silentAfter())
                    < 0);
  }

  private CompletableFuture<CoordinateReply> begin(
      LeaderTerm leaderTerm, CoordinatorTables tables, int id) {
    ClusterPlacementState picture = leaderTerm.reports().picture(tables, List.of());
    BalanceThresholds limits = BalanceStepExecutor.limits(tables);
    String problem = placementProblem(picture, limits, id);
    return problem.isEmpty()
        ? setDraining(leaderTerm, id, true)
        : RpcErrors.failedWith(
            ErrorCode.WRONG_STATE, problem + ": start another metaserver with --join first");
  }

  /** Returns why the server's replicas cannot be moved, or an empty string if they can. */
  private static String placementProblem(
      ClusterPlacementState picture, BalanceThresholds limits, int id) {
    List<RaftGroupId> groups = Balancer.groupsWithoutReplacement(picture, limits, new ServerId(id));
    return groups.isEmpty()
        ? ""
        : "no other metaserver can take the replicas of metaserver %s (groups %s)"
            .formatted(
                id, groups.stream().map(RaftGroupId::toString).collect(Collectors.joining(", ")));
  }

  private CompletableFuture<CoordinateReply> setDraining(
      LeaderTerm leaderTerm, int id, boolean leaving) {
    return coordinator
        .propose(
            leaderTerm,
            CoordinatorChange.newBuilder()
                .setSetDraining(SetDraining.newBuilder().setId(id).setDraining(leaving)))
        .thenCompose(
            outcome ->
                outcome.getKind() == CoordinatorOutcome.Kind.DONE
                    ? drainStatus(leaderTerm, coordinator.tables(), id)
                    : RpcErrors.failedWith(
                        ErrorCode.NO_MEMBER, "metaserver " + id + " is no longer in the cluster"));
  }

  private CompletableFuture<CoordinateReply> drainStatus(
      LeaderTerm leaderTerm, CoordinatorTables tables, int id) {
    return CompletableFuture.completedFuture(
        reply(
            DrainServerReply.newBuilder()
                .setReplicas((int) replicas(tables, id))
                .addAllCopies(leaderTerm.reports().copies())
                .setProblem(obstacle(leaderTerm, tables, id))));
  }

  /** What the drain of a server is waiting for; empty if nothing blocks it. */
  private String obstacle(LeaderTerm leaderTerm, CoordinatorTables tables, int id) {
    ClusterPlacementState picture = leaderTerm.reports().picture(tables, List.of());
    BalanceThresholds limits = BalanceStepExecutor.limits(tables);
    List<GroupView> groups =
        picture.groups().stream()
            .filter(group -> group.members().contains(new ServerId(id)))
            .toList();
    String leaderless =
        groups.stream()
            .filter(group -> group.leader() == null)
            .map(group -> group.id().toString())
            .collect(Collectors.joining(", "));
    if (!leaderless.isEmpty()) {
      return "no leader in groups "
          + leaderless
          + ": 'curvefs cluster' shows which servers are down";
    }
    String silent =
        picture.servers().stream()
            .filter(server -> server.id().value() != id && !server.leaving())
            .filter(server -> server.silentFor().compareTo(limits.silentAfter()) >= 0)
            .map(server -> server.id().toString())
            .collect(Collectors.joining(", "));
    String heartbeats = silent.isEmpty() ? "" : "no heartbeat from metaserver " + silent;
    String placementProblem = placementProblem(picture, limits, id);
    if (!placementProblem.isEmpty()) {
      return heartbeats.isEmpty() ? placementProblem : placementProblem + ": " + heartbeats;
    }
    boolean isMoving = false;
    for (GroupView group : groups) {
      ReplicaMove move = tables.move(group.id().value());
      BalanceStep failed = leaderTerm.balance().lastFailure(group.id());
      if (move != null && move.getState() == ReplicaMove.State.RUNNING) {
        String problem = moves.withStallReason(move).getProblem();
        if (!problem.isEmpty()) {
          return "the move of group %s is stalled: %s".formatted(group.id(), problem);
        }
        isMoving = true;
      } else if (failed != null) {
        return "the %s of group %s failed and will be retried shortly: %s"
            .formatted(
                failed.getKind() == BalanceStep.Kind.LEADER ? "leader transfer" : "move",
                group.id(),
                failed.getProblem());
      }
    }
    if (isMoving) {
      return "";
    }
    return groups.stream()
        .filter(group -> new ServerId(id).equals(group.leader()))
        .filter(
            group ->
                !group.lagging().isEmpty() && group.lagging().size() == group.members().size() - 1)
        .map(
            group ->
                "the followers of group %s must catch up before one can lead it"
                    .formatted(group.id()))
        .findFirst()
        .orElse(heartbeats);
  }

  private static CoordinateReply reply(DrainServerReply.Builder reply) {
    return CoordinateReply.newBuilder().setDrain(reply).build();
  }
}
