package io.curvefs.metaserver.coordinator;

import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.Balancer;
import io.curvefs.metaserver.balance.ClusterPicture;
import io.curvefs.metaserver.balance.Limits;
import io.curvefs.metaserver.balance.Step;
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
final class BalanceReplies {
  private static final int HISTORY_MAX = 100;

  private BalanceReplies() {}

  static CoordinateReply of(Coordinator.Reign reign, CoordinatorTables tables) {
    BalanceCourse course = reign.balance();
    ClusterPicture picture = BalanceJobs.picture(reign, tables);
    Balancer.Forecast forecast = Balancer.forecast(picture, BalanceJobs.limits(tables).atOnce());
    List<Step> planned = forecast.steps();
    ClusterPicture then = picture.after(planned);
    BalanceReply.Builder reply =
        BalanceReply.newBuilder()
            .addAllPlanned(
                planned.stream().map(step -> BalanceCourse.describe(step).build()).toList())
            .addAllUnderWay(underWay(course, tables))
            .addAllHistory(history(course, tables))
            .setSpread(forecast.before().ratio())
            .setSpreadPlanned(forecast.after().ratio())
            .setRunning(course.isRunning())
            .addAllFailed(course.failed());
    Cluster cluster = tables.cluster();
    if (cluster.hasBalancingPaused()) {
      reply.setPaused(cluster.getBalancingPaused());
    }
    Limits limits = BalanceJobs.limits(tables);
    if (limits.movesReplicas()) {
      reply.setReplicas(limits.replicas()).setLostMillis(limits.lostAfter().toMillis());
    }
    for (ClusterPicture.Server server : reign.reports().servers(tables)) {
      ServerId id = server.id();
      List<ClusterPicture.Group> has =
          picture.groups().stream().filter(group -> group.members().contains(id)).toList();
      List<ClusterPicture.Group> leads = ledBy(picture, id);
      List<ClusterPicture.Group> willLead = ledBy(then, id);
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
              .setSilentMillis(server.silentFor().toMillis())
              .setUnheard(!reign.reports().areOf(id))
              .setLeaving(server.leaving()));
    }
    // Report the actual placement, without the planner's adjustments.
    for (ClusterPicture.Group group : reign.reports().picture(tables, List.of()).groups()) {
      reply.addGroups(
          GroupBalance.newBuilder()
              .setGroup(group.id().value())
              .setLeader(group.leader() == null ? 0 : group.leader().value())
              .addAllServers(group.members().stream().map(ServerId::value).toList())
              .addAllBehind(group.behind().stream().map(ServerId::value).sorted().toList())
              .setOperations(group.load().operationsPerSecond()));
    }
    return CoordinateReply.newBuilder().setBalance(reply).build();
  }

  private static List<ClusterPicture.Group> ledBy(ClusterPicture picture, ServerId server) {
    return picture.groups().stream().filter(group -> server.equals(group.leader())).toList();
  }

  private static double operations(List<ClusterPicture.Group> groups) {
    return groups.stream().mapToDouble(group -> group.load().operationsPerSecond()).sum();
  }

  /**
   * Returns the steps that this leader started, plus replica moves started earlier or by a command.
   */
  private static List<BalanceStep> underWay(BalanceCourse course, CoordinatorTables tables) {
    List<BalanceStep> told = course.told();
    Set<Integer> groups = told.stream().map(BalanceStep::getGroup).collect(Collectors.toSet());
    return Stream.concat(
            told.stream(),
            tables.runningMoves().stream()
                .filter(move -> !groups.contains(move.getGroup()))
                .map(BalanceReplies::told))
        .toList();
  }

  private static List<BalanceStep> history(BalanceCourse course, CoordinatorTables tables) {
    List<BalanceStep> all =
        Stream.concat(
                course.history().stream(),
                tables.moves().stream()
                    .filter(move -> move.getState() != ReplicaMove.State.RUNNING)
                    .map(BalanceReplies::told))
            .sorted(Comparator.comparing(step -> instant(step.getBegun())))
            .toList();
    return all.subList(Math.max(0, all.size() - HISTORY_MAX), all.size());
  }

  private static BalanceStep told(ReplicaMove move) {
    BalanceStep.Builder told =
        BalanceCourse.describe(ReplicaMoves.step(move))
            .setBegun(move.getBegun())
            .setProblem(move.getProblem());
    return move.hasEnded()
        ? told.setMillis(
                Duration.between(instant(move.getBegun()), instant(move.getEnded())).toMillis())
            .build()
        : told.build();
  }

  private static Instant instant(Timestamp time) {
    return Instant.ofEpochSecond(time.getSeconds(), time.getNanos());
  }
}
