package io.curvefs.metaserver.coordinator.leader;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.ClusterPlacementState;
import io.curvefs.metaserver.balance.ClusterPlacementState.GroupView;
import io.curvefs.metaserver.balance.ClusterPlacementState.ReplicaCost;
import io.curvefs.metaserver.balance.ClusterPlacementState.ServerView;
import io.curvefs.metaserver.balance.PartitionKey;
import io.curvefs.metaserver.balance.PartitionLoad;
import io.curvefs.metaserver.balance.RebalanceStep;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.GroupLoad;
import io.curvefs.proto.GroupSplit;
import io.curvefs.proto.PartitionId;
import io.curvefs.proto.PartitionStats;
import io.curvefs.proto.ReplicaCopy;
import io.curvefs.proto.ServerHeartbeatRequest;
import io.curvefs.proto.ServerInfo;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * The latest server and group status from each metaserver's heartbeats. Approximate, and valid for
 * one term. Thread-safe.
 */
public final class ServerReports {
  private static final int COORDINATOR = 0;

  /** A leadership claim older than this is ignored, because the server may be down. */
  private static final Duration REPORT_MAX_AGE = Duration.ofSeconds(5);

  /**
   * Maximum number of log entries by which a member may lag the index in its leader's previous
   * heartbeat.
   */
  private static final long MAX_LAG_ENTRIES = 10_000;

  private final LongSupplier nanoTime;
  private final long begun;

  @GuardedBy("this")
  private final Map<Integer, Report> reports = new HashMap<>();

  @GuardedBy("this")
  private final Map<Integer, GroupLoad> loads = new HashMap<>();

  @GuardedBy("this")
  private final Map<Integer, MovingAverageRate> operations = new HashMap<>();

  /** Not kept by group, so that the children of a split start with their parent's figures. */
  @GuardedBy("this")
  private final Map<PartitionKey, PartitionFigures> partitions = new HashMap<>();

  private static final class PartitionFigures {
    private final MovingAverageRate operations = new MovingAverageRate();
    private long inodes;
  }

  /** When {@link #silence} was first asked about each server that had not reported. */
  @GuardedBy("this")
  private final Map<ServerId, Long> awaitedSince = new HashMap<>();

  /**
   * One received heartbeat.
   *
   * @param groups the status of the server's replicas
   * @param before their status in the previous heartbeat
   */
  private record Report(
      long at,
      ServerHeartbeatRequest heartbeat,
      Map<Integer, GroupLoad> groups,
      Map<Integer, GroupLoad> before) {}

  public ServerReports(LongSupplier nanoTime) {
    this.nanoTime = nanoTime;
    this.begun = nanoTime.getAsLong();
  }

  public synchronized void add(ServerHeartbeatRequest heartbeat) {
    long now = nanoTime.getAsLong();
    int server = heartbeat.getServer().getId();
    Report last = reports.get(server);
    Map<Integer, GroupLoad> groups = new HashMap<>();
    for (GroupLoad load : heartbeat.getGroupsList()) {
      int group = load.getGroup();
      groups.put(group, load);
      if (load.getLeader()) {
        loads.put(group, load.toBuilder().clearPartitions().build());
      }
      GroupLoad before = last == null ? null : last.groups.get(group);
      addPartitions(load, before, last == null ? 0 : now - last.at, now);
      if (last != null && before != null) {
        long more = load.getRequests() - before.getRequests();
        operations
            .computeIfAbsent(group, absent -> new MovingAverageRate())
            .add(
                more >= 0 ? more : load.getRequests(), // a restart has reset the counter
                load.getLeader() ? now - last.at : 0,
                now);
      }
    }
    reports.put(server, new Report(now, heartbeat, groups, last == null ? Map.of() : last.groups));
  }

  private synchronized void addPartitions(
      GroupLoad load, @Nullable GroupLoad before, long elapsedNanos, long now) {
    Map<PartitionId, Long> earlier = new HashMap<>();
    if (before != null) {
      before.getPartitionsList().forEach(one -> earlier.put(one.getId(), one.getRequests()));
    }
    for (PartitionStats stats : load.getPartitionsList()) {
      PartitionFigures figures =
          partitions.computeIfAbsent(
              new PartitionKey(stats.getId().getFileSystem(), stats.getId().getPartition()),
              absent -> new PartitionFigures());
      figures.inodes = stats.getInodes();
      Long requests = earlier.get(stats.getId());
      if (requests != null && requests <= stats.getRequests()) {
        figures.operations.add(stats.getRequests() - requests, elapsedNanos, now);
      }
    }
  }

