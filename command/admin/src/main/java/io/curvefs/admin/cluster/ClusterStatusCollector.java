package io.curvefs.admin.cluster;

import io.curvefs.admin.cluster.ReportedClusterStatus.InlineBacklog;
import io.curvefs.admin.cluster.ReportedClusterStatus.MetaserverStatus;
import io.curvefs.admin.cluster.ReportedClusterStatus.PeerConnectivity;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.RaftStatsClient;
import io.curvefs.proto.BalanceReply;
import io.curvefs.proto.BalanceRequest;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.HelloReply;
import io.curvefs.proto.Routing;
import io.curvefs.proto.ServerBalance;
import io.curvefs.proto.ServerInfo;
import io.curvefs.proto.ServerStatsReply;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.RpcErrors;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/** Collects the status of the coordinator and of each metaserver. */
public final class ClusterStatusCollector {
  private static final Duration RPC_TIMEOUT = Duration.ofSeconds(5);

  /** For a server that is known to run. On a busy host, it or this process can be very slow. */
  private static final Duration LIVE_SERVER_TIMEOUT = Duration.ofSeconds(15);

  /** For a server that the coordinator does not hear from either. */
  private static final Duration SILENT_SERVER_TIMEOUT = Duration.ofSeconds(2);

  /** Followers learn of a new leader within this time; a longer gap is a fault. */
  private static final Duration LEADER_CHANGE_MAX = Duration.ofSeconds(1);

  private static final String LEADER = "curvefs.raft.leader";
  private static final String LEADER_KNOWN = "curvefs.raft.leader.known";
  static final String APPLIED = "curvefs.raft.applied.index";
  private static final String FIRST_INDEX = "curvefs.raft.first.index";
  private static final String LOG_WRITE_AGE = "curvefs.raft.log.write.age.seconds";
  private static final String BACKLOG_BYTES = "curvefs.inline.backlog.bytes";
  private static final String BACKLOG_AGE = "curvefs.inline.backlog.age.seconds";

  private ClusterStatusCollector() {}

  /**
   * Queries the cluster; unresponsive servers are reported as down.
   *
   * @param given addresses of some of the metaservers
   * @throws IllegalArgumentException if the token is missing or rejected
   */
  public static ReportedClusterStatus collect(AdminClient client, List<HostPort> given) {
    return collect(client, given, false);
  }

  private static ReportedClusterStatus collect(
      AdminClient client, List<HostPort> given, boolean hasCoordinator) {
    Routing routing;
    try {
      routing = client.route("", hasCoordinator ? LIVE_SERVER_TIMEOUT : RPC_TIMEOUT);
    } catch (IOException e) {
      if (RpcErrors.isAuthFailure(e)) {
        throw new IllegalArgumentException(e.getMessage(), e);
      }
      List<MetaserverStatus> servers =
          servers(client, discoverServers(client, given), Routing.getDefaultInstance(), Map.of());
      if (!hasCoordinator && servers.stream().anyMatch(server -> server.leads().contains(0))) {
        return collect(client, given, true);
      }
      return new ReportedClusterStatus(
          servers,
          Routing.getDefaultInstance(),
          BalanceReply.getDefaultInstance(),
          List.of(),
          String.valueOf(e.getMessage()));
    }
    BalanceReply balance = balance(client);
    Map<Integer, ServerBalance> reportedByCoordinator =
        balance.getServersList().stream()
            .collect(Collectors.toMap(ServerBalance::getServer, server -> server));
    boolean isNew = routing.getServersCount() == 0; // the servers have not registered yet
    List<MetaserverStatus> servers =
        servers(
            client,
            isNew ? discoverServers(client, given) : ids(routing.getServersList()),
            routing,
            reportedByCoordinator);
    if (hasLeaderlessGroup(routing, servers) && hasNewSplits(client, routing)) {
      return collect(client, given, true);
    }
    return new ReportedClusterStatus(
        servers,
        routing,
        balance,
        fileSystems(client),
        isNew ? "the cluster is still starting up: try again in a few seconds" : null);
  }

  private static boolean hasLeaderlessGroup(Routing routing, List<MetaserverStatus> servers) {
    return routing.getGroupsList().stream()
        .anyMatch(group -> servers.stream().noneMatch(one -> one.leads().contains(group.getId())));
  }

  /** A group that was split after the routing was fetched looks like one without a leader. */
  private static boolean hasNewSplits(AdminClient client, Routing routing) {
    try {
      return client.route("", RPC_TIMEOUT).getSplitsCount() > routing.getSplitsCount();
    } catch (IOException e) {
      return false;
    }
  }

  private static Map<HostPort, Integer> ids(List<ServerInfo> servers) {
    Map<HostPort, Integer> ids = new LinkedHashMap<>();
    servers.forEach(server -> ids.put(LeaderClient.address(server), server.getId()));
    return ids;
  }

