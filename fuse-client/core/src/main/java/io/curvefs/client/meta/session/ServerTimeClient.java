package io.curvefs.client.meta.session;

import io.curvefs.proto.HelloReply;
import io.curvefs.proto.HelloRequest;
import io.curvefs.proto.Routing;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.rpc.RpcTransport;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** Asks the members of the coordinator for their time, for {@link ClusterClock}. Thread-safe. */
record ServerTimeClient(RpcTransport rpc, MountRoutingTable routes) {
  private static final int SERVERS_MAX = 5;
  private static final Duration TIMEOUT = Duration.ofSeconds(5);
  private static final HelloRequest REQUEST = HelloRequest.newBuilder().setTimeOnly(true).build();

  List<CompletableFuture<Long>> ask() {
    Routing routing = routes.current();
    return routing.getServersList().stream()
        .filter(server -> isCoordinator(routing, server.getId()))
        .sorted(Comparator.comparingInt(ServerInfo::getId))
        .limit(SERVERS_MAX)
        .map(this::ask)
        .toList();
  }

  private CompletableFuture<Long> ask(ServerInfo server) {
    try {
      return rpc.call(
              LeaderClient.address(server), RpcMethod.HELLO, REQUEST, HelloReply.class, TIMEOUT)
          .thenApply(
              reply -> reply.getClusterUuid().equals(routes.cluster()) ? reply.getNowMicros() : 0);
    } catch (IllegalStateException e) { // closed
      return CompletableFuture.failedFuture(e);
    }
  }

  private static boolean isCoordinator(Routing routing, int server) {
    return routing.getCoordinatorsCount() > 0
        ? routing.getCoordinatorsList().contains(server)
        : routing.getGroupsList().stream()
            .anyMatch(group -> group.getServersList().contains(server));
  }
}
