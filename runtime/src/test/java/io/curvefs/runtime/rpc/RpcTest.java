package io.curvefs.runtime.rpc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import com.google.protobuf.MessageLite;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.HelloReply;
import io.curvefs.proto.HelloRequest;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.rpc.testing.FreePorts;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class RpcTest {
  private static final Duration LONG = Duration.ofSeconds(100);

  private final AtomicReference<RpcHandler> handler = new AtomicReference<>();
  private RpcServer server;
  private RpcClient client;
  private HostPort address;

  @BeforeEach
  void start() throws IOException {
    server =
        RpcServer.start(
            new HostPort("127.0.0.1", 0),
            1,
            ConnectionAcceptor.unauthenticated((m, r, d) -> handler.get().handle(m, r, d)));
    client = new RpcClient(1, ClientCredentials.none());
    address = new HostPort("127.0.0.1", server.port());
  }

  @AfterEach
  void stop() {
    client.close();
    server.close();
  }

  private CompletableFuture<HelloReply> hello(Duration timeout) {
    return client.call(
        address, RpcMethod.HELLO, HelloRequest.getDefaultInstance(), HelloReply.class, timeout);
  }

  private static RpcHandler answering(MessageLite reply) {
    return (method, request, deadline) -> CompletableFuture.completedFuture(reply);
  }

  private static RpcHandler failing(Throwable failure) {
    return (method, request, deadline) -> CompletableFuture.failedFuture(failure);
  }

  private static ErrorCode refusalOf(CompletableFuture<?> call) {
    try {
      call.join();
      throw new AssertionError("was answered");
    } catch (CompletionException e) {
      return ((ErrorCodeException) e.getCause()).errorCode();
    }
  }

  @Test
  void a_request_is_answered() {
    handler.set(answering(HelloReply.newBuilder().setClusterUuid("u").build()));

    assertThat(hello(LONG).join().getClusterUuid()).isEqualTo("u");
  }

  @Test
  void many_requests_on_one_connection_each_get_their_own_answer() {
    handler.set(
        (method, request, deadline) -> {
          ByteString name = ((ReadRequest) request).getLookup().getName();
          CompletableFuture<MessageLite> later = new CompletableFuture<>();
          new Thread(() -> later.complete(ReadReply.newBuilder().setValue(name).build())).start();
          return later;
        });
    List<CompletableFuture<ReadReply>> calls = new ArrayList<>();
    for (int i = 0; i < 500; i++) {
      ReadRequest.Builder request = ReadRequest.newBuilder();
      request.getLookupBuilder().setName(ByteString.copyFromUtf8("n" + i));
      calls.add(client.call(address, RpcMethod.READ, request.build(), ReadReply.class, LONG));
    }

    for (int i = 0; i < calls.size(); i++) {
      assertThat(calls.get(i).join().getValue().toStringUtf8()).isEqualTo("n" + i);
    }
  }

  @Test
  void a_last_attempt_that_times_out_does_not_hide_why_the_call_was_retried() {
    ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();
    try {
      LeaderClient leaders = new LeaderClient(client, group -> List.of(address), timer);
      CompletableFuture<HelloReply> call;
      AtomicInteger attempts;
      long millis = 100;
      do { // with longer deadlines, until one leaves time for a second attempt
        millis *= 2;
        AtomicInteger seen = new AtomicInteger();
        HelloRequest request = HelloRequest.newBuilder().setClusterUuid("round " + millis).build();
        handler.set(
            (m, r, d) ->
                r.equals(request) && seen.incrementAndGet() == 1
                    ? RpcErrors.failedWith(ErrorCode.BUSY, "the disk is missing")
                    : new CompletableFuture<>());
        call =
            leaders.call(
                RaftGroupId.COORDINATOR,
                RpcMethod.HELLO,
                request,
                HelloReply.class,
                Deadline.in(Duration.ofMillis(millis)),
                LONG);
        refusalOf(call);
        attempts = seen;
      } while (attempts.get() < 2);

      assertThat(refusalOf(call)).isEqualTo(ErrorCode.TIMED_OUT);
      assertThatThrownBy(call::join).hasMessageContainingAll("timed out", "the disk is missing");
    } finally {
      timer.shutdownNow();
    }
  }

  @Test
  void a_connection_that_leads_nowhere_is_given_up() throws Exception {
    try (ServerSocket silent = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      address = new HostPort("127.0.0.1", silent.getLocalPort());
      client.close();
      client = new RpcClient(1, ClientCredentials.none(), Duration.ofMillis(100));
      for (int connections = 0; connections < 2; connections++) {
        CompletableFuture<HelloReply> call = hello(LONG);
        try (Socket accepted = silent.accept()) {
          accepted.getInputStream().skipNBytes(1); // the client has seen the connection succeed
          assertThat(refusalOf(hello(Duration.ofMillis(1)))).isEqualTo(ErrorCode.TIMED_OUT);
          assertThatThrownBy(call::join).hasMessageContaining("was lost");
          accepted.setSoTimeout(60_000);
          assertThat(accepted.getInputStream().readAllBytes()).as("ends").isNotEmpty();
        }
      }
    }
  }

  @Test
  void a_refusal_arrives_with_its_reason_and_detail() {
    handler.set(failing(new ErrorCodeException(ErrorCode.ENOTEMPTY, "not empty: x")));

    assertThatThrownBy(() -> hello(LONG).join())
        .hasCauseInstanceOf(ErrorCodeException.class)
        .hasMessageContaining("not empty: x");
  }

  @Test
  void a_follower_names_the_leader() {
    handler.set(failing(new NotLeaderException(ServerInfo.newBuilder().setId(3).build())));

    assertThatThrownBy(() -> hello(LONG).join())
        .satisfies(
            failure ->
                assertThat(((NotLeaderException) failure.getCause()).leader().orElseThrow().getId())
                    .isEqualTo(3));
  }

  @Test
  void a_defect_of_the_server_is_an_internal_error_without_its_innards() {
    handler.set(failing(new IllegalStateException("secret")));

    assertThatThrownBy(() -> hello(LONG).join()).hasMessageNotContaining("secret");
    assertThat(refusalOf(hello(LONG))).isEqualTo(ErrorCode.INTERNAL);
    handler.set(
        (method, request, deadline) -> {
          throw new IllegalStateException("secret");
        });
    assertThat(refusalOf(hello(LONG))).as("the connection goes on").isEqualTo(ErrorCode.INTERNAL);
  }

  @Test
  void a_server_that_does_not_answer_is_waited_for_no_longer_than_asked() {
    handler.set(answering(HelloReply.getDefaultInstance()));
    hello(LONG).join(); // a request that times out before it is connected is UNREACHABLE
    handler.set((method, request, deadline) -> new CompletableFuture<>());

    assertThat(refusalOf(hello(Duration.ofMillis(200)))).isEqualTo(ErrorCode.TIMED_OUT);
  }

  @Test
  void requests_on_one_connection_time_out_at_their_own_deadlines() {
    handler.set(answering(HelloReply.getDefaultInstance()));
    hello(LONG).join();
    handler.set((method, request, deadline) -> new CompletableFuture<>());
    CompletableFuture<HelloReply> patient = hello(LONG);
    CompletableFuture<HelloReply> second = hello(Duration.ofMillis(100));
    CompletableFuture<HelloReply> first = hello(Duration.ofMillis(1));

    assertThatThrownBy(first::join).hasMessageContaining("timed out");
    assertThatThrownBy(second::join).hasMessageContaining("timed out");
    assertThat(patient).isNotDone();
  }

  @Test
  void nobody_listening_is_told_at_once() throws IOException {
    address = new HostPort("127.0.0.1", FreePorts.one());

    assertThat(refusalOf(hello(LONG))).isEqualTo(ErrorCode.UNREACHABLE);
    assertThatThrownBy(hello(LONG)::join).hasMessageEndingWith("is it running?");
  }

  @Test
  @Tag("extended") // the first handshake may always take 5 s
  void a_server_that_listens_but_does_not_respond_is_not_suspected_of_being_stopped()
      throws IOException {
    client.close();
    client = new RpcClient(1, ClientCredentials.anonymous());
    try (ServerSocket silent = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      address = new HostPort(silent.getInetAddress().getHostAddress(), silent.getLocalPort());
      hello(LONG);
      try (Socket accepted = silent.accept()) {
        assertThat(accepted.getInputStream().read()).as("the handshake began").isNotNegative();

        assertThatThrownBy(hello(Duration.ofMillis(1))::join)
            .hasMessageContaining("may be overloaded")
            .hasMessageNotContaining("running");
      }
    }
  }

  @Test
  void a_request_in_flight_fails_when_the_server_goes_and_the_next_one_reconnects()
      throws IOException {
    CompletableFuture<Void> arrived = new CompletableFuture<>();
    handler.set(
        (method, request, deadline) -> {
          arrived.complete(null);
          return new CompletableFuture<>();
        });
    CompletableFuture<HelloReply> inFlight = hello(LONG);
    arrived.join();

    server.close();
    assertThat(refusalOf(inFlight)).isEqualTo(ErrorCode.TIMED_OUT);

    handler.set(answering(HelloReply.getDefaultInstance()));
    server =
        RpcServer.start(
            address,
            1,
            ConnectionAcceptor.unauthenticated((m, r, d) -> handler.get().handle(m, r, d)));
    assertThat(hello(LONG).join()).isNotNull();
  }

  @Test
  void addresses_are_read_as_people_write_them() {
    assertThat(HostPort.parse("h:1")).isEqualTo(new HostPort("h", 1));
    assertThat(HostPort.parse("[::1]:70").host()).isEqualTo("::1");
    assertThatThrownBy(() -> HostPort.parse("h")).hasMessageContaining("HOST:PORT");
    assertThatThrownBy(() -> HostPort.parse("h:99999")).hasMessageContaining("HOST:PORT");
  }
}
