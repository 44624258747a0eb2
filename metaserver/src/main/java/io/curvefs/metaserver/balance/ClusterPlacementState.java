package io.curvefs.metaserver.balance;

import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.RebalanceStep.AddReplica;
import io.curvefs.metaserver.balance.RebalanceStep.AssignLeader;
import io.curvefs.metaserver.balance.RebalanceStep.CreateGroup;
import io.curvefs.metaserver.balance.RebalanceStep.MoveLeader;
import io.curvefs.metaserver.balance.RebalanceStep.MoveReplica;
import io.curvefs.metaserver.balance.RebalanceStep.RemoveReplica;
import io.curvefs.metaserver.balance.RebalanceStep.SplitGroup;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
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
    Map<RaftGroupId, GroupView> changed = groupsById();
    all.forEach(step -> apply(step, changed));
    return withGroups(List.copyOf(changed.values()));
  }

  /** Returns the state with these groups, the disk usage that follows, and no step in flight. */
  ClusterPlacementState withGroups(List<GroupView> newGroups) {
    Map<ServerId, Long> moreBytes = new HashMap<>();
    for (GroupView group : groups) {
      group.members().forEach(member -> moreBytes.merge(member, -group.load().bytes(), Long::sum));
    }
    for (GroupView group : newGroups) {
      group.members().forEach(member -> moreBytes.merge(member, group.load().bytes(), Long::sum));
    }
    return new ClusterPlacementState(
        servers.stream()
            .map(server -> server.with(moreBytes.getOrDefault(server.id(), 0L)))
            .toList(),
        newGroups,
        List.of(),
        frozenGroups);
  }

  /** Returns a new, modifiable map. */
  public Map<RaftGroupId, GroupView> groupsById() {
    Map<RaftGroupId, GroupView> byId = new LinkedHashMap<>();
    groups.forEach(group -> byId.put(group.id(), group));
    return byId;
  }

  /** Returns the id that the next new group gets. */
  RaftGroupId nextGroupId() {
    return nextId(groups.stream().map(GroupView::id).toList());
  }

  static RaftGroupId nextId(Collection<RaftGroupId> groups) {
    return new RaftGroupId(groups.stream().mapToInt(RaftGroupId::value).max().orElse(0) + 1);
  }

  /** Applies a step, unless the groups already show its result. */
  static void apply(RebalanceStep step, Map<RaftGroupId, GroupView> groups) {
    GroupView group = groups.get(step.group());
    if (step instanceof CreateGroup create) {
      List<ServerId> members = create.members();
      ServerId anyLeader = members.get(create.group().value() % members.size());
      groups.putIfAbsent(
          create.group(),
          new GroupView(create.group(), members, anyLeader, Set.of(), new ReplicaCost(0, 0, 0)));
    } else if (group != null && step instanceof SplitGroup split) {
      Set<PartitionKey> moved = Set.copyOf(split.moved());
      groups.remove(split.group());
      groups.put(split.first(), group.child(split.first(), key -> !moved.contains(key)));
      groups.put(split.second(), group.child(split.second(), moved::contains));
    } else if (group != null) {
      groups.put(group.id(), group.after(step));
    }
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

    /**
     * Returns the free space that each member needs for a split. The children rewrite their rows,
     * while their first snapshots keep the parent's files.
     */
    public long splitBytes() {
      return load.bytes() + BalanceModel.RESERVE_BYTES;
    }

    GroupView ledBy(ServerId newLeader) {
      return new GroupView(id, members, newLeader, lagging, load);
    }

    /** If the old replica leads, assumes that the new one takes over. */
    GroupView moved(ServerId from, ServerId to) {
      GroupView moved = with(to).without(from);
      return from.equals(leader) ? moved.ledBy(to) : moved;
    }

    private GroupView child(RaftGroupId childId, Predicate<PartitionKey> isInherited) {
      return new GroupView(childId, members, leader, lagging, load.part(isInherited));
    }

    GroupView after(RebalanceStep step) {
      if (step instanceof MoveLeader move) {
        return ledBy(move.to());
      } else if (step instanceof AssignLeader assign) {
        return ledBy(assign.to());
      } else if (step instanceof MoveReplica move) {
        return moved(move.from(), move.to());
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
   * @param partitions empty if unknown
   */
  public record ReplicaCost(
      double operationsPerSecond, long inodes, long bytes, List<PartitionLoad> partitions) {
    public ReplicaCost {
      partitions = List.copyOf(partitions);
    }

    public ReplicaCost(double operationsPerSecond, long inodes, long bytes) {
      this(operationsPerSecond, inodes, bytes, List.of());
    }

    /** Returns the operations/s without those that every group gets, such as lease polls. */
    double fileOperationsPerSecond() {
      return partitions.isEmpty()
          ? operationsPerSecond
          : partitions.stream().mapToDouble(PartitionLoad::operationsPerSecond).sum();
    }

    /** Estimates the load of a child with some of the partitions. */
    private ReplicaCost part(Predicate<PartitionKey> isInherited) {
      List<PartitionLoad> part =
          partitions.stream().filter(one -> isInherited.test(one.key())).toList();
      long partInodes = part.stream().mapToLong(PartitionLoad::inodes).sum();
      double otherOperations = Math.max(0, operationsPerSecond - fileOperationsPerSecond());
      return new ReplicaCost(
          part.stream().mapToDouble(PartitionLoad::operationsPerSecond).sum() + otherOperations / 2,
          partInodes,
          inodes == 0 ? bytes / 2 : (long) ((double) bytes * partInodes / inodes),
          part);
    }
  }
}
