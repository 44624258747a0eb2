package io.curvefs.metaserver.coordinator.membership;

import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.BalanceThresholds;
import io.curvefs.metaserver.balance.Balancer;
import io.curvefs.metaserver.balance.ClusterPlacementState;
import io.curvefs.metaserver.balance.ClusterPlacementState.GroupView;
import io.curvefs.metaserver.balance.LoadSpread;
import io.curvefs.metaserver.balance.PartitionHalves;
import io.curvefs.metaserver.balance.RebalanceStep.CreateGroup;
import io.curvefs.metaserver.balance.RunPlan;
import io.curvefs.metaserver.coordinator.leader.BalanceStepTracker;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.proto.BalanceReply;
import io.curvefs.proto.BalanceRequest;
import io.curvefs.proto.BalanceStep;
import io.curvefs.proto.Cluster;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.GroupBalance;
import io.curvefs.proto.GroupSplit;
import io.curvefs.proto.ReplicaMove;
import io.curvefs.proto.ServerBalance;
import io.curvefs.proto.Timestamp;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.DoubleSummaryStatistics;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.function.ToDoubleFunction;
import java.util.stream.Collectors;

/**
 * Builds the cluster report that 'curvefs balance' shows.
 *
 * @param splitProblem why the running split has not finished yet; may be empty
 */