  /** Returns the servers known to any of the given ones, or the given ones if none responds. */
  private static Map<HostPort, Integer> discoverServers(AdminClient client, List<HostPort> given) {
    List<CompletableFuture<HelloReply>> asked =
        given.stream().map(server -> client.hello(server, RPC_TIMEOUT)).toList();
    Map<HostPort, Integer> ids = new LinkedHashMap<>();
    asked.stream()
        .map(answer -> answer.exceptionally(down -> HelloReply.getDefaultInstance()).join())
        .forEach(reply -> ids.putAll(ids(reply.getServersList())));
    if (ids.isEmpty()) {
      given.forEach(address -> ids.put(address, 0));
    }
    return ids;
  }

  private static BalanceReply balance(AdminClient client) {
    try {
      BalanceRequest show = BalanceRequest.getDefaultInstance();
      return client
          .callCoordinator(CoordinateRequest.newBuilder().setBalance(show), LIVE_SERVER_TIMEOUT)
          .getBalance();
    } catch (IOException e) {
      return BalanceReply.getDefaultInstance(); // the status of the servers is still useful
    }
  }

  private static List<FileSystemStatus> fileSystems(AdminClient client) {
    try {
      return client.fileSystems("", RPC_TIMEOUT);
    } catch (IOException e) {
      return List.of(); // the status of the servers is still useful
    }
  }

  private static InlineBacklog backlog(Map<String, Double> metrics, Set<Integer> groups) {
    Map<Integer, Double> bytes = metricByGroup(metrics, BACKLOG_BYTES);
    Map<Integer, Double> seconds = metricByGroup(metrics, BACKLOG_AGE);
    return groups.stream()
        .map(
            group ->
                new InlineBacklog(
                    bytes.getOrDefault(group, 0.0).longValue(),
                    Duration.ofSeconds(seconds.getOrDefault(group, 0.0).longValue())))
        .reduce(InlineBacklog.NONE, InlineBacklog::plus);
  }

  private static Duration logWriteAge(Map<String, Double> metrics) {
    return Duration.ofSeconds(
        metricByGroup(metrics, LOG_WRITE_AGE).values().stream()
            .mapToLong(Double::longValue)
            .max()
            .orElse(0));
  }

  private static Duration statsTimeout(@Nullable ServerBalance reported) {
    if (reported == null || !reported.hasHeartbeatAgeMillis() || reported.getAwaitingHeartbeat()) {
      return RPC_TIMEOUT;
    }
    return reported.getHeartbeatAgeMillis() < RPC_TIMEOUT.toMillis()
        ? LIVE_SERVER_TIMEOUT
        : SILENT_SERVER_TIMEOUT;
  }

  private static List<MetaserverStatus> servers(
      AdminClient client,
      Map<HostPort, Integer> ids,
      Routing routing,
      Map<Integer, ServerBalance> reportedByCoordinator) {
    RaftStatsClient counters = new RaftStatsClient(List.copyOf(ids.keySet()), client.transport());
    Map<HostPort, ServerStatsReply> replies =
        counters.replies(server -> statsTimeout(reportedByCoordinator.get(ids.get(server))));
    Map<HostPort, Map<String, Double>> answers = RaftStatsClient.counters(replies);
    Map<HostPort, Map<String, Double>> later;
    if (ids.keySet().stream()
        .anyMatch(address -> !leaderless(address, ids, answers, routing).isEmpty())) {
      LockSupport.parkNanos(LEADER_CHANGE_MAX.toNanos());
      later =
          counters.read(
              server -> answers.containsKey(server) ? LIVE_SERVER_TIMEOUT : Duration.ZERO);
    } else {
      later = answers;
    }
    Map<HostPort, Integer> running = new LinkedHashMap<>(ids);
    running.keySet().retainAll(answers.keySet());
    Map<HostPort, Set<Integer>> unreachable =
        running.size() > 1 ? counters.probe(running) : Map.of();
    Map<Integer, Double> newest = new HashMap<>();
    Map<Integer, Double> truncated = new HashMap<>(); // a member with less needs a snapshot
    for (Map<String, Double> answer : answers.values()) {
      metricByGroup(answer, APPLIED)
          .forEach((group, index) -> newest.merge(group, index, Math::max));
      Map<Integer, Double> leads = metricByGroup(answer, LEADER);
      metricByGroup(answer, FIRST_INDEX)
          .forEach(
              (group, first) -> {
                if (leads.getOrDefault(group, 0.0) > 0) {
                  truncated.put(group, first - 1);
                }
              });
    }
    List<MetaserverStatus> all = new ArrayList<>();
    for (Map.Entry<HostPort, Integer> server : ids.entrySet()) {
      HostPort address = server.getKey();
      int id = server.getValue();
      Map<String, Double> answer = answers.getOrDefault(address, Map.of());
      Map<Integer, Double> applied = metricByGroup(answer, APPLIED);
      Map<Integer, Double> expected = new HashMap<>(newest);
      Set<Integer> groups = expected.keySet();
      ServerStatsReply reply = replies.getOrDefault(address, ServerStatsReply.getDefaultInstance());
      ReportedIntegrity integrity = ReportedIntegrity.of(reply);
      groups.removeIf(integrity::isDamaged); // a damaged replica is stopped, not catching up
      groups.removeIf(group -> isBeingAdded(group, id, routing));
      groups.removeIf(
          group -> !applied.containsKey(group) && !shouldHaveReplica(group, id, routing));
      double behind =
          expected.entrySet().stream()
              .mapToDouble(group -> group.getValue() - applied.getOrDefault(group.getKey(), 0.0))
              .sum();
      boolean whole =
          groups.stream()
              .allMatch(
                  group ->
                      applied.getOrDefault(group, 0.0)
                          >= Math.max(1, truncated.getOrDefault(group, 0.0)));
      Map<Integer, Double> leads = metricByGroup(answer, LEADER);
      leads.values().removeIf(is -> is <= 0);
      Set<Integer> hosted = new HashSet<>(applied.keySet());
      integrity.damaged().forEach(replica -> hosted.add(replica.getGroup()));
      boolean isUp = answers.containsKey(address);
      Set<Integer> leaderless = leaderless(address, ids, answers, routing);
      leaderless.removeIf(integrity::isDamaged);
      if (later.containsKey(address)) {
        leaderless.retainAll(leaderless(address, ids, later, routing));
      }
      all.add(
          new MetaserverStatus(
              id,
              address,
              isUp,
              Set.copyOf(leads.keySet()),
              isUp ? hosted.size() : groups(id, routing),
              whole,
              behind,
              logWriteAge(answer),
              answer.get(RaftStatsClient.DISK_FREE),
              reportedByCoordinator.get(id),
              new PeerConnectivity(
                  leaderless,
                  unreachable.getOrDefault(address, Set.of()),
                  isIsolated(address, id, unreachable)),
              backlog(answer, leads.keySet()),
              integrity,
              reply.getVersion()));
    }
    return all;
  }

