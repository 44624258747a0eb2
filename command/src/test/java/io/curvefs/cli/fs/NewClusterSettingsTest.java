package io.curvefs.cli.fs;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.admin.fs.ObjectOwnershipClient;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.proto.HelloReply;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.ConnectionAcceptor;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.ProtocolVersion;
import io.curvefs.runtime.rpc.RpcHandler;
import io.curvefs.runtime.rpc.RpcServer;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import picocli.CommandLine;

/** Uses a scripted coordinator, because real metaservers all report within a second. */
@Timeout(120)
class NewClusterSettingsTest {
  private final CoordinateReply.Builder state = CoordinateReply.newBuilder();
  private RpcServer coordinator;
  private HostPort address;
  private volatile int backupIntervalSeconds;

  @BeforeEach
  void start() throws IOException {
    state
        .getRoutingBuilder()
        .setProtocol(ProtocolVersion.CURRENT)
        .addGroupsBuilder()
        .setId(1)
        .addAllServers(List.of(1, 2, 3));
    state.addFileSystemsBuilder();
    RpcHandler handler =
        (method, request, deadline) ->
            CompletableFuture.completedFuture(
                request instanceof CoordinateRequest coordinate
                    ? reply(coordinate)
                    : HelloReply.getDefaultInstance());
    coordinator =
        RpcServer.start(
            new HostPort("127.0.0.1", 0), 1, ConnectionAcceptor.unauthenticated(handler));
    address = new HostPort("127.0.0.1", coordinator.port());
  }

  @AfterEach
  void stop() {
    coordinator.close();
  }

  /** One more metaserver reports with each request. Until all have, settings are ignored. */
  private CoordinateReply reply(CoordinateRequest request) {
    int reported = state.getRouting().getServersCount();
    if (reported < 3) {
      state
          .getRoutingBuilder()
          .addServersBuilder()
          .setId(reported + 1)
          .setHost("127.0.0.1")
          .setPort(coordinator.port());
    } else if (request.hasCreateFs()) {
      backupIntervalSeconds = request.getCreateFs().getBackupIntervalSeconds();
    }
    return state.build();
  }

  @Test
  void fs_create_waits_for_all_first_heartbeats() {
    int exit =
        new CommandLine(new FsCreateCommand())
            .execute(
                "train",
                "--meta=" + address,
                "--no-auth",
                "--bucket=data",
                "--endpoint=http://" + address,
                "--region=us-east-1",
                "--access-key=any",
                "--secret-key=any");

    assertThat(exit).isZero();
    assertThat(backupIntervalSeconds).isEqualTo(3600);
  }

  @Test
  void a_load_says_how_to_enable_the_settings_that_were_ignored() throws IOException {
    CreateFsRequest.Builder request =
        CreateFsRequest.newBuilder().setSmallWrites(true).setBackupIntervalSeconds(7200);
    request.getObjectStoreBuilder().setBucket("data");
    ByteArrayOutputStream warnings = new ByteArrayOutputStream();
    PrintStream original = System.err;
    System.setErr(new PrintStream(warnings, true, UTF_8));
    try (AdminClient client = new AdminClient(List.of(address), ClientCredentials.none())) {
      new ObjectOwnershipClient(client, "train").create(request);
    } finally {
      System.setErr(original);
    }

    assertThat(warnings.toString(UTF_8))
        .contains("fs set train --backup-interval 2h", "fs set train --small-writes on");
  }
}
