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

/** A picture of a cluster as the limits see it, with all steps under way done. */
final class Cluster {
  /** Its leader asks for the steps, and mounts look for it: it moves only when it must. */
  static final GroupId COORDINATOR = new GroupId(0);

  /** Below half of that a server refuses to create files. */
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

  /** Whether it must be taken for gone. */
  boolean isLost(ServerId id) {
    Server server = servers.get(id);
    return server == null || server.silentFor().compareTo(limits.lostAfter()) >= 0;
  }

  boolean isLeaving(ServerId id) {
    Server server = servers.get(id);
    return server != null && server.leaving();
  }

  /** Whether what it has may stay there. */
  boolean isHome(ServerId id) {
    return !isLost(id) && !isLeaving(id);
  }

  /** Whether it was heard of a moment ago. */
  boolean answers(ServerId id) {
    Server server = servers.get(id);
    return server != null && server.silentFor().compareTo(limits.silentAfter()) < 0;
  }

  /** Whether it answers, and neither has just started nor is leaving. */
  boolean isSettled(ServerId id) {
    Server server = servers.get(id);
    return server != null
        && answers(id)
        && !server.leaving()
        && server.upFor().compareTo(limits.settledAfter()) >= 0;
  }

  /** Whether these could decide something now. */
  boolean hasMajority(Collection<ServerId> members) {
    return members.stream().filter(this::answers).count() > members.size() / 2;
  }

  boolean isLed(Group group) {
    return group.leader() != null && answers(group.leader());
  }

  /** Whether no member is missing anything. */
  boolean isWhole(Group group) {
    return isLed(group)
        && group.behind().isEmpty()
        && group.members().stream().allMatch(this::answers);
  }

  /** Whether a replica can move: a leader is moved first, unless nobody else is there to lead. */
  static boolean mayGo(Group group, ServerId member) {
    return group.members().size() == 1 || !member.equals(group.leader());
  }

  /** Whether its disk could take so many bytes, if it must. */
  static boolean canTake(Server server, long bytes) {
    return server.diskBytes() == 0 || server.diskFreeBytes() - bytes >= RESERVE_BYTES;
  }

  /** Whether its disk is not too full when it has so many bytes more. */
  boolean hasRoom(Server server, long bytes) {
    return server.diskBytes() == 0 || usedPart(server, bytes) <= limits.diskUsedMax();
  }

  static double usedPart(Server server, long moreBytes) {
    return server.diskBytes() == 0
        ? 0
        : (double) (server.diskBytes() - server.diskFreeBytes() + moreBytes) / server.diskBytes();
  }

  /**
   * How well these are kept apart: by the number of their zones, then by that of their hosts. Only
   * for comparing sets of one size.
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

  /** The same with one more. */
  int apart(List<ServerId> members, ServerId more) {
    return apart(Stream.concat(members.stream(), Stream.of(more)).toList());
  }

  /** What {@link #apart} is at most, as far as there are zones and hosts. */
  int apartMax(int members) {
    return Math.min(members, zones) * (members + 1) + Math.min(members, hosts);
  }

  /** Operations/s; idle groups count a little, so that they are spread too. */
  double operations(Group group) {
    return Math.max(group.load().operationsPerSecond(), limits.idleOperationsPerSecond());
  }
}
