package io.curvefs.metaserver.balance;

import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.ClusterPlacementState.GroupView;
import io.curvefs.metaserver.balance.ClusterPlacementState.ServerView;
import io.curvefs.metaserver.balance.RebalanceStep.AddReplica;
import io.curvefs.metaserver.balance.RebalanceStep.MoveReplica;
import io.curvefs.metaserver.balance.RebalanceStep.RemoveReplica;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Plans the replica changes that are required regardless of load: members are lost or leaving, a
 * group has too few or too many, they share a failure domain, or a disk is too full. Unlike the
 * moves of {@link ReplicaBalancer}, they are made even if they worsen the balance.
 */
final class ReplicaRepairPlanner {
  /**
   * A candidate server for a replica.
   *
   * @param diversity the {@link BalanceModel#diversity} score together with the other members
   * @param hasRoom whether its disk would stay within the usage limit
   */
  private record CandidateServer(
      ServerId server,
      int diversity,
      boolean hasRoom,
      boolean isFree,
      boolean isSettled,
      double load) {}

  private static final Comparator<CandidateServer> BEST =
      Comparator.comparingInt(CandidateServer::diversity)
          .thenComparing(CandidateServer::hasRoom)
          .thenComparing(CandidateServer::isFree)
          .thenComparing(CandidateServer::isSettled)
          .thenComparing(CandidateServer::load, Comparator.reverseOrder());

  private final BalanceModel cluster;
  private final ReplicaLoads loads;
  private final InFlightRebalanceSteps inFlight;

  /** Whether a missing replica is waiting for a busy server. */
  private boolean isWaiting;

  ReplicaRepairPlanner(BalanceModel cluster, ReplicaLoads loads, InFlightRebalanceSteps inFlight) {
    this.cluster = cluster;
    this.loads = loads;
    this.inFlight = inFlight;
  }

  /**
   * Starts all possible steps, beginning with the groups that can least afford to lose another
   * member.
   *
   * @return whether less urgent moves may be started
   */
  boolean begin() {
    List<GroupView> groups = new ArrayList<>(cluster.groups());
    groups.sort(
        Comparator.comparingLong(this::spareMembers)
            // two members are less available than one
            .thenComparing(group -> group.members().size() % 2)
            .thenComparing(group -> group.id().value()));
    for (GroupView group : groups) {
      if (!inFlight.isChanging(group.id())
          && cluster.hasLeader(group)
          && cluster.hasMajority(group.members())) {
        RebalanceStep step = requiredStep(group);
        if (step != null && cluster.hasMajority(group.after(step).members())) {
          inFlight.begin(step);
        }
      }
    }
    return !isWaiting;
  }

  /** Returns the groups for which no other server can replace this one. */
  List<RaftGroupId> groupsWithoutReplacement(ServerId leaving) {
    return cluster.groups().stream()
        .filter(group -> group.members().contains(leaving))
        .filter(group -> group.members().size() <= cluster.limits().replicas())
        .filter(group -> target(group, without(group, leaving)) == null)
        .map(GroupView::id)
        .toList();
  }

  private long spareMembers(GroupView group) {
    return group.members().stream().filter(cluster::isResponsive).count()
        - group.members().size() / 2;
  }

  private @Nullable RebalanceStep requiredStep(GroupView group) {
    int replicas = cluster.limits().replicas();
    int members = group.members().size();
    for (ServerId member : group.members()) {
      if (cluster.isLost(member)) {
        return replace(group, member, lostReason(member));
      }
    }
    for (ServerId member : group.members()) {
      if (cluster.isLeaving(member) && BalanceModel.canMoveReplica(group, member)) {
        return replace(group, member, "server " + member + " is leaving the cluster");
      }
    }
    if (members < replicas && canBeOdd(group)) {
      ServerId to = targetOfMissing(group, group.members());
      String reason = "the group has " + members + " of " + replicas + " replicas";
      return to == null ? null : new AddReplica(group.id(), to, reason);
    }
    if (isWaiting || !cluster.isHealthy(group)) {
      return null;
    }
    if (members > replicas && (members % 2 == 0 || cluster.limits().removesExtraReplicas())) {
      return removeOne(group);
    }
    RebalanceStep diversity = moveForDiversity(group);
    return diversity == null ? moveFromFullDisk(group) : diversity;
  }

  /**
   * Whether the group can reach an odd number of members; growing to an even number tolerates no
   * additional failure.
   */
  private boolean canBeOdd(GroupView group) {
    return group.members().size() % 2 == 0
        || cluster.servers().stream()
                .filter(
                    server ->
                        cluster.isResponsive(server.id()) && cluster.canKeepReplicas(server.id()))
                .filter(server -> !group.members().contains(server.id()))
                .limit(2)
                .count()
            == 2;
  }

