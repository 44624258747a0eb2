package io.curvefs.metaserver.balance;

import io.curvefs.id.GroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.Step.AddReplica;
import io.curvefs.metaserver.balance.Step.MoveLeader;
import io.curvefs.metaserver.balance.Step.MoveReplica;
import io.curvefs.metaserver.balance.Step.RemoveReplica;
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
 * @param underWay the steps in flight; {@code groups} shows the state before them
 * @param resting the groups that must not be changed for now
 */
public record ClusterPicture(
    List<Server> servers, List<Group> groups, List<Step> underWay, Set<GroupId> resting) {
  public ClusterPicture {
    servers = List.copyOf(servers);
    groups = List.copyOf(groups);
    underWay = List.copyOf(underWay);
    resting = Set.copyOf(resting);
  }

  public ClusterPicture(List<Server> servers, List<Group> groups, List<Step> underWay) {
    this(servers, groups, underWay, Set.of());
  }

  /** Returns a copy in which the given groups must not be changed. */
  public ClusterPicture with(Set<GroupId> newResting) {
    return new ClusterPicture(servers, groups, underWay, newResting);
  }

  /** Returns the state after these steps and those in flight have completed. */
  public ClusterPicture after(List<Step> steps) {
    List<Step> all = new ArrayList<>(underWay);
    all.addAll(steps);
    if (all.isEmpty()) {
      return this;
    }
    Map<GroupId, Group> changed = new LinkedHashMap<>();
    groups.forEach(group -> changed.put(group.id(), group));
    Map<ServerId, Long> moreBytes = new HashMap<>();
    for (Step step : all) {
      Group before = changed.get(step.group());
      if (before != null) {
        Group after = before.after(step);
        changed.put(step.group(), after);
        long bytes = before.load().bytes();
        before.members().forEach(member -> moreBytes.merge(member, -bytes, Long::sum));
        after.members().forEach(member -> moreBytes.merge(member, bytes, Long::sum));
      }
    }
    return new ClusterPicture(
        servers.stream()
            .map(server -> server.with(moreBytes.getOrDefault(server.id(), 0L)))
            .toList(),
        List.copyOf(changed.values()),
        List.of(),
        resting);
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
  public record Server(
      ServerId id,
      String host,
      String zone,
      boolean leaving,
      Duration upFor,
      Duration silentFor,
      long diskBytes,
      long diskFreeBytes) {
    private Server with(long moreBytes) {
      return moreBytes == 0
          ? this
          : new Server(
              id, host, zone, leaving, upFor, silentFor, diskBytes, diskFreeBytes - moreBytes);
    }
  }

  /**
   * A Raft group.
   *
   * @param members the members, without duplicates
   * @param leader the leader, or null if none is known
   * @param behind the members whose log is lagging or whose progress is unknown
   */
  public record Group(
      GroupId id,
      List<ServerId> members,
      @Nullable ServerId leader,
      Set<ServerId> behind,
      Load load) {
    public Group {
      members = List.copyOf(members);
      behind = Set.copyOf(behind);
    }

    Group after(Step step) {
      if (step instanceof MoveLeader move) {
        return new Group(id, members, move.to(), behind, load);
      } else if (step instanceof MoveReplica move) {
        Group moved = with(move.to()).without(move.from());
        // the only member; otherwise leadership would have moved first
        return move.from().equals(leader)
            ? new Group(id, moved.members(), move.to(), behind, load)
            : moved;
      } else if (step instanceof AddReplica add) {
        return with(add.to());
      } else if (step instanceof RemoveReplica remove) {
        return without(remove.from());
      }
      throw new IllegalArgumentException("unknown step: " + step);
    }

    private Group with(ServerId server) {
      if (members.contains(server)) {
        return this;
      }
      List<ServerId> more = new ArrayList<>(members);
      more.add(server);
      return new Group(id, more, leader, behind, load);
    }

    private Group without(ServerId server) {
      List<ServerId> rest = members.stream().filter(member -> !member.equals(server)).toList();
      return new Group(id, rest, server.equals(leader) ? null : leader, behind, load);
    }
  }

  /**
   * The load that a group puts on each server with a replica.
   *
   * @param operationsPerSecond averaged over minutes, so that a burst triggers no move
   * @param bytes the disk space of one replica; 0 if unknown
   */
  public record Load(double operationsPerSecond, long inodes, long bytes) {}
}
