package io.curvefs.metaserver.coordinator.membership;

import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.BalanceThresholds;
import io.curvefs.metaserver.balance.Balancer;
import io.curvefs.metaserver.balance.ClusterPlacementState;
import io.curvefs.metaserver.balance.ClusterPlacementState.GroupView;
import io.curvefs.metaserver.balance.RebalanceStep;
import io.curvefs.metaserver.coordinator.leader.BalanceStepTracker;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.proto.BalanceReply;
import io.curvefs.proto.BalanceStep;
import io.curvefs.proto.Cluster;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.GroupBalance;
import io.curvefs.proto.ReplicaMove;
import io.curvefs.proto.ServerBalance;
import io.curvefs.proto.Timestamp;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Builds the cluster report that 'curvefs balance' shows. Stateless. */
final class BalanceReportBuilder {
  private static final int HISTORY_MAX = 100;

  private BalanceReportBuilder() {}

  static CoordinateReply of(Coordinator.LeaderTerm reign, CoordinatorTables tables) {
    BalanceStepTracker progress = reign.balance();
    ClusterPlacementState picture = BalanceStepExecutor.clusterState(reign, tables);
    Balancer.Forecast forecast =
        Balancer.forecast(picture, BalanceStepExecutor.limits(tables).withoutMinimumUptime());
    List<RebalanceStep> planned = forecast.steps();
    ClusterPlacementState then = picture.after(planned);
    BalanceReply.Builder reply =
        BalanceReply.newBuilder()
            .addAllPlanned(
                planned.stream().map(step -> BalanceStepTracker.describe(step).build()).toList())
            .addAllInProgress(inFlight(progress, tables))
            .addAllHistory(history(progress, tables))
            .setSpread(forecast.before().ratio())
            .setSpreadPlanned(forecast.after().ratio())
            .setGroupsPlanned(ClusterExpander.pendingGroups(picture, tables))
            .addAllCopies(reign.reports().copies())
            .setRunning(progress.isRunning())
            .addAllFailed(progress.failed());
    Cluster cluster = tables.cluster();
    if (cluster.hasBalancingPaused()) {
      reply.setPaused(cluster.getBalancingPaused());
    }
    BalanceThresholds limits = BalanceStepExecutor.limits(tables);
    if (limits.movesReplicas()) {
      reply.setReplicas(limits.replicas()).setLostMillis(limits.lostAfter().toMillis());
    }
    for (ClusterPlacementState.ServerView server : reign.reports().servers(tables)) {
      ServerId id = server.id();
      List<GroupView> has =
          picture.groups().stream().filter(group -> group.members().contains(id)).toList();
      List<GroupView> leads = ledBy(picture, id);
      List<GroupView> willLead = ledBy(then, id);
      reply.addServers(
          ServerBalance.newBuilder()
              .setServer(id.value())
              .setGroups(has.size())
              .setLeaders(leads.size())
              .setOperations(operations(leads))
              .setLeadersPlanned(willLead.size())
              .setOperationsPlanned(operations(willLead))
              .setZone(server.zone())
              .setInodes(has.stream().mapToLong(group -> group.load().inodes()).sum())
              .setUpMillis(server.upFor().toMillis())
              .setHeartbeatAgeMillis(server.silentFor().toMillis())
              .setAwaitingHeartbeat(!reign.reports().hasReported(id))
              .setDraining(server.leaving()));
    }
    // Report the actual placement, without the planner's adjustments.
    for (GroupView group : reign.reports().picture(tables, List.of()).groups()) {
      reply.addGroups(
          GroupBalance.newBuilder()
              .setGroup(group.id().value())
              .setLeader(group.leader() == null ? 0 : group.leader().value())
              .addAllServers(group.members().stream().map(ServerId::value).toList())
              .addAllBehind(group.lagging().stream().map(ServerId::value).sorted().toList())
              .setInodes(group.load().inodes())
              .setOperations(group.load().operationsPerSecond()));
    }
    return CoordinateReply.newBuilder().setBalance(reply).build();
  }

  private static List<GroupView> ledBy(ClusterPlacementState picture, ServerId server) {
    return picture.groups().stream().filter(group -> server.equals(group.leader())).toList();
  }

  private static double operations(List<GroupView> groups) {
    return groups.stream().mapToDouble(group -> group.load().operationsPerSecond()).sum();
  }

  /**
   * Returns the steps that this leader started, plus replica moves started earlier or by a command.
   */
  private static List<BalanceStep> inFlight(BalanceStepTracker progress, CoordinatorTables tables) {
    List<BalanceStep> described = progress.describeRunning();
    Set<Integer> groups = described.stream().map(BalanceStep::getGroup).collect(Collectors.toSet());
    return Stream.concat(
            described.stream(),
            tables.runningMoves().stream()
                .filter(move -> !groups.contains(move.getGroup()))
                .map(BalanceReportBuilder::describe))
        .toList();
  }

  private static List<BalanceStep> history(BalanceStepTracker progress, CoordinatorTables tables) {
    List<BalanceStep> all =
        Stream.concat(
                progress.history().stream(),
                tables.moves().stream()
                    .filter(move -> move.getState() != ReplicaMove.State.RUNNING)
                    .map(BalanceReportBuilder::describe))
            .sorted(Comparator.comparing(step -> instant(step.getBegun())))
            .toList();
    return all.subList(Math.max(0, all.size() - HISTORY_MAX), all.size());
  }

  private static BalanceStep describe(ReplicaMove move) {
    BalanceStep.Builder described =
        BalanceStepTracker.describe(ReplicaMover.step(move))
            .setBegun(move.getBegun())
            .setProblem(move.getProblem());
    return move.hasEnded()
        ? described
            .setMillis(
                Duration.between(instant(move.getBegun()), instant(move.getEnded())).toMillis())
            .build()
        : described.build();
  }

  private static Instant instant(Timestamp time) {
    return Instant.ofEpochSecond(time.getSeconds(), time.getNanos());
  }
}
