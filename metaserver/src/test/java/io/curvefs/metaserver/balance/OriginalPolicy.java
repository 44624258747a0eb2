package io.curvefs.metaserver.balance;

import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.ClusterPlacementState.GroupView;
import io.curvefs.metaserver.balance.ClusterPlacementState.ServerView;
import io.curvefs.metaserver.balance.RebalanceStep.MoveLeader;
import io.curvefs.metaserver.balance.RebalanceStep.MoveReplica;
import io.curvefs.metaserver.balance.RebalanceStep.RemoveReplica;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * The rules of CurveFS's own coordinator, to measure ours by: it replaces lost replicas, evens out
 * disks and numbers of replicas within each zone, and numbers of leaders; one step of the last two
 * kinds in a round. It does not see load.
 */
final class OriginalPolicy {
  /** Of what a server's metadata may use. */
  private static final double QUOTA_BYTES = 2e12;

  private static final double DISK_DIFFERENCE_MAX = 0.15;

  private OriginalPolicy() {}

  static List<RebalanceStep> plan(ClusterPlacementState picture, BalanceThresholds limits) {
    BalanceModel cluster = new BalanceModel(picture, limits);
    InFlightRebalanceSteps underWay = new InFlightRebalanceSteps(cluster, picture.inFlight());
    recover(cluster, underWay);
    int begun = underWay.started().size();
    moveReplica(cluster, underWay, begun);
    moveLeader(cluster, underWay);
    return List.copyOf(underWay.started());
  }

  private static void recover(BalanceModel cluster, InFlightRebalanceSteps underWay) {
    for (GroupView group : cluster.groups()) {
      List<ServerId> lost = group.members().stream().filter(cluster::isLost).toList();
      if (lost.isEmpty() || !cluster.hasMajority(group.members())) {
        continue;
      }
      ServerId from = lost.get(0);
      if (group.members().size() > cluster.limits().replicas()) {
        underWay.begin(new RemoveReplica(group.id(), from, "offline"));
        continue;
      }
      List<String> zones =
          group.members().stream()
              .filter(member -> !member.equals(from))
              .map(member -> cluster.server(member).zone())
              .toList();
      cluster.servers().stream()
          .filter(server -> cluster.isResponsive(server.id()) && !server.leaving())
          .filter(server -> !group.members().contains(server.id()))
          .filter(server -> !zones.contains(server.zone()))
          .filter(server -> !underWay.movesReplica(server.id()))
          .max(Comparator.comparingLong(ServerView::diskFreeBytes))
          .ifPresent(to -> underWay.begin(new MoveReplica(group.id(), from, to.id(), "offline")));
    }
  }

  private static void moveReplica(
      BalanceModel cluster, InFlightRebalanceSteps underWay, int begun) {
    Map<String, List<ServerView>> zones =
        cluster.servers().stream()
            .filter(server -> cluster.isStable(server.id()))
            .collect(Collectors.groupingBy(ServerView::zone, TreeMap::new, Collectors.toList()));
    for (List<ServerView> zone : zones.values()) {
      List<ServerView> byDisk = new ArrayList<>(zone);
      byDisk.sort(Comparator.comparingDouble(OriginalPolicy::used));
      List<ServerView> byCount = new ArrayList<>(zone);
      byCount.sort(Comparator.comparingLong(server -> replicas(cluster, server)));
      int last = zone.size() - 1;
      if (used(byDisk.get(last)) - used(byDisk.get(0)) > DISK_DIFFERENCE_MAX) {
        moveAny(cluster, underWay, byDisk.get(last), byDisk.get(0));
      } else if (replicas(cluster, byCount.get(last)) - replicas(cluster, byCount.get(0)) >= 2
          && used(byCount.get(last)) >= used(byCount.get(0))) {
        moveAny(cluster, underWay, byCount.get(last), byCount.get(0));
      }
      if (underWay.started().size() > begun) {
        return;
      }
    }
  }

  private static void moveAny(
      BalanceModel cluster, InFlightRebalanceSteps underWay, ServerView from, ServerView to) {
    cluster.groups().stream()
        .filter(group -> cluster.isHealthy(group) && !underWay.isChanging(group.id()))
        .filter(group -> group.members().contains(from.id()))
        .filter(group -> !group.members().contains(to.id()))
        .findFirst()
        .ifPresent(
            group -> underWay.begin(new MoveReplica(group.id(), from.id(), to.id(), "uneven")));
  }

  private static void moveLeader(BalanceModel cluster, InFlightRebalanceSteps underWay) {
    Map<ServerId, Double> surplus = new TreeMap<>(Comparator.comparingInt(ServerId::value));
    for (ServerView server : cluster.servers()) {
      if (cluster.isStable(server.id())) {
        double leaders =
            cluster.groups().stream().filter(g -> server.id().equals(g.leader())).count();
        double expected = (double) replicas(cluster, server) / cluster.limits().replicas();
        surplus.put(server.id(), leaders - expected);
      }
    }
    List<ServerId> most = new ArrayList<>(surplus.keySet());
    most.sort(Comparator.comparingDouble(surplus::get).reversed());
    for (ServerId from : most) {
      for (GroupView group : cluster.groups()) {
        if (from.equals(group.leader()) && !underWay.isChanging(group.id())) {
          ServerId to =
              group.members().stream()
                  .filter(surplus::containsKey)
                  .filter(member -> !group.lagging().contains(member))
                  .min(Comparator.comparingDouble(surplus::get))
                  .orElse(from);
          if (surplus.get(from) - surplus.get(to) > 1) {
            underWay.begin(new MoveLeader(group.id(), from, to, "more leaders than expected"));
            return;
          }
        }
      }
    }
  }

  private static double used(ServerView server) {
    return (server.diskBytes() - server.diskFreeBytes()) / QUOTA_BYTES;
  }

  private static long replicas(BalanceModel cluster, ServerView server) {
    return cluster.groups().stream().filter(g -> g.members().contains(server.id())).count();
  }
}
