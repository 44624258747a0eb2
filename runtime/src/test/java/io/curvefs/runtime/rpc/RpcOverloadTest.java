package io.curvefs.runtime.rpc;

import static java.util.concurrent.CompletableFuture.completedFuture;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.HeartbeatRequest;
import io.curvefs.proto.HelloReply;
import io.curvefs.proto.HelloRequest;
import io.curvefs.proto.KeepOpenReply;
import io.curvefs.proto.KeepOpenRequest;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufAllocator;
import io.netty.buffer.ByteBufUtil;
import io.netty.channel.embedded.EmbeddedChannel;
import io.netty.channel.nio.NioEventLoopGroup;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Servers that are slow or receive more requests than they can serve. */
@Timeout(120)
class RpcOverloadTest {
  private static final Duration LONG = Duration.ofMinutes(10);
  private static final ReadRequest READ = ReadRequest.getDefaultInstance();
  private static final KeepOpenRequest POLL = KeepOpenRequest.newBuilder().setWaitMillis(1).build();

  private final List<RpcServer> servers = new ArrayList<>();
  private final RpcClient client = new RpcClient(1, ClientCredentials.none());
  private final ReplyBacklog backlog = new ReplyBacklog(1);
  private final Semaphore rejections = new Semaphore(0);
  private final AtomicInteger started = new AtomicInteger();
  private final List<Long> retryDelays = new CopyOnWriteArrayList<>();
  private final ScheduledThreadPoolExecutor timer =
      new ScheduledThreadPoolExecutor(1) {
        @Override
        public ScheduledFuture<?> schedule(Runnable task, long delay, TimeUnit unit) {
          retryDelays.add(unit.toMillis(delay));
          return super.schedule(task, 0, unit);
        }
      };

  @AfterEach
  void stop() {
    timer.shutdownNow();
    client.close();
    servers.forEach(RpcServer::close);
  }

  private HostPort serve(RpcHandler handler) throws IOException {
    RpcServer server =
        RpcServer.start(
            new HostPort("127.0.0.1", 0),
            1,
            ConnectionAcceptor.unauthenticated(handler),
            backlog,
            rejections::release);
    servers.add(server);
    return new HostPort("127.0.0.1", server.port());
  }

  @Test
  void a_lease_poll_overtakes_queued_reads_and_the_overflow_is_rejected() throws Exception {
    CompletableFuture<Integer> startedBeforePoll = new CompletableFuture<>();
    HostPort server =
        serve(
            (method, request, deadline) -> {
              if (method == RpcMethod.KEEP_OPEN) {
                startedBeforePoll.complete(started.get());
              } else if (method == RpcMethod.READ) {
                started.incrementAndGet();
                LockSupport.parkNanos(startedBeforePoll.isDone() ? 0 : 50_000_000);
              }
              return completedFuture(ReadReply.getDefaultInstance());
            });
    hello(client, server, LONG).get(); // once connected, requests are sent in order

    List<CompletableFuture<Boolean>> reads =
        Stream.generate(() -> client.call(server, RpcMethod.READ, READ, ReadReply.class, LONG))
            .map(read -> read.handle((reply, failure) -> failure == null))
            .limit(2L * RequestQueue.CAPACITY)
            .toList();
    client.call(server, RpcMethod.KEEP_OPEN, POLL, KeepOpenReply.class, LONG).get();

    int served = (int) reads.stream().filter(CompletableFuture::join).count();
    assertThat(startedBeforePoll.get()).isLessThan(RequestQueue.CAPACITY);
    assertThat(started).hasValue(served);
    assertThat(rejections.availablePermits()).isPositive().isEqualTo(reads.size() - served);
  }

  @Test
  void a_heartbeat_does_not_wait_behind_requests_that_the_server_has_not_read() throws Exception {
    CoordinateRequest heartbeat =
        CoordinateRequest.newBuilder()
            .setHeartbeat(HeartbeatRequest.newBuilder().setSession(1))
            .build();
    try (ServerSocket slow = new ServerSocket(0, 2, InetAddress.getLoopbackAddress())) {
      slow.setSoTimeout(30_000);
      HostPort server = new HostPort("127.0.0.1", slow.getLocalPort());
      CompletableFuture<ReadReply> unread =
          client.call(server, RpcMethod.READ, READ, ReadReply.class, LONG);
      try (Socket stalled = slow.accept()) {
        stalled.getInputStream().skipNBytes(1);
        CompletableFuture<CoordinateReply> renewed =
            client.call(server, RpcMethod.COORDINATE, heartbeat, CoordinateReply.class, LONG);
        try (Socket socket = slow.accept()) {
          socket.getInputStream().skipNBytes(1);
          CoordinateReply reply = CoordinateReply.newBuilder().setLeaseMillis(7).build();
          write(
              socket,
              List.of(
                  new RpcFrame(
                      RpcFrame.FIRST_ID, RpcFrame.Kind.REPLY, RpcMethod.COORDINATE, 0, reply)));

          assertThat(renewed.get()).isEqualTo(reply);
          assertThat(unread).isNotDone();
        }
      }
    }
  }

