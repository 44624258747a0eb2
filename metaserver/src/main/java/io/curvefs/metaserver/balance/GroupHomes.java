package io.curvefs.metaserver.balance;

import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.ClusterPicture.Group;
import io.curvefs.metaserver.balance.ClusterPicture.Server;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Where raft groups for data are formed in a cluster that has grown. */
public final class GroupHomes {
  /** So many can be spread evenly, and few enough are there when a server is lost. */
  static final int GROUPS_PER_SERVER = 4;

  /** A cluster of so many has the groups that it was formed with. */
  private static final int FIRST_SERVERS = 3;

  private GroupHomes() {}

  /**
   * The members of groups that can be formed now, one for each server at most. None when there are
   * enough, or while one has no leader: it may be new, and its members busy with it. A server
   * counts once it is settled: a fourth one may have come to take another one's place.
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
    int size = Math.min(limits.replicas(), (servers.size() - 1) | 1); // odd, as far as there are
    List<List<ServerId>> chosen = new ArrayList<>();
    while (chosen.size() < Math.min(missing, servers.size()) && homes.size() >= size) {
      List<ServerId> members = members(size, cluster, homes, replicas);
      members.forEach(member -> replicas.merge(member, 1, Integer::sum));
      chosen.add(members);
    }
    return chosen;
  }

  /** One after the other: the farthest from those before it, then the one with the fewest. */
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
