package io.curvefs.admin.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.MetricValue;
import io.curvefs.proto.ServerStatsReply;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.ConnectionAcceptor;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.ProtocolVersion;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.rpc.RpcHandler;
import io.curvefs.runtime.rpc.RpcServer;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class ClusterStatusCollectorTest {
  @Test
  void a_slow_server_that_sends_heartbeats_is_reported_as_up_with_its_backlog() throws IOException {
    CompletableFuture<CoordinateReply> coordinator = new CompletableFuture<>();
    ServerStatsReply stats =
        ServerStatsReply.newBuilder()
            .addValues(MetricValue.newBuilder().setName("curvefs.raft.leader{group=0}").setValue(1))
            .addValues(MetricValue.newBuilder().setName("curvefs.raft.leader{group=1}").setValue(1))
            .addValues(
                MetricValue.newBuilder()
                    .setName("curvefs.inline.backlog.bytes{group=1}")
                    .setValue(4096))
            .addValues(
                MetricValue.newBuilder()
                    .setName("curvefs.inline.backlog.age.seconds{group=1}")
                    .setValue(70))
            .build();
    RpcHandler slow =
        (method, request, deadline) ->
            switch (method) {
              case COORDINATE -> coordinator;
              case STATS ->
                  new CompletableFuture<ServerStatsReply>()
                      .completeOnTimeout(stats, 1200, TimeUnit.MILLISECONDS);
              default -> RpcErrors.failedWith(ErrorCode.BAD_REQUEST, "not supported");
            };
    try (RpcServer server =
        RpcServer.start(
            new HostPort("127.0.0.1", 0), 1, ConnectionAcceptor.unauthenticated(slow))) {
      CoordinateReply.Builder reply = CoordinateReply.newBuilder();
      reply
          .getRoutingBuilder()
          .setProtocol(ProtocolVersion.CURRENT)
          .addServersBuilder()
          .setId(1)
          .setHost("127.0.0.1")
          .setPort(server.port());
      reply.getBalanceBuilder().addServersBuilder().setServer(1).setHeartbeatAgeMillis(0);
      coordinator.complete(reply.build());
      List<HostPort> addresses = List.of(new HostPort("127.0.0.1", server.port()));

      try (AdminClient client = new AdminClient(addresses, ClientCredentials.none())) {
        assertThat(ClusterStatusCollector.collect(client, addresses).servers())
            .singleElement()
            .matches(status -> status.isResponding() && status.leads().contains(0))
            .extracting(ReportedClusterStatus.MetaserverStatus::backlog)
            .isEqualTo(new ReportedClusterStatus.InlineBacklog(4096, Duration.ofSeconds(70)));
      }
    }
  }
}
