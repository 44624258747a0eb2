package io.curvefs.metaserver.server;

import io.curvefs.metaserver.coordinator.membership.RaftPortProbe;
import io.curvefs.metaserver.node.MetaServerConfig;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.LeaderClient;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/**
 * Checks connectivity to the Raft port, which is next to the client port and is often missing from
 * firewall rules.
 */
final class RaftPortConnectivity {
  private static final int CONNECT_MILLIS_MAX = 1000;

  private RaftPortConnectivity() {}

  /**
   * Probes the Raft ports of these servers concurrently.
   *
   * @param threads each probe blocks one for up to a second
   * @return the ids of the servers that did not accept a connection
   */
  static CompletableFuture<List<Integer>> unreachable(
      RaftPortProbe ports, List<ServerInfo> servers, Executor threads) {
    List<CompletableFuture<List<Integer>>> probes =
        servers.stream()
            .map(
                server ->
                    CompletableFuture.<List<Integer>>supplyAsync(
                        () -> ports.problem(server) == null ? List.of() : List.of(server.getId()),
                        threads))
            .toList();
    return CompletableFuture.allOf(probes.toArray(CompletableFuture<?>[]::new))
        .thenApply(
            done -> probes.stream().flatMap(probe -> probe.getNow(List.of()).stream()).toList());
  }

  /**
   * Returns a user-facing reason why this server cannot connect to another server's Raft port, or
   * null if it can.
   */
  static @Nullable String problem(ServerInfo server) {
    HostPort address = MetaServerConfig.raftAddress(LeaderClient.address(server));
    try (Socket socket = new Socket()) {
      socket.connect(new InetSocketAddress(address.host(), address.port()), CONNECT_MILLIS_MAX);
      return null;
    } catch (IOException e) {
      return ("metaserver %s cannot be reached at its Raft port %s: is it running, and is that"
              + " port open?")
          .formatted(server.getId(), address);
    }
  }
}