record BalanceReportBuilder(
    Coordinator.LeaderTerm reign,
    CoordinatorTables tables,
    BalanceRunner runs,
    String splitProblem) {
  private static final int HISTORY_MAX = 100;

  CoordinateReply build(BalanceRequest request) {
    BalanceStepTracker progress = reign.balance();
    ClusterPlacementState picture = BalanceStepExecutor.clusterState(reign, tables);
    RunPlan plan = runs.plan(tables, picture, request.getMaySplit());
    if (request.getRemembersPlan()) {
      runs.remember(plan, picture, request.getMaySplit());
    }
    BalanceReply.Builder reply =
        BalanceReply.newBuilder()
            .addAllInProgress(inFlight(progress))
            .addAllHistory(history(progress))
            .addAllCopies(reign.reports().copies())
            .setRunning(runs.isRunning())
            .setRunEnded(runs.hasEnded())
            .setSettled(isSettled(picture))
            .addAllDeviations(runs.deviations())
            .addAllFailed(progress.failed());
    addPlan(reply, plan, picture);
    Cluster cluster = tables.cluster();
    if (cluster.hasBalancingPaused()) {
      reply.setPaused(cluster.getBalancingPaused());
    }
    BalanceThresholds limits = BalanceStepExecutor.limits(tables);
    reply.setReplicas(limits.replicas()).setLostMillis(limits.lostAfter().toMillis());
    for (GroupView group : picture.groups()) {
      reply.addGroups(describe(group));
      if (group.id().value() == request.getGroup()) {
        PartitionHalves.byInodes(group.load().partitions())
            .forEach(partition -> reply.addHalf(BalanceStepExecutor.partitionId(partition.key())));
      }
    }
    return CoordinateReply.newBuilder().setBalance(reply).build();
  }

  private boolean isSettled(ClusterPlacementState picture) {
    return !runs.isRunning()
        && picture.inFlight().isEmpty()
        && ClusterExpander.pendingGroups(picture, tables) == 0
        && Balancer.plan(picture, BalanceStepExecutor.limits(tables).withoutMinimumUptime())
            .isEmpty();
  }

  private void addPlan(BalanceReply.Builder reply, RunPlan plan, ClusterPlacementState picture) {
    plan.steps().forEach(step -> reply.addPlanned(BalanceStepTracker.describe(step)));
    List<ServerBalance> servers = servers(picture, picture.after(plan.steps()));
    long newGroups = plan.steps().stream().filter(CreateGroup.class::isInstance).count();
    reply
        .addAllServers(servers)
        .setSpread(spread(servers, ServerBalance::getOperations))
        .setSpreadPlanned(spread(servers, ServerBalance::getOperationsPlanned))
        .setGroupsPlanned((int) newGroups + ClusterExpander.startingGroups(picture, tables))
        .addAllObstacles(obstacles(plan))
        .addAllWarnings(plan.warnings());
    if (plan.hasSplits()) {
      reply.addAllWithoutSplits(servers(picture, plan.withoutSplits()));
    }
  }

  /** Returns one sentence for all groups that have the same obstacle. */
  private static List<String> obstacles(RunPlan plan) {
    Map<String, SortedSet<Integer>> groups = new LinkedHashMap<>();
    plan.obstacles()
        .forEach(
            (group, why) -> groups.computeIfAbsent(why, any -> new TreeSet<>()).add(group.value()));
    return groups.entrySet().stream()
        .map(
            same ->
                "cannot split %s %s: %s"
                    .formatted(
                        same.getValue().size() == 1 ? "group" : "groups",
                        same.getValue().stream()
                            .map(String::valueOf)
                            .collect(Collectors.joining(", ")),
                        same.getKey()))
        .toList();
  }

  private static double spread(List<ServerBalance> servers, ToDoubleFunction<ServerBalance> load) {
    DoubleSummaryStatistics all = servers.stream().mapToDouble(load).summaryStatistics();
    return new LoadSpread(all.getMax(), all.getAverage()).ratio();
  }

  private List<ServerBalance> servers(ClusterPlacementState now, ClusterPlacementState then) {
    List<ServerBalance> servers = new ArrayList<>();
    for (ClusterPlacementState.ServerView server : reign.reports().servers(tables)) {
      ServerId id = server.id();
      List<GroupView> has = hostedBy(now, id);
      List<GroupView> leads = ledBy(now, id);
      List<GroupView> willLead = ledBy(then, id);
      servers.add(
          ServerBalance.newBuilder()
              .setServer(id.value())
              .setGroups(has.size())
              .setLeaders(leads.size())
              .setLeadersPlanned(willLead.size())
              .setOperations(operations(leads))
              .setOperationsPlanned(operations(willLead))
              .setInodes(inodes(has))
              .setInodesPlanned(inodes(hostedBy(then, id)))
              .setLedInodes(inodes(leads))
              .setLedInodesPlanned(inodes(willLead))
              .setBytes(reign.reports().replicaBytes(id))
              .setDiskBytes(server.diskBytes())
              .setDiskFreeBytes(server.diskFreeBytes())
              .setZone(server.zone())
              .setUpMillis(server.upFor().toMillis())
              .setHeartbeatAgeMillis(server.silentFor().toMillis())
              .setAwaitingHeartbeat(!reign.reports().hasReported(id))
              .setDraining(server.leaving())
              .build());
    }
    return servers;
  }

  private static GroupBalance describe(GroupView group) {
    return GroupBalance.newBuilder()
        .setGroup(group.id().value())
        .setLeader(group.leader() == null ? 0 : group.leader().value())
        .addAllServers(group.members().stream().map(ServerId::value).toList())
        .addAllBehind(group.lagging().stream().map(ServerId::value).sorted().toList())
        .setInodes(group.load().inodes())
        .setBytes(group.load().bytes())
        .setOperations(group.load().operationsPerSecond())
        .build();
  }

  private static List<GroupView> hostedBy(ClusterPlacementState picture, ServerId server) {
    return picture.groups().stream().filter(group -> group.members().contains(server)).toList();
  }

  private static long inodes(List<GroupView> groups) {
    return groups.stream().mapToLong(group -> group.load().inodes()).sum();
  }

  private static List<GroupView> ledBy(ClusterPlacementState picture, ServerId server) {
    return picture.groups().stream().filter(group -> server.equals(group.leader())).toList();
  }

  /** Rounded as the commands print it, so that every ratio follows from the printed figures. */
  private static double operations(List<GroupView> groups) {
    double sum = groups.stream().mapToDouble(group -> group.load().operationsPerSecond()).sum();
    return Math.rint(10 * sum) / 10;
  }

  /** Returns the steps that this leader started, and the moves and splits in the tables. */
  private List<BalanceStep> inFlight(BalanceStepTracker progress) {
    Map<Integer, BalanceStep> steps = new LinkedHashMap<>();
    progress.describeRunning().forEach(step -> steps.put(step.getGroup(), step));
    tables.runningMoves().forEach(move -> steps.putIfAbsent(move.getGroup(), describe(move)));
    GroupSplit split = tables.runningSplit();
    if (split != null) {
      BalanceStep step = steps.getOrDefault(split.getParent(), describe(split));
      steps.put(split.getParent(), step.toBuilder().setProblem(splitProblem).build());
    }
    return List.copyOf(steps.values());
  }

  private List<BalanceStep> history(BalanceStepTracker progress) {
    List<BalanceStep> all = new ArrayList<>(progress.history());
    Set<Integer> ownSplits =
        all.stream()
            .filter(step -> step.getKind() == BalanceStep.Kind.SPLIT && step.getProblem().isEmpty())
            .map(BalanceStep::getGroup)
            .collect(Collectors.toSet());
    tables.splits().stream()
        .filter(split -> split.getDone() && !ownSplits.contains(split.getParent()))
        .forEach(split -> all.add(describe(split)));
    tables.moves().stream()
        .filter(move -> move.getState() != ReplicaMove.State.RUNNING)
        .forEach(move -> all.add(describe(move)));
    all.sort(Comparator.comparing(step -> instant(step.getBegun())));
    return all.subList(Math.max(0, all.size() - HISTORY_MAX), all.size());
  }

  private static BalanceStep describe(GroupSplit split) {
    return BalanceStepTracker.describe(BalanceStepExecutor.step(split))
        .setBegun(split.getBegun())
        .build();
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