  private String lostReason(ServerId member) {
    ServerView server = cluster.server(member);
    return server == null
        ? "server " + member + " is not in the cluster any more"
        : "server " + member + " is silent for " + server.silentFor().toMinutes() + " minutes";
  }

  private @Nullable RebalanceStep replace(GroupView group, ServerId from, String reason) {
    if (group.members().size() > cluster.limits().replicas()) {
      return new RemoveReplica(group.id(), from, reason);
    }
    ServerId to = targetOfMissing(group, without(group, from));
    return to == null ? null : new MoveReplica(group.id(), from, to, reason);
  }

  /**
   * Removes the least valuable member. An even number of members tolerates no more failures than
   * one fewer.
   */
  private RebalanceStep removeOne(GroupView group) {
    ServerId worst =
        group.members().stream()
            .filter(member -> BalanceModel.canMoveReplica(group, member))
            .max(
                Comparator.comparingInt(
                        (ServerId member) -> cluster.diversity(without(group, member)))
                    .thenComparingDouble(loads::sum))
            .orElseThrow();
    int replicas = cluster.limits().replicas();
    String reason = "the group has " + group.members().size() + " replicas, more than " + replicas;
    return new RemoveReplica(group.id(), worst, reason);
  }

  private @Nullable RebalanceStep moveForDiversity(GroupView group) {
    int diversity = cluster.diversity(group.members());
    if (diversity == cluster.diversityMax(group.members().size())) {
      return null;
    }
    for (ServerId member : group.members()) {
      List<ServerId> rest = without(group, member);
      ServerId to = BalanceModel.canMoveReplica(group, member) ? betterTarget(group, rest) : null;
      if (to != null && cluster.diversity(rest, to) > diversity) {
        return new MoveReplica(group.id(), member, to, "replicas share a zone or a host");
      }
    }
    return null;
  }

  private @Nullable RebalanceStep moveFromFullDisk(GroupView group) {
    long bytes = group.load().bytes();
    for (ServerId member : group.members()) {
      ServerView server = cluster.server(member);
      if (server != null
          && bytes > 0
          && !cluster.isWithinDiskLimit(server, 0)
          && isFullOfReplicas(server)
          && BalanceModel.canMoveReplica(group, member)) {
        List<ServerId> rest = without(group, member);
        ServerId to = betterTarget(group, rest);
        if (to != null && cluster.diversity(rest, to) >= cluster.diversity(group.members())) {
          long percent = Math.round(100 * BalanceModel.usedFraction(server, 0));
          String reason = "the disk of server " + member + " is " + percent + " % full";
          return new MoveReplica(group.id(), member, to, reason);
        }
      }
    }
    return null;
  }

  /**
   * Whether the disk would be within the limit without its replicas; otherwise other data is
   * filling it.
   */
  private boolean isFullOfReplicas(ServerView server) {
    long bytes =
        cluster.groups().stream()
            .filter(group -> group.members().contains(server.id()))
            .mapToLong(group -> group.load().bytes())
            .sum();
    return cluster.isWithinDiskLimit(server, -bytes);
  }

  private @Nullable ServerId targetOfMissing(GroupView group, List<ServerId> rest) {
    CandidateServer target = target(group, rest);
    isWaiting |= target != null && !target.isFree();
    return target == null || !target.isFree() ? null : target.server();
  }

  /** Returns a target for an optional move, or null if the best one is busy or too full. */
  private @Nullable ServerId betterTarget(GroupView group, List<ServerId> rest) {
    CandidateServer target = target(group, rest);
    return target == null || !target.isFree() || !target.hasRoom() ? null : target.server();
  }

  /**
   * Returns the best server for a replica alongside the remaining members, or null if there is
   * none.
   */
  private @Nullable CandidateServer target(GroupView group, List<ServerId> rest) {
    long bytes = group.load().bytes();
    return cluster.servers().stream()
        .filter(server -> cluster.isResponsive(server.id()) && !server.leaving())
        .filter(server -> !group.members().contains(server.id()))
        .filter(server -> BalanceModel.canTake(server, bytes))
        .map(
            server ->
                new CandidateServer(
                    server.id(),
                    cluster.diversity(rest, server.id()),
                    cluster.isWithinDiskLimit(server, bytes),
                    !inFlight.movesReplica(server.id()),
                    cluster.isStable(server.id()),
                    loads.sum(server.id())))
        .max(BEST)
        .orElse(null);
  }

  private static List<ServerId> without(GroupView group, ServerId server) {
    return group.members().stream().filter(member -> !member.equals(server)).toList();
  }
}
