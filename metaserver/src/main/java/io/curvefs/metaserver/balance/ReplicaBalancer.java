package io.curvefs.metaserver.balance;

import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.ClusterPlacementState.GroupView;
import io.curvefs.metaserver.balance.ClusterPlacementState.ServerView;
import io.curvefs.metaserver.balance.RebalanceStep.MoveReplica;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * Plans replica moves so that all servers have about the same operations/s, inodes and bytes. This
 * also gives {@link LeaderBalancer} the members it needs: leaders can be spread only where replicas
 * are.
 *
 * <p>Servers close to the mean are ignored. A step must reduce the sum of the squared loads by a
 * fraction, {@link BalanceThresholds#replicaGainMin}, of the load it moves, so the process
 * terminates under constant load. It must also not raise the {@link ServerShares#excess}.
 */
record ReplicaBalancer(
    BalanceModel cluster,
    ReplicaLoads loads,
    ServerShares shares,
    InFlightRebalanceSteps inFlight) {
  /** Minimum number of the least loaded servers per zone that are considered as targets. */
  private static final int TARGETS_MIN = 4;

  /** In a large zone, one in this many servers is considered instead. */
  private static final int TARGETS_PART = 8;

  private record CandidateMove(GroupView group, ServerId from, ServerId to, double gain) {}

  void begin() {
    List<ServerId> targets = targets();
    List<CandidateMove> moves = new ArrayList<>();
    for (GroupView group : cluster.groups()) {
      if (!group.id().equals(BalanceModel.COORDINATOR)
          && !inFlight.isChanging(group.id())
          && cluster.isSafeToMove(group)
          && cluster.isHealthy(group)) {
        consider(group, targets, moves);
      }
    }
    moves.sort(
        Comparator.comparingDouble(CandidateMove::gain)
            .reversed()
            .thenComparing(move -> move.group().load().inodes())
            .thenComparing(move -> move.group().id().value())
            .thenComparing(move -> move.to().value()));
    for (CandidateMove move : moves) {
      if (!inFlight.isChanging(move.group().id())
          && !inFlight.movesReplica(move.from())
          && !inFlight.movesReplica(move.to())
          && cluster.canMove(move.group(), move.from(), move.to(), 0)
          && shares.replaceUnlessWorse(move.group(), move.group().moved(move.from(), move.to()))) {
        String reason = reason(move.from(), move.to());
        inFlight.begin(new MoveReplica(move.group().id(), move.from(), move.to(), reason));
      }
    }
  }

  private List<ServerId> targets() {
    Map<String, List<ServerView>> zones =
        cluster.servers().stream()
            .filter(server -> cluster.isStable(server.id()))
            .filter(server -> !inFlight.movesReplica(server.id()))
            .sorted(Comparator.comparingDouble(server -> loads.sum(server.id())))
            .collect(Collectors.groupingBy(ServerView::zone, TreeMap::new, Collectors.toList()));
    List<ServerId> targets = new ArrayList<>();
    for (List<ServerView> zone : zones.values()) {
      int count = Math.max(TARGETS_MIN, zone.size() / TARGETS_PART);
      zone.stream().limit(count).forEach(server -> targets.add(server.id()));
    }
    return targets;
  }

  private void consider(GroupView group, List<ServerId> targets, List<CandidateMove> moves) {
    double[] load = loads.of(group);
    for (ServerId from : group.members()) {
      if (BalanceModel.canMoveReplica(group, from)
          && cluster.canKeepReplicas(from)
          && !inFlight.movesReplica(from)) {
        double[] sourceLoad = loads.of(from);
        for (ServerId to : targets) {
          double gain = gain(load, sourceLoad, loads.of(to));
          if (gain > 0) {
            moves.add(new CandidateMove(group, from, to, gain));
          }
        }
      }
    }
  }

  private double gain(double[] moved, double[] from, double[] to) {
    double gainMin = cluster.limits().replicaGainMin();
    boolean isUneven = false;
    double gain = 0;
    for (int i = 0; i < moved.length; i++) {
      isUneven |= from[i] > 1 + gainMin || to[i] < 1 - gainMin;
      gain += moved[i] * (from[i] - to[i] - moved[i] - gainMin);
    }
    return isUneven ? gain : 0;
  }

  /** Describes a move by the measure in which the two servers differ most. */
  private String reason(ServerId from, ServerId to) {
    double[] sourceLoad = loads.of(from);
    double[] targetLoad = loads.of(to);
    int most = 0;
    for (int i = 1; i < sourceLoad.length; i++) {
      most = sourceLoad[i] - targetLoad[i] > sourceLoad[most] - targetLoad[most] ? i : most;
    }
    return String.format(
        Locale.ROOT,
        "server %s has %.1f times the mean of %s, server %s %.1f times",
        from,
        sourceLoad[most],
        ReplicaLoads.MEASURES[most],
        to,
        targetLoad[most]);
  }
}