  /** Forgets the groups that have been split, and the partitions of deleted file systems. */
  public synchronized void forgetRemoved(CoordinatorTables tables) {
    for (GroupSplit split : tables.splits()) {
      if (split.getDone()) {
        loads.remove(split.getParent());
        operations.remove(split.getParent());
      }
    }
    Set<Integer> fileSystems =
        tables.fileSystems().stream().map(FileSystem::getId).collect(Collectors.toSet());
    partitions.keySet().removeIf(key -> !fileSystems.contains(key.fileSystem()));
  }

  public synchronized boolean haveAllReported(List<ServerInfo> servers) {
    return reports.keySet().containsAll(servers.stream().map(ServerInfo::getId).toList());
  }

  public synchronized boolean hasReported(ServerId server) {
    return reports.containsKey(server.value());
  }

  /**
   * Returns how long a server's next heartbeat has been awaited. A server that has not reported may
   * have just joined, so its silence starts with the first call, not with the term.
   */
  public synchronized Duration silence(ServerId server) {
    long now = nanoTime.getAsLong();
    Report last = reports.get(server.value());
    return Duration.ofNanos(
        now - (last == null ? awaitedSince.computeIfAbsent(server, id -> now) : last.at));
  }

  /** Returns whether the server's latest report lists a replica of the group. */
  public synchronized boolean hasReplica(int server, int group) {
    Report report = reports.get(server);
    return report != null && report.groups.containsKey(group);
  }

  /** Returns whether any member's latest report says that its replica differs from another. */
  public synchronized boolean replicasDiffer(int group, List<Integer> members) {
    for (int server : members) {
      Report report = reports.get(server);
      GroupLoad replica = report == null ? null : report.groups.get(group);
      if (replica != null && replica.getDiffers()) {
        return true;
      }
    }
    return false;
  }

  /** Returns the disk space of all replicas in a server's latest report. */
  public synchronized long replicaBytes(ServerId server) {
    Report report = reports.get(server.value());
    return report == null
        ? 0
        : report.groups.values().stream().mapToLong(GroupLoad::getDiskBytes).sum();
  }

  /** Returns the snapshots that running servers are receiving, ordered by group. */
  public synchronized List<ReplicaCopy> copies() {
    long now = nanoTime.getAsLong();
    List<ReplicaCopy> copies = new ArrayList<>();
    reports.forEach(
        (server, report) -> {
          for (GroupLoad replica : report.groups.values()) {
            if (replica.getSnapshots().getReceiving()
                && now - report.at < REPORT_MAX_AGE.toNanos()) {
              GroupLoad leader =
                  loads.getOrDefault(replica.getGroup(), GroupLoad.getDefaultInstance());
              long sent = leader.getSnapshots().getSentBytes();
              long total = sent > 0 ? sent : leader.getDiskBytes();
              copies.add(
                  ReplicaCopy.newBuilder()
                      .setGroup(replica.getGroup())
                      .setServer(server)
                      .setTotalBytes(Math.max(total, replica.getSnapshots().getReceivedBytes()))
                      .setProgress(replica.getSnapshots())
                      .build());
            }
          }
        });
    copies.sort(
        Comparator.comparingInt(ReplicaCopy::getGroup).thenComparingInt(ReplicaCopy::getServer));
    return copies;
  }

  /**
   * Returns whether all servers that reported recently have the routing of the given epoch or a
   * later one.
   */
  public synchronized boolean allHaveRoutingEpoch(long epoch) {
    long now = nanoTime.getAsLong();
    return reports.values().stream()
        .filter(report -> now - report.at < REPORT_MAX_AGE.toNanos())
        .allMatch(report -> report.heartbeat.getRoutingEpoch() >= epoch);
  }

  /** Returns how long this server has been collecting reports. */
  public Duration collectionTime() {
    return Duration.ofNanos(nanoTime.getAsLong() - begun);
  }

  /** Returns the latest load reported by each group's leader. */
  public synchronized Collection<GroupLoad> loads() {
    return List.copyOf(loads.values());
  }

  /**
   * Builds the balancing policy's view of the cluster.
   *
   * @param inFlight see {@link ClusterPlacementState#inFlight}
   */
  public synchronized ClusterPlacementState picture(
      CoordinatorTables tables, List<RebalanceStep> inFlight) {
    long now = nanoTime.getAsLong();
    Map<Integer, List<Integer>> members = new TreeMap<>();
    Set<Integer> eligibleServers = new TreeSet<>();
    for (GroupInfo group : tables.groups()) {
      members.put(group.getId(), group.getServersList());
      eligibleServers.addAll(group.getServersList());
    }
    members.put(COORDINATOR, tables.coordinators());
    eligibleServers.addAll(tables.coordinators());
    // servers without replicas can be move destinations too
    tables.servers().forEach(server -> eligibleServers.add(server.getId()));
    Map<Integer, List<PartitionKey>> keys = partitionsByGroup(tables);
    return new ClusterPlacementState(
        servers(tables).stream()
            .filter(server -> eligibleServers.contains(server.id().value()))
            .toList(),
        members.entrySet().stream()
            .map(
                group ->
                    group(
                        group.getKey(),
                        group.getValue(),
                        keys.getOrDefault(group.getKey(), List.of()),
                        now))
            .toList(),
        inFlight);
  }