  @Test
  void a_server_that_accepts_no_connections_reports_no_progress() throws Exception {
    NioEventLoopGroup acceptor = new NioEventLoopGroup(1);
    NioEventLoopGroup workers = new NioEventLoopGroup(1);
    Semaphore reports = new Semaphore(0);
    Semaphore stall = new Semaphore(0);
    try (RpcServer server = new RpcServer(acceptor, workers, new EmbeddedChannel())) {
      acceptor.execute(stall::acquireUninterruptibly);
      server.reportProgressTo(reports::release);
      // The worker runs its tasks in the order of their deadlines, so this follows its check.
      int whileStalled =
          workers
              .schedule(
                  reports::availablePermits, RpcServer.PROGRESS_CHECK_MILLIS, TimeUnit.MILLISECONDS)
              .get();
      stall.release();

      assertThat(whileStalled).isZero();
      reports.acquire();
    }
  }

  @Test
  void an_expired_request_is_not_started() throws Exception {
    sendReadsUntilRejected(1, Duration.ZERO);

    assertThat(started).hasValue(0);
  }

  @Test
  void replies_do_not_accumulate_for_a_client_that_does_not_read() throws Exception {
    sendReadsUntilRejected(100, LONG);

    assertThat(started).hasValueBetween(1, 50);
  }

  private void sendReadsUntilRejected(int count, Duration timeout) throws Exception {
    ReadReply large =
        ReadReply.newBuilder().setValue(ByteString.copyFrom(new byte[1 << 20])).build();
    HostPort server =
        serve(
            (method, request, deadline) -> {
              started.incrementAndGet();
              return completedFuture(large);
            });
    RpcFrame read =
        new RpcFrame(
            RpcFrame.FIRST_ID,
            RpcFrame.Kind.REQUEST,
            RpcMethod.READ,
            (int) timeout.toMillis(),
            READ);
    try (Socket socket = new Socket(server.host(), server.port())) {
      write(socket, Collections.nCopies(count, read));
      rejections.acquire();
      backlog.awaitCapacity(); // such a client must not stall the producers of other replies
    }
  }

  @Test
  void retries_wait_as_long_as_the_server_asks_with_backoff_and_jitter() throws Exception {
    HostPort server =
        serve(
            (method, request, deadline) ->
                started.incrementAndGet() <= 20
                    ? CompletableFuture.failedFuture(new RejectedExecutionException())
                    : completedFuture(KeepOpenReply.getDefaultInstance()));

    poll(server, LONG);

    assertThat(rejections.availablePermits()).isEqualTo(20);
    assertThat(retryDelays).hasSize(20);
    assertThat(retryDelays.get(0)).isBetween(250L, 500L);
    List<Long> capped = retryDelays.subList(3, 20);
    assertThat(capped).allMatch(delay -> delay >= 1000 && delay < 2000);
    assertThat(capped.stream().distinct()).hasSizeGreaterThan(1);
  }

  @Test
  void a_lease_is_renewed_although_each_reply_arrives_after_the_retry() throws Exception {
    KeepOpenReply renewed = KeepOpenReply.newBuilder().setLease(7).build();
    AtomicReference<CompletableFuture<KeepOpenReply>> held =
        new AtomicReference<>(new CompletableFuture<>());
    HostPort server =
        serve(
            (method, request, deadline) -> {
              CompletableFuture<KeepOpenReply> reply = new CompletableFuture<>();
              held.getAndSet(reply).complete(renewed);
              return reply;
            });

    assertThat(poll(server, Duration.ofMillis(500))).isEqualTo(renewed);
  }

