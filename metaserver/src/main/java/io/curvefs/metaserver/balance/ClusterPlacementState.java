package io.curvefs.metaserver.balance;

import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.RebalanceStep.AddReplica;
import io.curvefs.metaserver.balance.RebalanceStep.MoveLeader;
import io.curvefs.metaserver.balance.RebalanceStep.MoveReplica;
import io.curvefs.metaserver.balance.RebalanceStep.RemoveReplica;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * The coordinator's view of the cluster at one point in time.
 *
 * @param servers the cluster's servers; a group member that is not among them is lost
 * @param groups all Raft groups, including the coordinator
 * @param inFlight the steps in flight; {@code groups} shows the state before them
 * @param frozenGroups the groups that must not be changed for now
 */
public record ClusterPlacementState(
    List<ServerView> servers,
    List<GroupView> groups,
    List<RebalanceStep> inFlight,
    Set<RaftGroupId> frozenGroups) {
  public ClusterPlacementState {
    servers = List.copyOf(servers);
    groups = List.copyOf(groups);
    inFlight = List.copyOf(inFlight);
    frozenGroups = Set.copyOf(frozenGroups);
  }

  public ClusterPlacementState(
      List<ServerView> servers, List<GroupView> groups, List<RebalanceStep> inFlight) {
    this(servers, groups, inFlight, Set.of());
  }

  /** Returns a copy in which the given groups must not be changed. */
  public ClusterPlacementState with(Set<RaftGroupId> newFrozenGroups) {
    return new ClusterPlacementState(servers, groups, inFlight, newFrozenGroups);
  }

  /** Returns the state after these steps and those in flight have completed. */
  public ClusterPlacementState after(List<RebalanceStep> steps) {
    List<RebalanceStep> all = new ArrayList<>(inFlight);
    all.addAll(steps);
    if (all.isEmpty()) {
      return this;
    }
    Map<RaftGroupId, GroupView> changed = new LinkedHashMap<>();
    groups.forEach(group -> changed.put(group.id(), group));
    Map<ServerId, Long> moreBytes = new HashMap<>();
    for (RebalanceStep step : all) {
      GroupView before = changed.get(step.group());
      if (before != null) {
        GroupView after = before.after(step);
        changed.put(step.group(), after);
        long bytes = before.load().bytes();
        before.members().forEach(member -> moreBytes.merge(member, -bytes, Long::sum));
        after.members().forEach(member -> moreBytes.merge(member, bytes, Long::sum));
      }
    }
    return new ClusterPlacementState(
        servers.stream()
            .map(server -> server.with(moreBytes.getOrDefault(server.id(), 0L)))
            .toList(),
        List.copyOf(changed.values()),
        List.of(),
        frozenGroups);
  }

  /**
   * A metaserver.
   *
   * @param host replicas of a group are placed on different hosts where possible
   * @param zone replicas are likewise placed in different zones; empty if the server has none
   * @param leaving whether it is being drained and removed from the cluster
   * @param upFor the uptime of its process
   * @param silentFor the time since its last heartbeat or, if the coordinator's leader has received
   *     none yet, since that leader was elected
   * @param diskBytes the size of its data disk; 0 if unknown
   * @param diskFreeBytes the free space on that disk
   */
  public record ServerView(
      ServerId id,
      String host,
      String zone,
      boolean leaving,
      Duration upFor,
      Duration silentFor,
      long diskBytes,
      long diskFreeBytes) {
    private ServerView with(long moreBytes) {
      return moreBytes == 0
          ? this
          : new ServerView(
              id, host, zone, leaving, upFor, silentFor, diskBytes, diskFreeBytes - moreBytes);
    }
  }

  /**
   * A Raft group.
   *
   * @param members the members, without duplicates
   * @param leader the leader, or null if none is known
   * @param lagging the members whose log is lagging or whose progress is unknown
   */
  public record GroupView(
      RaftGroupId id,
      List<ServerId> members,
      @Nullable ServerId leader,
      Set<ServerId> lagging,
      ReplicaCost load) {
    public GroupView {
      members = List.copyOf(members);
      lagging = Set.copyOf(lagging);
    }

    GroupView after(RebalanceStep step) {
      if (step instanceof MoveLeader move) {
        return new GroupView(id, members, move.to(), lagging, load);
      } else if (step instanceof MoveReplica move) {
        GroupView moved = with(move.to()).without(move.from());
        // the only member; otherwise leadership would have moved first
        return move.from().equals(leader)
            ? new GroupView(id, moved.members(), move.to(), lagging, load)
            : moved;
      } else if (step instanceof AddReplica add) {
        return with(add.to());
      } else if (step instanceof RemoveReplica remove) {
        return without(remove.from());
      }
      throw new IllegalArgumentException("unknown step: " + step);
    }

    private GroupView with(ServerId server) {
      if (members.contains(server)) {
        return this;
      }
      List<ServerId> more = new ArrayList<>(members);
      more.add(server);
      return new GroupView(id, more, leader, lagging, load);
    }

    private GroupView without(ServerId server) {
      List<ServerId> rest = members.stream().filter(member -> !member.equals(server)).toList();
      return new GroupView(id, rest, server.equals(leader) ? null : leader, lagging, load);
    }
  }

  /**
   * The load that a group puts on each server with a replica.
   *
   * @param operationsPerSecond averaged over minutes, so that a burst triggers no move
   * @param bytes the disk space of one replica; 0 if unknown
   */
  public record ReplicaCost(double operationsPerSecond, long inodes, long bytes) {}
}
