package io.curvefs.metaserver.balance;

import io.curvefs.id.GroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.ClusterPicture.Group;
import io.curvefs.metaserver.balance.ClusterPicture.Server;
import io.curvefs.metaserver.balance.Step.AddReplica;
import io.curvefs.metaserver.balance.Step.MoveReplica;
import io.curvefs.metaserver.balance.Step.RemoveReplica;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Plans the replica changes that are required regardless of load: members are lost or leaving, a
 * group has too few or too many, they share a failure domain, or a disk is too full.
 */
final class ReplicaNeeds {
  /**
   * A candidate server for a replica.
   *
   * @param apart the {@link Cluster#apart} score together with the other members
   * @param hasRoom whether its disk would stay within the usage limit
   */
  private record Target(
      ServerId server,
      int apart,
      boolean hasRoom,
      boolean isFree,
      boolean isSettled,
      double load) {}

  private static final Comparator<Target> BEST =
      Comparator.comparingInt(Target::apart)
          .thenComparing(Target::hasRoom)
          .thenComparing(Target::isFree)
          .thenComparing(Target::isSettled)
          .thenComparing(Target::load, Comparator.reverseOrder());

  private final Cluster cluster;
  private final ReplicaLoads loads;
  private final UnderWay underWay;

  /** Whether a missing replica is waiting for a busy server. */
  private boolean isWaiting;

  ReplicaNeeds(Cluster cluster, ReplicaLoads loads, UnderWay underWay) {
    this.cluster = cluster;
    this.loads = loads;
    this.underWay = underWay;
  }

  /**
   * Starts all possible steps, beginning with the groups that can least afford to lose another
   * member.
   *
   * @return whether less urgent moves may be started
   */
  boolean begin() {
    List<Group> groups = new ArrayList<>(cluster.groups());
    groups.sort(
        Comparator.comparingLong(this::spareMembers)
            // two members are less available than one
            .thenComparing(group -> group.members().size() % 2)
            .thenComparing(group -> group.id().value()));
    for (Group group : groups) {
      if (!underWay.changes(group.id())
          && cluster.isLed(group)
          && cluster.hasMajority(group.members())) {
        Step step = need(group);
        if (step != null && cluster.hasMajority(group.after(step).members())) {
          underWay.begin(step);
        }
      }
    }
    return !isWaiting;
  }

  /** Returns the groups for which no other server can replace this one. */
  List<GroupId> withoutHome(ServerId leaving) {
    return cluster.groups().stream()
        .filter(group -> group.members().contains(leaving))
        .filter(group -> group.members().size() <= cluster.limits().replicas())
        .filter(group -> target(group, without(group, leaving)) == null)
        .map(Group::id)
        .toList();
  }

  private long spareMembers(Group group) {
    return group.members().stream().filter(cluster::answers).count() - group.members().size() / 2;
  }

  private @Nullable Step need(Group group) {
    int replicas = cluster.limits().replicas();
    int members = group.members().size();
    for (ServerId member : group.members()) {
      if (cluster.isLost(member)) {
        return replace(group, member, lost(member));
      }
    }
    for (ServerId member : group.members()) {
      if (cluster.isLeaving(member) && Cluster.mayGo(group, member)) {
        return replace(group, member, "server " + member + " is leaving the cluster");
      }
    }
    if (members < replicas && canBeOdd(group)) {
      ServerId to = targetOfMissing(group, group.members());
      String reason = "the group has " + members + " of " + replicas + " replicas";
      return to == null ? null : new AddReplica(group.id(), to, reason);
    }
    if (isWaiting || !cluster.isWhole(group)) {
      return null;
    }
    if (members > replicas && (members % 2 == 0 || cluster.limits().sheds())) {
      return removeOne(group);
    }
    Step apart = moveApart(group);
    return apart == null ? moveFromFullDisk(group) : apart;
  }

