package io.curvefs.metaserver.membership;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.node.DataDirectory;
import io.curvefs.metaserver.node.MetaServerConfig;
import io.curvefs.metaserver.node.RaftNames;
import io.curvefs.metaserver.raft.RaftAddresses;
import io.curvefs.proto.Routing;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.ProtocolVersion;
import java.io.IOException;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * This server's view of the cluster's servers and their addresses. It is persisted in the data
 * directory, and Raft resolves member names through it. Thread-safe.
 */
public final class KnownServers {
  private static final Logger log = LoggerFactory.getLogger(KnownServers.class);

  private final DataDirectory directory;
  private final RaftAddresses raft;
  private final List<HostPort> configured;

  @GuardedBy("this")
  private final Map<Integer, ServerInfo> servers = new TreeMap<>();

  /** Former addresses of servers that have moved, which the coordinator may still report. */
  @GuardedBy("this")
  private final Map<Integer, HostPort> formerAddresses = new HashMap<>();

  @GuardedBy("this")
  private final Map<Integer, ServerInfo> refused = new TreeMap<>();

  /**
   * Loads the servers from the data directory.
   *
   * @param raft the address table to keep up to date
   * @param configured the addresses to try when no known server responds
   */
  public KnownServers(
      DataDirectory directory, RaftAddresses raft, Collection<HostPort> configured) {
    this.directory = directory;
    this.raft = raft;
    this.configured = List.copyOf(configured);
    directory.servers().forEach(server -> servers.put(server.getId(), server));
    updateRaftAddresses();
  }

  private synchronized void updateRaftAddresses() {
    raft.refuse(refused.values().stream().map(RaftNames::of).toList());
    raft.update(
        servers.values().stream()
            .collect(
                Collectors.toMap(
                    RaftNames::of,
                    server -> MetaServerConfig.raftAddress(LeaderClient.address(server)),
                    (one, other) -> other)));
  }

  /**
   * Records the address that a server reports for itself, which it does before it opens its data.
   * One whose release is not supported gets no Raft request, because it could misread log entries.
   */
  public synchronized void recordSelfReport(ServerInfo server) {
    if (!ProtocolVersion.isSupported(server.getProtocol())) {
      log.warn(
          "refusing metaserver {} at {}, which runs an unsupported release: install this release there",
          server.getId(),
          LeaderClient.address(server));
      refused.put(server.getId(), server);
      updateRaftAddresses();
      return;
    }
    recheck(server);
    ServerInfo known = servers.put(server.getId(), server);
    if (server.equals(known)) {
      return;
    }
    if (known != null && !LeaderClient.address(known).equals(LeaderClient.address(server))) {
      log.info(
          "server {} is now at {} (was {})",
          server.getId(),
          LeaderClient.address(server),
          LeaderClient.address(known));
      formerAddresses.put(server.getId(), LeaderClient.address(known));
    }
    publishAndSave();
  }

  /** Returns the servers whose last report showed an unsupported release. */
  public synchronized List<ServerInfo> refused() {
    return List.copyOf(refused.values());
  }

  /** Ends the refusal of a running server if it now has a supported release. */
  public synchronized void recheck(ServerInfo running) {
    if (ProtocolVersion.isSupported(running.getProtocol())
        && refused.remove(running.getId()) != null) {
      updateRaftAddresses();
    }
  }

  /** Applies the coordinator's server list. Initial servers may not have registered yet. */
  synchronized void update(Routing routing) {
    Map<Integer, ServerInfo> before = Map.copyOf(servers);
    Set<Integer> members = new HashSet<>();
    routing.getServersList().forEach(server -> members.add(server.getId()));
    routing.getGroupsList().forEach(group -> members.addAll(group.getServersList()));
    servers.keySet().retainAll(members);
    refused.keySet().retainAll(members);
    merge(routing.getServersList());
    if (!before.equals(servers)) {
      publishAndSave();
    }
  }

  /** Merges another server's list of all servers. */
  synchronized void learn(List<ServerInfo> all) {
    merge(all);
    publishAndSave();
  }

  private synchronized void merge(List<ServerInfo> all) {
    for (ServerInfo server : all) {
      if (!LeaderClient.address(server).equals(formerAddresses.get(server.getId()))) {
        formerAddresses.remove(server.getId());
        servers.put(server.getId(), server);
      }
    }
  }

  private synchronized void publishAndSave() {
    updateRaftAddresses();
    try {
      directory.saveServers(servers.values());
    } catch (IOException e) {
      log.warn("cannot save the addresses of the other servers: {}", e.getMessage());
    }
  }

  /** Returns all servers except the given one. */
  public synchronized List<ServerInfo> others(int self) {
    return servers.values().stream().filter(server -> server.getId() != self).toList();
  }

  public synchronized List<ServerInfo> all() {
    return List.copyOf(servers.values());
  }

  /** Returns the addresses at which the coordinator may be found. */
  public synchronized List<HostPort> addresses() {
    return Stream.concat(servers.values().stream().map(LeaderClient::address), configured.stream())
        .distinct()
        .toList();
  }

  /** Returns a server's Raft name, derived from its address if the server is not known yet. */
  public synchronized HostPort raftName(ServerId id, HostPort address) {
    ServerInfo known = servers.get(id.value());
    return known == null ? RaftNames.ofInitialServer(address) : RaftNames.of(known);
  }

  public synchronized Optional<ServerInfo> byRaftName(HostPort raftName) {
    return servers.values().stream()
        .filter(server -> RaftNames.of(server).equals(raftName))
        .findFirst();
  }
}
