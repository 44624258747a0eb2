package io.curvefs.runtime.simulation;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.error.ErrorCode;
import io.curvefs.proto.HelloReply;
import io.curvefs.proto.HelloRequest;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.ConnectionAcceptor;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.ReplyBacklog;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.rpc.RpcTransport;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class SimulatedNetworkTest {
  private static final HostPort ADDRESS = new HostPort("server", 1);
  private static final Duration TIMEOUT = Duration.ofSeconds(5);

  private final Simulation simulation = new Simulation(1);
  private final SimulatedNetwork network = new SimulatedNetwork(simulation);
  private final SimulatedProcess server = simulation.newProcess("server");
  private final RpcTransport client =
      network.of(simulation.driver()).connect(1, ClientCredentials.none());
  private CompletableFuture<HelloReply> response =
      CompletableFuture.completedFuture(HelloReply.newBuilder().setClusterUuid("c").build());
  private int handled;

  @BeforeEach
  void listen() throws IOException {
    ConnectionAcceptor acceptor =
        ConnectionAcceptor.unauthenticated(
            (method, request, deadline) -> {
              handled++;
              return response;
            });
    network.of(server).listen(ADDRESS, 1, acceptor, new ReplyBacklog(1), () -> {});
  }

  @AfterEach
  void close() {
    simulation.close();
  }

  private CompletableFuture<HelloReply> call() {
    CompletableFuture<HelloReply> reply =
        client.call(
            ADDRESS, RpcMethod.HELLO, HelloRequest.getDefaultInstance(), HelloReply.class, TIMEOUT);
    simulation.run(() -> simulation.driver().pause(TIMEOUT.multipliedBy(2)));
    return reply;
  }

  private void assertCallFails(ErrorCode code) {
    assertThat(call().handle((reply, failure) -> RpcErrors.hasCode(failure, code)))
        .isCompletedWithValue(true);
  }

  @Test
  void a_repeated_request_is_handled_twice() {
    network.setFaults(new SimulatedNetwork.Faults(0, 0, 1, TIMEOUT));

    assertThat(call()).isCompletedWithValue(response.join());
    assertThat(handled).isEqualTo(2);
  }

  @Test
  void a_one_way_partition_loses_the_reply_of_an_executed_request() {
    network.block("server", "driver");

    assertCallFails(ErrorCode.TIMED_OUT);
    assertThat(handled).isEqualTo(1);
  }

  @Test
  void a_dead_server_refuses_connections() {
    server.kill();

    assertCallFails(ErrorCode.UNREACHABLE);
    assertThat(handled).isZero();
  }

  @Test
  void an_error_keeps_its_code_and_an_internal_error_is_a_violation() {
    response = RpcErrors.failedWith(ErrorCode.BUSY, "busy");
    assertCallFails(ErrorCode.BUSY);

    response = CompletableFuture.failedFuture(new IllegalStateException("bug"));
    assertThatThrownBy(this::call).hasRootCauseMessage("bug");
  }
}