  /**
   * Whether the group can reach an odd number of members; growing to an even number tolerates no
   * additional failure.
   */
  private boolean canBeOdd(Group group) {
    return group.members().size() % 2 == 0
        || cluster.servers().stream()
                .filter(server -> cluster.answers(server.id()) && cluster.isHome(server.id()))
                .filter(server -> !group.members().contains(server.id()))
                .limit(2)
                .count()
            == 2;
  }

  private String lost(ServerId member) {
    Server server = cluster.server(member);
    return server == null
        ? "server " + member + " is not in the cluster any more"
        : "server " + member + " is silent for " + server.silentFor().toMinutes() + " minutes";
  }

  private @Nullable Step replace(Group group, ServerId from, String reason) {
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
  private Step removeOne(Group group) {
    ServerId worst =
        group.members().stream()
            .filter(member -> Cluster.mayGo(group, member))
            .max(
                Comparator.comparingInt((ServerId member) -> cluster.apart(without(group, member)))
                    .thenComparingDouble(loads::sum))
            .orElseThrow();
    int replicas = cluster.limits().replicas();
    String reason = "the group has " + group.members().size() + " replicas, more than " + replicas;
    return new RemoveReplica(group.id(), worst, reason);
  }

  private @Nullable Step moveApart(Group group) {
    int apart = cluster.apart(group.members());
    if (apart == cluster.apartMax(group.members().size())) {
      return null;
    }
    for (ServerId member : group.members()) {
      List<ServerId> rest = without(group, member);
      ServerId to = Cluster.mayGo(group, member) ? betterTarget(group, rest) : null;
      if (to != null && cluster.apart(rest, to) > apart) {
        return new MoveReplica(group.id(), member, to, "replicas share a zone or a host");
      }
    }
    return null;
  }

  private @Nullable Step moveFromFullDisk(Group group) {
    long bytes = group.load().bytes();
    for (ServerId member : group.members()) {
      Server server = cluster.server(member);
      if (server != null
          && bytes > 0
          && !cluster.hasRoom(server, 0)
          && isFullOfReplicas(server)
          && Cluster.mayGo(group, member)) {
        List<ServerId> rest = without(group, member);
        ServerId to = betterTarget(group, rest);
        if (to != null && cluster.apart(rest, to) >= cluster.apart(group.members())) {
          long percent = Math.round(100 * Cluster.usedPart(server, 0));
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
  private boolean isFullOfReplicas(Server server) {
    long bytes =
        cluster.groups().stream()
            .filter(group -> group.members().contains(server.id()))
            .mapToLong(group -> group.load().bytes())
            .sum();
    return cluster.hasRoom(server, -bytes);
  }

  private @Nullable ServerId targetOfMissing(Group group, List<ServerId> rest) {
    Target target = target(group, rest);
    isWaiting |= target != null && !target.isFree();
    return target == null || !target.isFree() ? null : target.server();
  }

  /** Returns a target for an optional move, or null if the best one is busy or too full. */
  private @Nullable ServerId betterTarget(Group group, List<ServerId> rest) {
    Target target = target(group, rest);
    return target == null || !target.isFree() || !target.hasRoom() ? null : target.server();
  }

  /**
   * Returns the best server for a replica alongside the remaining members, or null if there is
   * none.
   */
  private @Nullable Target target(Group group, List<ServerId> rest) {
    long bytes = group.load().bytes();
    return cluster.servers().stream()
        .filter(server -> cluster.answers(server.id()) && !server.leaving())
        .filter(server -> !group.members().contains(server.id()))
        .filter(server -> Cluster.canTake(server, bytes))
        .map(
            server ->
                new Target(
                    server.id(),
                    cluster.apart(rest, server.id()),
                    cluster.hasRoom(server, bytes),
                    !underWay.movesReplica(server.id()),
                    cluster.isSettled(server.id()),
                    loads.sum(server.id())))
        .max(BEST)
        .orElse(null);
  }

  private static List<ServerId> without(Group group, ServerId server) {
    return group.members().stream().filter(member -> !member.equals(server)).toList();
  }
}