  private static Map<Integer, List<PartitionKey>> partitionsByGroup(CoordinatorTables tables) {
    Map<Integer, List<PartitionKey>> keys = new HashMap<>();
    for (FileSystem fileSystem : tables.fileSystems()) {
      for (int i = 0; i < fileSystem.getPartitionGroupsCount(); i++) {
        keys.computeIfAbsent(fileSystem.getPartitionGroups(i), absent -> new ArrayList<>())
            .add(new PartitionKey(fileSystem.getId(), i));
      }
    }
    return keys;
  }

  /** All servers of the cluster. */
  public synchronized List<ServerView> servers(CoordinatorTables tables) {
    long now = nanoTime.getAsLong();
    List<Integer> leaving = tables.cluster().getDrainingServersList();
    return tables.servers().stream()
        .map(server -> server(server, leaving.contains(server.getId()), now))
        .toList();
  }

  private synchronized ServerView server(ServerInfo server, boolean leaving, long now) {
    Report last = reports.get(server.getId());
    ServerHeartbeatRequest heartbeat =
        last == null ? ServerHeartbeatRequest.getDefaultInstance() : last.heartbeat;
    return new ServerView(
        new ServerId(server.getId()),
        server.getHost(),
        server.getZone(),
        leaving,
        Duration.ofMillis(heartbeat.getUpMillis()),
        Duration.ofNanos(now - (last == null ? begun : last.at)),
        heartbeat.getDiskBytes(),
        heartbeat.getDiskFreeBytes());
  }

  private synchronized GroupView group(
      int group, List<Integer> members, List<PartitionKey> keys, long now) {
    Integer leader = leader(group, members, now);
    Set<ServerId> behind = new HashSet<>();
    for (int member : members) {
      if (leader == null || (member != leader && isBehind(group, member, leader))) {
        behind.add(new ServerId(member));
      }
    }
    return new GroupView(
        new RaftGroupId(group),
        members.stream().map(ServerId::new).toList(),
        leader == null ? null : new ServerId(leader),
        behind,
        cost(group, keys));
  }

  private synchronized ReplicaCost cost(int group, List<PartitionKey> keys) {
    List<PartitionLoad> reported = new ArrayList<>();
    for (PartitionKey key : keys) {
      PartitionFigures figures = partitions.get(key);
      if (figures != null) {
        reported.add(new PartitionLoad(key, figures.inodes, figures.operations.perSecond()));
      }
    }
    GroupLoad load = loads.get(group);
    MovingAverageRate average = operations.get(group);
    return new ReplicaCost(
        average == null ? 0 : average.perSecond(),
        load == null ? reported.stream().mapToLong(PartitionLoad::inodes).sum() : load.getInodes(),
        load == null ? 0 : load.getDiskBytes(),
        reported);
  }

  /** Returns the member with the highest term among those that claim leadership. */
  private synchronized @Nullable Integer leader(int group, List<Integer> members, long now) {
    Integer leader = null;
    long newest = 0;
    for (int member : members) {
      Report report = reports.get(member);
      GroupLoad replica = replica(member, group);
      if (report != null
          && replica.getLeader()
          && replica.getTerm() >= newest
          && now - report.at < REPORT_MAX_AGE.toNanos()) {
        leader = member;
        newest = replica.getTerm();
      }
    }
    return leader;
  }

  private synchronized boolean isBehind(int group, int member, int leader) {
    long has = replica(member, group).getLastIndex();
    Report report = reports.get(leader);
    GroupLoad led = report == null ? null : report.before.get(group);
    return has == 0
        || replica(member, group).getSnapshots().getReceiving()
        || (led != null && has < led.getLastIndex() - MAX_LAG_ENTRIES);
  }

  /** Returns what a server last reported about its replica of a group, or an empty message. */
  public synchronized GroupLoad replica(int server, int group) {
    Report report = reports.get(server);
    return report == null
        ? GroupLoad.getDefaultInstance()
        : report.groups.getOrDefault(group, GroupLoad.getDefaultInstance());
  }
}