  private KeepOpenReply poll(HostPort server, Duration attemptTimeout) throws Exception {
    return new LeaderClient(client, group -> List.of(server), timer)
        .call(
            new RaftGroupId(1),
            RpcMethod.KEEP_OPEN,
            POLL,
            KeepOpenReply.class,
            Deadline.in(LONG),
            attemptTimeout)
        .get();
  }

  /**
   * Waits until a client with one I/O thread has checked its connections for twice the idle
   * timeout. That thread also times out requests, so it runs a check during each of these.
   */
  private static void awaitChecks(RpcClient rpc, Duration idleTimeout) throws Exception {
    try (ServerSocket silent = new ServerSocket(0, 8, InetAddress.getLoopbackAddress())) {
      HostPort server = new HostPort("127.0.0.1", silent.getLocalPort());
      for (int check = 0; check < 8; check++) {
        assertThat(hello(rpc, server, idleTimeout.dividedBy(4))).failsWithin(LONG);
      }
    }
  }

  @Test
  void a_late_reply_keeps_the_connection_open() throws Exception {
    Duration idleTimeout = Duration.ofMillis(200);
    try (ServerSocket slow = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
        RpcClient rpc = new RpcClient(1, ClientCredentials.none(), idleTimeout)) {
      HostPort server = new HostPort("127.0.0.1", slow.getLocalPort());
      CompletableFuture<HelloReply> first = hello(rpc, server, LONG);
      CompletableFuture<HelloReply> inFlight = hello(rpc, server, LONG);
      try (Socket socket = slow.accept()) {
        socket.setTcpNoDelay(true);
        socket.getInputStream().skipNBytes(2L * encode(helloReply(1)).length);
        // These stages run on the client's I/O thread, so the late reply precedes its next check.
        CompletableFuture<Boolean> timedOut =
            first
                .thenCompose(reply -> hello(rpc, server, idleTimeout.multipliedBy(2)))
                .whenComplete((reply, failure) -> write(socket, List.of(helloReply(3))))
                .handle((reply, failure) -> failure != null);
        write(socket, List.of(helloReply(1)));
        assertThat(timedOut.get()).isTrue();

        awaitChecks(rpc, idleTimeout);

        assertThat(inFlight).isNotDone();
        write(socket, List.of(helloReply(2)));
        assertThat(inFlight.get()).isNotNull();
      }
    }
  }

  @Test
  void replies_between_timeouts_keep_the_connection_open() throws Exception {
    Duration idleTimeout = Duration.ofMillis(400);
    try (ServerSocket slow = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
        RpcClient rpc = new RpcClient(1, ClientCredentials.none(), idleTimeout)) {
      HostPort server = new HostPort("127.0.0.1", slow.getLocalPort());
      CompletableFuture<HelloReply> last = hello(rpc, server, LONG);
      try (Socket socket = slow.accept()) {
        socket.setTcpNoDelay(true);
        socket.getInputStream().skipNBytes(1);
        // In each round, the client's I/O thread handles a reply, a timeout and then its check.
        for (long id = 3; id < 20; id += 2) {
          RpcFrame next = helloReply(id);
          last =
              last.thenCompose(
                  previous -> {
                    hello(rpc, server, Duration.ofMillis(1))
                        .whenComplete((reply, failure) -> write(socket, List.of(next)));
                    LockSupport.parkNanos(idleTimeout.toNanos() / 3);
                    return hello(rpc, server, LONG);
                  });
        }
        write(socket, List.of(helloReply(1)));

        assertThat(last.get()).isNotNull();
      }
    }
  }

  private static CompletableFuture<HelloReply> hello(
      RpcClient rpc, HostPort server, Duration timeout) {
    return rpc.call(
        server, RpcMethod.HELLO, HelloRequest.getDefaultInstance(), HelloReply.class, timeout);
  }

  private static RpcFrame helloReply(long number) {
    return new RpcFrame(
        RpcFrame.FIRST_ID + number - 1,
        RpcFrame.Kind.REPLY,
        RpcMethod.HELLO,
        0,
        HelloReply.getDefaultInstance());
  }

  private static byte[] encode(RpcFrame frame) {
    ByteBuf encoded = frame.encode(ByteBufAllocator.DEFAULT::ioBuffer);
    try {
      return ByteBufUtil.getBytes(encoded);
    } finally {
      encoded.release();
    }
  }

  private static void write(Socket socket, List<RpcFrame> frames) {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    frames.forEach(frame -> bytes.writeBytes(encode(frame)));
    try {
      bytes.writeTo(socket.getOutputStream());
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
