package io.curvefs.simulation;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.MessageLite;
import io.curvefs.client.meta.session.RpcFutures;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.server.MetaServer;
import io.curvefs.metaserver.server.ServerEnvironment;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.HelloReply;
import io.curvefs.proto.Routing;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.ConnectionAcceptor;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.ReplyBacklog;
import io.curvefs.runtime.rpc.RpcHandler;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.rpc.UnnumberedPeers;
import io.curvefs.runtime.simulation.SimulatedProcess;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

/** Peers from before the previous release are refused, in both directions. */
class OldReleaseTest {
  private static final int TOO_OLD = UnnumberedPeers.PROTOCOL - 1;
  private static final String UPGRADE_CLUSTER = "upgrade to 0.9 first";

  private static CoordinateRequest.Builder deletion() {
    CoordinateRequest.Builder request = CoordinateRequest.newBuilder();
    request.getDeleteFsBuilder().setName(Scenario.FILE_SYSTEM);
    return request;
  }

  private static void assertRefused(
      ScriptedCluster test, CoordinateRequest.Builder request, ErrorCode code) {
    SimulatedProcess driver = test.simulation.driver();
    LeaderClient old =
        new LeaderClient(
            test.cluster.network().of(driver, 0).connect(1, ClientCredentials.none()),
            group -> test.cluster.addresses(),
            driver.newScheduledPool("old", 1));
    assertThatThrownBy(
            () -> RpcFutures.await(driver, old.coordinate(request, Duration.ofMinutes(1))))
        .hasMessageContaining("install the metaservers' release on this host")
        .isInstanceOfSatisfying(
            ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(code));
  }

  @Test
  void an_old_mount_command_and_metaserver_are_refused_and_change_nothing() {
    ScriptedCluster.run(
        3,
        test -> {
          var before = test.cluster.tables().cluster();
          List<ServerInfo> servers = test.cluster.tables().servers();
          CoordinateRequest.Builder mount = CoordinateRequest.newBuilder();
          mount.getOpenSessionBuilder().setFileSystem(Scenario.FILE_SYSTEM);
          CoordinateRequest.Builder server = CoordinateRequest.newBuilder();
          server
              .getServerHeartbeatBuilder()
              .setServer(servers.get(0).toBuilder().setProtocol(TOO_OLD));

          assertRefused(test, mount, ErrorCode.WRONG_STATE);
          assertRefused(test, deletion(), ErrorCode.WRONG_STATE);
          assertRefused(test, server, ErrorCode.NO_MEMBER); // which stops it

          assertThat(test.cluster.tables().cluster()).isEqualTo(before);
          assertThat(test.cluster.tables().servers()).isEqualTo(servers);
        });
  }

  /**
   * Replaces all metaservers but the given number with old ones, and returns what they are asked.
   */
  private static List<MessageLite> downgrade(ScriptedCluster test, Routing routing, int spared)
      throws IOException {
    List<MessageLite> received = new ArrayList<>();
    RpcHandler old =
        (method, request, deadline) -> {
          received.add(request);
          return CompletableFuture.completedFuture(
              method == RpcMethod.HELLO
                  ? HelloReply.newBuilder()
                      .setServer(
                          ServerInfo.newBuilder()
                              .setId(2)
                              .setHost("old")
                              .setPort(1)
                              .setProtocol(TOO_OLD))
                      .build()
                  : CoordinateReply.newBuilder().setRouting(routing).build());
        };
    test.cluster.servers().forEach(server -> server.crash(Duration.ofDays(1)));
    for (HostPort address : test.cluster.addresses().stream().skip(spared).toList()) {
      test.cluster
          .network()
          .of(test.simulation.newProcess("old-" + address.host(), 0))
          .listen(
              address, 1, ConnectionAcceptor.unauthenticated(old), new ReplyBacklog(1), () -> {});
    }
    return received;
  }

  @Test
  void a_mount_and_a_command_refuse_an_old_cluster_before_they_change_anything() {
    ScriptedCluster.run(
        1,
        test -> {
          List<MessageLite> received = downgrade(test, Routing.getDefaultInstance(), 0);

          assertThatThrownBy(() -> test.mount(test.simulation.newProcess("new", 0), false))
              .hasMessageContaining(UPGRADE_CLUSTER);
          try (var command = test.admin.forCommands()) {
            assertThatThrownBy(() -> command.callCoordinator(deletion()))
                .hasMessageContaining(UPGRADE_CLUSTER);
          }

          assertThat(received)
              .map(CoordinateRequest.class::cast)
              .noneMatch(request -> request.hasOpenSession() || request.hasDeleteFs());
        });
  }

  @Test
  void a_mount_refuses_the_previous_release_until_its_format_is_raised() {
    ScriptedCluster.run(
        1,
        test -> {
          var unused =
              downgrade(
                  test, Routing.newBuilder().setLinkLists(true).setFormatVersion(10).build(), 0);

          assertThatThrownBy(() -> test.mount(test.simulation.newProcess("new", 0), false))
              .hasMessageContainingAll("format version 10", "upgrade the metaservers first");
        });
  }

  @Test
  void a_metaserver_does_not_open_its_data_beside_an_old_one() {
    ScriptedCluster.run(
        3,
        test -> {
          var unused = downgrade(test, Routing.getDefaultInstance(), 1);
          SimulatedServer first = test.cluster.servers().get(0);
          Files.deleteIfExists(first.config().dataDirectory().resolve("lock"));
          SimulatedProcess driver = test.simulation.driver();
          ServerEnvironment environment =
              new ServerEnvironment(
                  driver,
                  test.cluster.network().of(driver),
                  config -> {
                    throw new AssertionError("it has opened its Raft logs");
                  },
                  (bucket, limits) -> test.cluster.bucket().open(driver),
                  peer -> null,
                  directory -> null);

          assertThatThrownBy(
                  () ->
                      MetaServer.start(
                          first.config(),
                          SimulatedMeters.newRegistry(driver),
                          () -> {},
                          message -> {},
                          environment))
              .hasMessageContaining(UPGRADE_CLUSTER);
        });
  }
}