  /**
   * Returns the groups that another server leads while this member knows no leader. Replicas that
   * are being added or removed are ignored.
   */
  private static Set<Integer> leaderless(
      HostPort address,
      Map<HostPort, Integer> ids,
      Map<HostPort, Map<String, Double>> answers,
      Routing routing) {
    int id = ids.getOrDefault(address, 0);
    Set<Integer> groups = new HashSet<>();
    metricByGroup(answers.getOrDefault(address, Map.of()), LEADER_KNOWN)
        .forEach(
            (group, known) -> {
              if (known == 0
                  && shouldHaveReplica(group, id, routing)
                  && !isBeingAdded(group, id, routing)
                  && routing.getMovesList().stream()
                      .noneMatch(move -> move.getGroup() == group && move.getRemove() == id)
                  && answers.values().stream()
                      .anyMatch(
                          other -> other.getOrDefault(LEADER + "{group=" + group + "}", 0.0) > 0)) {
                groups.add(group);
              }
            });
    return groups;
  }

  /**
   * Returns whether a server can reach none of the other running servers, or none of them can reach
   * it.
   */
  private static boolean isIsolated(
      HostPort address, int id, Map<HostPort, Set<Integer>> unreachable) {
    Map<HostPort, Set<Integer>> others = new HashMap<>(unreachable);
    Set<Integer> own = others.remove(address);
    return own != null
        && !others.isEmpty()
        && (own.size() >= others.size()
            || others.values().stream().allMatch(failed -> failed.contains(id)));
  }

  /**
   * Returns whether a server is receiving its initial copy of a group, in which case its lag is
   * ignored.
   */
  private static boolean isBeingAdded(int group, int server, Routing routing) {
    return routing.getMovesList().stream()
        .anyMatch(move -> move.getGroup() == group && move.getAdd() == server);
  }

  /** Returns the number of groups that should have a replica on a server. */
  private static int groups(int server, Routing routing) {
    long data =
        routing.getGroupsList().stream()
            .filter(group -> group.getServersList().contains(server))
            .count();
    return (int) data + (shouldHaveReplica(0, server, routing) ? 1 : 0);
  }

  /**
   * Returns whether a group should have a replica on a server. Unless the routing lists the
   * coordinator's servers, they are assumed to be those of the data groups. A data group that it
   * does not list, such as the parent or an early child of a split, needs no replica.
   *
   * @param server the server's id; 0 if unknown, which matches every group
   */
  private static boolean shouldHaveReplica(int id, int server, Routing routing) {
    if (id == 0 && server != 0 && routing.getCoordinatorsCount() > 0) {
      return routing.getCoordinatorsList().contains(server);
    }
    List<GroupInfo> groups =
        routing.getGroupsList().stream().filter(group -> group.getId() == id).toList();
    return server == 0
        || (id == 0 ? routing.getGroupsList() : groups)
            .stream().anyMatch(group -> group.getServersList().contains(server));
  }

  /** Returns the values of a per-group metric, by group. */
  static Map<Integer, Double> metricByGroup(Map<String, Double> values, String metric) {
    String before = metric + "{group=";
    Map<Integer, Double> found = new TreeMap<>();
    values.forEach(
        (name, value) -> {
          if (name.startsWith(before)) {
            found.put(
                Integer.parseInt(name.substring(before.length(), name.length() - "}".length())),
                value);
          }
        });
    return found;
  }
}
