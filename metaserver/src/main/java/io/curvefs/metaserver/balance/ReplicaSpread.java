package io.curvefs.metaserver.balance;

import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.ClusterPicture.Group;
import io.curvefs.metaserver.balance.ClusterPicture.Server;
import io.curvefs.metaserver.balance.Step.MoveReplica;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * Plans replica moves so that all servers have about the same operations/s, inodes and bytes. This
 * also gives {@link LeaderSpread} the members it needs: leaders can be spread only where replicas
 * are.
 *
 * <p>Servers close to the mean are ignored. A step must reduce the sum of the squared loads by a
 * fraction, {@link Limits#replicaGainMin}, of the load it moves, so the process terminates under
 * constant load.
 */
record ReplicaSpread(Cluster cluster, ReplicaLoads loads, UnderWay underWay) {
  /** Minimum number of the least loaded servers per zone that are considered as targets. */
  private static final int TARGETS_MIN = 4;

  /** In a large zone, one in this many servers is considered instead. */
  private static final int TARGETS_PART = 8;

  /** Number of members needed to tolerate one failure. */
  private static final int SAFE = 3;

  private record Move(Group group, ServerId from, ServerId to, double gain) {}

  void begin() {
    List<ServerId> targets = targets();
    List<Move> moves = new ArrayList<>();
    for (Group group : cluster.groups()) {
      if (!group.id().equals(Cluster.COORDINATOR)
          && !underWay.changes(group.id())
          && isSafe(group)
          && cluster.isWhole(group)) {
        consider(group, targets, moves);
      }
    }
    moves.sort(
        Comparator.comparingDouble(Move::gain)
            .reversed()
            .thenComparing(move -> move.group().id().value())
            .thenComparing(move -> move.to().value()));
    for (Move move : moves) {
      if (!underWay.changes(move.group().id())
          && !underWay.movesReplica(move.from())
          && !underWay.movesReplica(move.to())
          && isLegal(move.group(), move.from(), move.to())) {
        String reason = reason(move.from(), move.to());
        underWay.begin(new MoveReplica(move.group().id(), move.from(), move.to(), reason));
      }
    }
  }

  /**
   * Whether the group has enough replicas to be moved. Spreading single replicas over more servers
   * would make the failure of any of them lose data.
   */
  private boolean isSafe(Group group) {
    return group.members().size() >= Math.min(SAFE, cluster.limits().replicas());
  }

  private List<ServerId> targets() {
    Map<String, List<Server>> zones =
        cluster.servers().stream()
            .filter(server -> cluster.isSettled(server.id()))
            .filter(server -> !underWay.movesReplica(server.id()))
            .sorted(Comparator.comparingDouble(server -> loads.sum(server.id())))
            .collect(Collectors.groupingBy(Server::zone, TreeMap::new, Collectors.toList()));
    List<ServerId> targets = new ArrayList<>();
    for (List<Server> zone : zones.values()) {
      int count = Math.max(TARGETS_MIN, zone.size() / TARGETS_PART);
      zone.stream().limit(count).forEach(server -> targets.add(server.id()));
    }
    return targets;
  }

  private void consider(Group group, List<ServerId> targets, List<Move> moves) {
    double[] load = loads.of(group);
    for (ServerId from : group.members()) {
      if (Cluster.mayGo(group, from) && cluster.isHome(from) && !underWay.movesReplica(from)) {
        double[] much = loads.of(from);
        for (ServerId to : targets) {
          double gain = gain(load, much, loads.of(to));
          if (gain > 0) {
            moves.add(new Move(group, from, to, gain));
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

  private boolean isLegal(Group group, ServerId from, ServerId to) {
    Server server = cluster.server(to);
    return server != null
        && !group.members().contains(to)
        && cluster.hasRoom(server, group.load().bytes())
        && cluster.apart(group.after(new MoveReplica(group.id(), from, to, "")).members())
            >= cluster.apart(group.members());
  }

  /** Describes a move by the measure in which the two servers differ most. */
  private String reason(ServerId from, ServerId to) {
    double[] much = loads.of(from);
    double[] little = loads.of(to);
    int most = 0;
    for (int i = 1; i < much.length; i++) {
      most = much[i] - little[i] > much[most] - little[most] ? i : most;
    }
    return String.format(
        Locale.ROOT,
        "server %s has %.1f times the mean of %s, server %s %.1f times",
        from,
        much[most],
        ReplicaLoads.MEASURES[most],
        to,
        little[most]);
  }
}
