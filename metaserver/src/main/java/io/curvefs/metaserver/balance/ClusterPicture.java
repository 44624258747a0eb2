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
 * What the coordinator knows of its cluster at one moment.
 *
 * @param servers that belong to the cluster; a member of a group that is not among them is lost
 * @param groups the coordinator's own included
 * @param underWay steps that were begun and are neither done nor given up; {@code groups} shows
 *     their groups as they were before
 * @param resting groups that are to stay as they are for now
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

  /** The same, where these groups stay as they are. */
  public ClusterPicture with(Set<GroupId> newResting) {
    return new ClusterPicture(servers, groups, underWay, newResting);
  }

  /** As it will be when these steps and those under way are done. */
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
   * @param host replicas of a group are kept on different ones where that is possible
   * @param zone the same for zones; empty: it has none
   * @param leaving it is being removed from the cluster: all that it has goes elsewhere
   * @param upFor how long ago its process was started
   * @param silentFor how long ago it was heard of last; for a server that the coordinator's leader
   *     has not heard of yet, how long that has been leading
   * @param diskBytes size of the disk with its data; 0: unknown
   * @param diskFreeBytes what is free of that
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
   * A raft group.
   *
   * @param members each once
   * @param leader null: nobody knows one
   * @param behind members that lack a part of the log, or of which that is not known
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
        return move.from().equals(leader) // the only member, or else another one would lead by now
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
   * What a group costs the servers that have it.
   *
   * @param operationsPerSecond averaged over minutes, so that a burst moves nothing
   * @param bytes that a replica takes on its server's disk; 0: unknown
   */
  public record Load(double operationsPerSecond, long inodes, long bytes) {}
}
