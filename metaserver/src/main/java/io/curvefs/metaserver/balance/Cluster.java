package io.curvefs.metaserver.balance;

import io.curvefs.id.GroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.ClusterPicture.Group;
import io.curvefs.metaserver.balance.ClusterPicture.Server;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Evaluates a cluster state against the balancing limits, assuming that all steps in flight have
 * completed.
 */
final class Cluster {
  /**
   * The coordinator group. Its leader drives balancing and mounts have to locate it, so it moves
   * only when necessary.
   */
  static final GroupId COORDINATOR = new GroupId(0);

  /** Free disk space to keep. Below half of this, a server rejects file creation. */
  private static final long RESERVE_BYTES = 2L << 30;

  private final ClusterPicture picture;
  private final Limits limits;
  private final Map<ServerId, Server> servers = new HashMap<>();
  private final int zones;
  private final int hosts;

  Cluster(ClusterPicture picture, Limits limits) {
    this.picture = picture.after(List.of());
    this.limits = limits;
    this.picture.servers().forEach(server -> servers.put(server.id(), server));
    this.zones = (int) servers().stream().map(Server::zone).distinct().count();
    this.hosts = (int) servers().stream().map(Server::host).distinct().count();
  }

  List<Server> servers() {
    return picture.servers();
  }

  List<Group> groups() {
    return picture.groups();
  }

  Limits limits() {
    return limits;
  }

  @Nullable Server server(ServerId id) {
    return servers.get(id);
  }

  /** Whether the server must be considered permanently failed. */
  boolean isLost(ServerId id) {
    Server server = servers.get(id);
    return server == null || server.silentFor().compareTo(limits.lostAfter()) >= 0;
  }

  boolean isLeaving(ServerId id) {
    Server server = servers.get(id);
    return server != null && server.leaving();
  }

  /** Whether replicas may remain on the server. */
  boolean isHome(ServerId id) {
    return !isLost(id) && !isLeaving(id);
  }

  /** Whether the server has sent a heartbeat recently. */
  boolean answers(ServerId id) {
    Server server = servers.get(id);
    return server != null && server.silentFor().compareTo(limits.silentAfter()) < 0;
  }

  /** Whether the server is responsive, has not just started, and is not leaving. */
  boolean isSettled(ServerId id) {
    Server server = servers.get(id);
    return server != null
        && answers(id)
        && !server.leaving()
        && server.upFor().compareTo(limits.settledAfter()) >= 0;
  }

  /** Whether a majority of these members is responsive. */
  boolean hasMajority(Collection<ServerId> members) {
    return members.stream().filter(this::answers).count() > members.size() / 2;
  }

  boolean isLed(Group group) {
    return group.leader() != null && answers(group.leader());
  }

  /** Whether the group has a leader and all members are responsive and caught up. */
  boolean isWhole(Group group) {
    return isLed(group)
        && group.behind().isEmpty()
        && group.members().stream().allMatch(this::answers);
  }

  /**
   * Whether a replica can be moved. Leadership must be transferred first, unless it is the only
   * member.
   */
  static boolean mayGo(Group group, ServerId member) {
    return group.members().size() == 1 || !member.equals(group.leader());
  }

  /** Whether the server's disk could store this many more bytes if necessary. */
  static boolean canTake(Server server, long bytes) {
    return server.diskBytes() == 0 || server.diskFreeBytes() - bytes >= RESERVE_BYTES;
  }

  /** Whether the server's disk stays within the usage limit with this many more bytes. */
  boolean hasRoom(Server server, long bytes) {
    return server.diskBytes() == 0 || usedPart(server, bytes) <= limits.diskUsedMax();
  }

  static double usedPart(Server server, long moreBytes) {
    return server.diskBytes() == 0
        ? 0
        : (double) (server.diskBytes() - server.diskFreeBytes() + moreBytes) / server.diskBytes();
  }

  /**
   * Scores how well the members are spread over failure domains: by the number of distinct zones,
   * then of hosts. Comparable only between sets of equal size.
   */
  int apart(List<ServerId> members) {
    int zones = 0;
    int hosts = 0;
    for (int i = 0; i < members.size(); i++) {
      Server server = servers.get(members.get(i));
      boolean newZone = server != null;
      boolean newHost = server != null;
      for (int j = 0; server != null && j < i; j++) {
        Server other = servers.get(members.get(j));
        newZone &= other == null || !other.zone().equals(server.zone());
        newHost &= other == null || !other.host().equals(server.host());
      }
      zones += newZone ? 1 : 0;
      hosts += newHost ? 1 : 0;
    }
    return zones * (members.size() + 1) + hosts;
  }

  /** Returns the score with one additional member. */
  int apart(List<ServerId> members, ServerId more) {
    return apart(Stream.concat(members.stream(), Stream.of(more)).toList());
  }

  /** Returns the highest {@link #apart} score possible with the cluster's zones and hosts. */
  int apartMax(int members) {
    return Math.min(members, zones) * (members + 1) + Math.min(members, hosts);
  }

  /** Returns the group's operations/s, with a minimum so that idle groups are spread too. */
  double operations(Group group) {
    return Math.max(group.load().operationsPerSecond(), limits.idleOperationsPerSecond());
  }
}
