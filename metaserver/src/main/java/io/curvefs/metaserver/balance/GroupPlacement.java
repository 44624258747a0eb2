package io.curvefs.metaserver.balance;

import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.ClusterPlacementState.GroupView;
import io.curvefs.metaserver.balance.ClusterPlacementState.ServerView;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Chooses the servers for new data Raft groups in a cluster that has gained servers or inodes. */
public final class GroupPlacement {
  /** Enough groups to spread evenly, and few enough to limit the impact of losing a server. */
  static final int GROUPS_PER_SERVER = 4;

  /** Up to this size, only inodes add groups to a cluster. */
  private static final int FIRST_SERVERS = 3;

  /**
   * The numbers of groups that inodes lead to. Several groups are added at once, because they take
   * almost all new directories. The last is a limit, because busy groups batch their writes worse.
   */
  private static final List<Integer> GROUP_STEPS = List.of(1, 3, 6, 12, 24);

  private GroupPlacement() {}

  /**
   * Returns the members of the groups to create now, at most one group per server. Empty if there
   * are enough groups, or while any group has no leader, because it may be new and still keep its
   * members busy. A server counts only once it is stable: a fourth server may just be replacing
   * another.
   *
   * @param groupInodesMax the average number of inodes at which groups are added
   */
  public static List<List<ServerId>> choose(
      ClusterPlacementState picture, BalanceThresholds limits, long groupInodesMax) {
    BalanceModel cluster = new BalanceModel(picture, limits);
    if (!cluster.groups().stream().allMatch(cluster::hasLeader)) {
      return List.of();
    }
    long servers = cluster.servers().stream().map(ServerView::id).filter(cluster::isStable).count();
    return missingGroups(cluster, groupInodesMax).stream().limit(servers).toList();
  }

  /** Returns the number of groups that repeated calls of {@link #choose} will create. */
  public static int countMissing(
      ClusterPlacementState picture, BalanceThresholds limits, long groupInodesMax) {
    return missingGroups(new BalanceModel(picture, limits), groupInodesMax).size();
  }

  /**
   * Depends only on the total, and not on the groups that exist. A new leader thus completes an
   * interrupted step, and a count that is reported again adds nothing.
   */
  private static int groupsForInodes(BalanceModel cluster, long groupInodesMax) {
    long inodes = cluster.groups().stream().mapToLong(group -> group.load().inodes()).sum();
    return GROUP_STEPS.stream()
        .filter(groups -> inodes / groups < groupInodesMax)
        .findFirst()
        .orElse(GROUP_STEPS.get(GROUP_STEPS.size() - 1));
  }

  static List<List<ServerId>> missingGroups(BalanceModel cluster, long groupInodesMax) {
    List<ServerView> servers =
        cluster.servers().stream().filter(server -> cluster.isStable(server.id())).toList();
    long groups =
        cluster.groups().stream()
            .filter(group -> !group.id().equals(BalanceModel.COORDINATOR))
            .count();
    boolean isSmall = servers.size() <= FIRST_SERVERS;
    int groupsForServers = isSmall ? 0 : GROUPS_PER_SERVER * servers.size();
    long missing = Math.max(groupsForServers, groupsForInodes(cluster, groupInodesMax)) - groups;
    Map<ServerId, Integer> replicas = new HashMap<>();
    for (GroupView group : cluster.groups()) {
      group.members().forEach(member -> replicas.merge(member, 1, Integer::sum));
    }
    List<ServerId> candidates =
        servers.stream()
            .filter(server -> cluster.isWithinDiskLimit(server, 0))
            .map(ServerView::id)
            .toList();
    // Odd, and limited by the number of servers. A small cluster waits for an unavailable server,
    // instead of creating groups without redundancy.
    int serverCount = isSmall ? cluster.servers().size() : servers.size();
    int size = Math.min(cluster.limits().replicas(), Math.max(0, serverCount - 1) | 1);
    List<List<ServerId>> chosen = new ArrayList<>();
    while (chosen.size() < missing && candidates.size() >= size) {
      List<ServerId> members = members(size, cluster, candidates, replicas);
      members.forEach(member -> replicas.merge(member, 1, Integer::sum));
      chosen.add(members);
    }
    return chosen;
  }

  /** Picks members greedily: by failure-domain diversity, then by fewest replicas. */
  private static List<ServerId> members(
      int size, BalanceModel cluster, List<ServerId> candidates, Map<ServerId, Integer> replicas) {
    List<ServerId> members = new ArrayList<>();
    while (members.size() < size) {
      members.add(
          candidates.stream()
              .filter(candidate -> !members.contains(candidate))
              .min(
                  Comparator.comparingInt(
                          (ServerId candidate) -> -cluster.diversity(members, candidate))
                      .thenComparing(candidate -> replicas.getOrDefault(candidate, 0))
                      .thenComparing(ServerId::value))
              .orElseThrow());
    }
    return members;
  }
}
