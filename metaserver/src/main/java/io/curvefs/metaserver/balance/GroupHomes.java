package io.curvefs.metaserver.balance;

import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.ClusterPicture.Group;
import io.curvefs.metaserver.balance.ClusterPicture.Server;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Chooses the servers for new data Raft groups in a cluster that has grown. */
public final class GroupHomes {
  /** Enough groups to spread evenly, and few enough to limit the impact of losing a server. */
  static final int GROUPS_PER_SERVER = 4;

  /** Up to this size, a cluster keeps the groups that it was formed with. */
  private static final int FIRST_SERVERS = 3;

  private GroupHomes() {}

  /**
   * Returns the members of the groups to create now, at most one group per server. Empty if there
   * are enough groups, or while any group has no leader, because it may be new and still keep its
   * members busy. A server counts only once it is stable: a fourth server may just be replacing
   * another.
   */
  public static List<List<ServerId>> choose(ClusterPicture picture, Limits limits) {
    Cluster cluster = new Cluster(picture, limits);
    List<Server> servers =
        cluster.servers().stream().filter(server -> cluster.isSettled(server.id())).toList();
    long groups =
        cluster.groups().stream().filter(group -> !group.id().equals(Cluster.COORDINATOR)).count();
    long missing = (long) GROUPS_PER_SERVER * servers.size() - groups;
    if (servers.size() <= FIRST_SERVERS || !cluster.groups().stream().allMatch(cluster::isLed)) {
      return List.of();
    }
    Map<ServerId, Integer> replicas = new HashMap<>();
    for (Group group : cluster.groups()) {
      group.members().forEach(member -> replicas.merge(member, 1, Integer::sum));
    }
    List<ServerId> homes =
        servers.stream().filter(server -> cluster.hasRoom(server, 0)).map(Server::id).toList();
    // odd, and limited by the number of servers
    int size = Math.min(limits.replicas(), (servers.size() - 1) | 1);
    List<List<ServerId>> chosen = new ArrayList<>();
    while (chosen.size() < Math.min(missing, servers.size()) && homes.size() >= size) {
      List<ServerId> members = members(size, cluster, homes, replicas);
      members.forEach(member -> replicas.merge(member, 1, Integer::sum));
      chosen.add(members);
    }
    return chosen;
  }

  /** Picks members greedily: by failure-domain diversity, then by fewest replicas. */
  private static List<ServerId> members(
      int size, Cluster cluster, List<ServerId> homes, Map<ServerId, Integer> replicas) {
    List<ServerId> members = new ArrayList<>();
    while (members.size() < size) {
      members.add(
          homes.stream()
              .filter(home -> !members.contains(home))
              .min(
                  Comparator.comparingInt((ServerId home) -> -cluster.apart(members, home))
                      .thenComparing(home -> replicas.getOrDefault(home, 0))
                      .thenComparing(ServerId::value))
              .orElseThrow());
    }
    return members;
  }
}
