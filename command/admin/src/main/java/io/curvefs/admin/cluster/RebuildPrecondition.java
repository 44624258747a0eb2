package io.curvefs.admin.cluster;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.metaserver.node.DataDirectory;
import io.curvefs.proto.AuthState;
import io.curvefs.proto.Grant;
import io.curvefs.proto.HelloReply;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.auth.ClusterKey;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.RpcErrors;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/** Checks that no metaserver with replicas is running, which would form a second cluster. */
public final class RebuildPrecondition {
  private static final Duration HELLO_TIMEOUT = Duration.ofSeconds(10);

  private RebuildPrecondition() {}

  /**
   * Queries the other servers that a stopped server knows, with that server's cluster key.
   *
   * @throws IOException with a one-line message that names the running servers and the fix
   */
  public static void require(DataDirectory survivor) throws IOException {
    int self = survivor.serverId().value();
    List<ServerInfo> servers = survivor.servers();
    List<Integer> running = new ArrayList<>();
    try (AdminClient client = new AdminClient(List.of(), credentials(survivor))) {
      Map<ServerInfo, CompletableFuture<HelloReply>> asked = new LinkedHashMap<>();
      servers.forEach(
          server -> asked.put(server, client.hello(LeaderClient.address(server), HELLO_TIMEOUT)));
      for (Map.Entry<ServerInfo, CompletableFuture<HelloReply>> each : asked.entrySet()) {
        if (hasReplicas(each.getKey(), each.getValue())) {
          running.add(each.getKey().getId());
        }
      }
    }
    if (running.contains(self)) {
      throw new IOException("metaserver " + self + " is running: stop it first");
    }
    if (running.isEmpty()) {
      return;
    }
    String names = ClusterHealthReport.list(running, "and");
    if (2 * (running.size() + 1) > servers.size()) {
      throw new IOException(
          ("a majority still answers (%s, with this one): start this metaserver again, and follow"
                  + " the advice of 'curvefs cluster'. If a Raft group has lost its majority all"
                  + " the same, stop all metaservers first")
              .formatted(names));
    }
    throw new IOException(
        "replicas are still running on %s: stop all metaservers, and add their data directories with --from"
            .formatted(names));
  }

  private static ClientCredentials credentials(DataDirectory survivor) throws IOException {
    ClientCredentials credentials = ClientCredentials.none();
    AuthState key = survivor.key();
    if (key.hasKey()) {
      Grant grant = Grant.newBuilder().setServer(survivor.serverId().value()).build();
      credentials.adopt(new ClusterKey(key.getKey()).issue(grant, List.of()));
    }
    return credentials;
  }

  private static boolean hasReplicas(ServerInfo server, CompletableFuture<HelloReply> hello)
      throws IOException {
    try {
      return AdminClient.await(hello).getReplicasList().stream()
          .anyMatch(replica -> replica.getLastIndex() > 0);
    } catch (IOException e) {
      if (RpcErrors.isAuthFailure(e)) {
        throw new IOException(
            "metaserver %d at %s is running with another cluster key: stop it first"
                .formatted(server.getId(), LeaderClient.address(server)),
            e);
      }
      return false;
    }
  }
}
