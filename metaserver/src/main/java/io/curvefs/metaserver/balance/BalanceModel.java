package io.curvefs.metaserver.balance;

import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.ClusterPlacementState.GroupView;
import io.curvefs.metaserver.balance.ClusterPlacementState.ServerView;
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
final class BalanceModel {
  /**
   * The coordinator group. Its leader drives balancing and mounts have to locate it, so it moves
   * only when necessary.
   */
  static final RaftGroupId COORDINATOR = new RaftGroupId(0);

  /** Free disk space to keep. Below half of this, a server rejects file creation. */
  static final long RESERVE_BYTES = 2L << 30;

  /** Number of members needed to tolerate one failure. */
  private static final int FAULT_TOLERANT_MEMBERS = 3;

  private final ClusterPlacementState picture;
  private final BalanceThresholds limits;
  private final Map<ServerId, ServerView> servers = new HashMap<>();
  private final int zones;
  private final int hosts;

  BalanceModel(ClusterPlacementState picture, BalanceThresholds limits) {
    this.picture = picture.after(List.of());
    this.limits = limits;
    this.picture.servers().forEach(server -> servers.put(server.id(), server));
    this.zones = (int) servers().stream().map(ServerView::zone).distinct().count();
    this.hosts = (int) servers().stream().map(ServerView::host).distinct().count();
  }

  List<ServerView> servers() {
    return picture.servers();
  }

  List<GroupView> groups() {
    return picture.groups();
  }

  BalanceThresholds limits() {
    return limits;
  }

  @Nullable ServerView server(ServerId id) {
    return servers.get(id);
  }

  /** Whether the server must be considered permanently failed. */
  boolean isLost(ServerId id) {
    ServerView server = servers.get(id);
    return server == null || server.silentFor().compareTo(limits.lostAfter()) >= 0;
  }

  boolean isLeaving(ServerId id) {
    ServerView server = servers.get(id);
    return server != null && server.leaving();
  }

  /** Whether replicas may remain on the server. */
  boolean canKeepReplicas(ServerId id) {
    return !isLost(id) && !isLeaving(id);
  }

  /** Whether the server has sent a heartbeat recently. */
  boolean isResponsive(ServerId id) {
    ServerView server = servers.get(id);
    return server != null && server.silentFor().compareTo(limits.silentAfter()) < 0;
  }

  /** Whether the server is responsive, has not just started, and is not leaving. */
  boolean isStable(ServerId id) {
    ServerView server = servers.get(id);
    return server != null
        && isResponsive(id)
        && !server.leaving()
        && server.upFor().compareTo(limits.settledAfter()) >= 0;
  }

  /** Whether a majority of these members is responsive. */
  boolean hasMajority(Collection<ServerId> members) {
    return members.stream().filter(this::isResponsive).count() > members.size() / 2;
  }

  boolean hasLeader(GroupView group) {
    return group.leader() != null && isResponsive(group.leader());
  }

  /** Whether the group has a leader and all members are responsive and caught up. */
  boolean isHealthy(GroupView group) {
    return hasLeader(group)
        && group.lagging().isEmpty()
        && group.members().stream().allMatch(this::isResponsive);
  }

  /**
   * Whether a replica can be moved. Leadership must be transferred first, unless it is the only
   * member.
   */
  static boolean canMoveReplica(GroupView group, ServerId member) {
    return group.members().size() == 1 || !member.equals(group.leader());
  }

  /**
   * Whether the group has enough replicas to be moved. Spreading single replicas over more servers
   * would make the failure of any of them lose data.
   */
  boolean isSafeToMove(GroupView group) {
    return group.members().size() >= Math.min(FAULT_TOLERANT_MEMBERS, limits.replicas());
  }

  /**
   * Whether an optional move respects the disk limit and the failure domains.
   *
   * @param receivedBytes what the target is to receive in addition
   */
  boolean canMove(GroupView group, ServerId from, ServerId to, long receivedBytes) {
    ServerView server = servers.get(to);
    return server != null
        && !group.members().contains(to)
        && isWithinDiskLimit(server, receivedBytes + group.load().bytes())
        && diversity(group.moved(from, to).members()) >= diversity(group.members());
  }

  /** Whether the server's disk is so full that it would reject creates as a leader. */
  boolean isFull(ServerId id) {
    ServerView server = servers.get(id);
    return server != null && server.diskBytes() != 0 && server.diskFreeBytes() < RESERVE_BYTES / 2;
  }

  /** Whether the server's disk could store this many more bytes if necessary. */
  static boolean canTake(ServerView server, long bytes) {
    return server.diskBytes() == 0 || server.diskFreeBytes() - bytes >= RESERVE_BYTES;
  }

  /** Whether the server's disk stays within the usage limit with this many more bytes. */
  boolean isWithinDiskLimit(ServerView server, long bytes) {
    return server.diskBytes() == 0 || usedFraction(server, bytes) <= limits.diskUsedMax();
  }

  static double usedFraction(ServerView server, long moreBytes) {
    return server.diskBytes() == 0
        ? 0
        : (double) (server.diskBytes() - server.diskFreeBytes() + moreBytes) / server.diskBytes();
  }

  /**
   * Scores how well the members are spread over failure domains: by the number of distinct zones,
   * then of hosts. Comparable only between sets of equal size.
   */
  int diversity(List<ServerId> members) {
    int zones = 0;
    int hosts = 0;
    for (int i = 0; i < members.size(); i++) {
      ServerView server = servers.get(members.get(i));
      boolean newZone = server != null;
      boolean newHost = server != null;
      for (int j = 0; server != null && j < i; j++) {
        ServerView other = servers.get(members.get(j));
        newZone &= other == null || !other.zone().equals(server.zone());
        newHost &= other == null || !other.host().equals(server.host());
      }
      zones += newZone ? 1 : 0;
      hosts += newHost ? 1 : 0;
    }
    return zones * (members.size() + 1) + hosts;
  }

  /** Returns the score with one additional member. */
  int diversity(List<ServerId> members, ServerId more) {
    return diversity(Stream.concat(members.stream(), Stream.of(more)).toList());
  }

  /** Returns the highest {@link #diversity} score possible with the cluster's zones and hosts. */
  int diversityMax(int members) {
    return Math.min(members, zones) * (members + 1) + Math.min(members, hosts);
  }

  /** Returns the group's operations/s, with a minimum so that idle groups are spread too. */
  double operations(GroupView group) {
    return Math.max(group.load().operationsPerSecond(), limits.idleOperationsPerSecond());
  }
}
