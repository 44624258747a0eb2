package io.curvefs.metaserver.membership;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.node.ClusterKeyConfig;
import io.curvefs.metaserver.node.DataDirectory;
import io.curvefs.metaserver.node.MetaServerConfig;
import io.curvefs.metaserver.raft.RaftSettings;
import io.curvefs.metaserver.server.MetaServer;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.GetRouting;
import io.curvefs.proto.HelloReply;
import io.curvefs.proto.HelloRequest;
import io.curvefs.proto.RemoveServer;
import io.curvefs.proto.Routing;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.RpcClient;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.rpc.testing.FreePorts;
import io.curvefs.runtime.time.Scheduler;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Servers that come, go and move. */
@Timeout(60)
@Tag("extended")
class MembersTest {
  @TempDir Path directory;

  private final Map<Integer, HostPort> addresses = new TreeMap<>();
  private final Map<Integer, MetaServer> running = new TreeMap<>();
  private final BlockingQueue<String> ended = new LinkedBlockingQueue<>();
  private final RpcClient rpc = new RpcClient(1, ClientCredentials.none());
  private final ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();

  @AfterEach
  void stop() {
    running.values().forEach(MetaServer::close);
    timer.shutdownNow();
    rpc.close();
  }

  /** Of servers that are started from now on. */
  private String zone = "";

  private static HostPort free() {
    return new HostPort("127.0.0.1", FreePorts.pair());
  }

  private MetaServerConfig config(
      int id, String data, Map<ServerId, HostPort> peers, List<HostPort> join) {
    return new MetaServerConfig(
        new ServerId(id),
        addresses.get(id),
        directory.resolve(data),
        peers,
        join,
        zone,
        1,
        8 << 20,
        8 << 20,
        new RaftSettings(500, 3600, 0, 5_000),
        ClusterKeyConfig.OPEN,
        LeasePeriods.DEFAULT);
  }

  private MetaServer start(MetaServerConfig config) throws IOException {
    return MetaServer.start(config, new SimpleMeterRegistry(), () -> {}, ended::add);
  }

  private MetaServerConfig alone() {
    return config(1, "server-1", Map.of(new ServerId(1), addresses.get(1)), List.of());
  }

  /** One of the first, as its configuration names them all. */
  private void start(int id) throws IOException {
    Map<ServerId, HostPort> peers = new TreeMap<>((a, b) -> a.value() - b.value());
    for (int first = 1; first <= 3; first++) {
      peers.put(new ServerId(first), addresses.get(first));
    }
    running.put(id, start(config(id, "server-" + id, peers, List.of())));
  }

  private MetaServer join(int id, String data, HostPort member) throws IOException {
    return start(config(id, data, Map.of(new ServerId(id), addresses.get(id)), List.of(member)));
  }

  private void stop(int id) {
    running.remove(id).close();
  }

  /** What a server that a client was told of, and others it names, answer. */
  private CoordinateReply ask(int server, CoordinateRequest.Builder request) {
    return new LeaderClient(rpc, group -> List.of(addresses.get(server)), timer)
        .call(
            new RaftGroupId(0),
            RpcMethod.COORDINATE,
            request.build(),
            CoordinateReply.class,
            Deadline.in(Duration.ofSeconds(30)))
        .join();
  }

  private Routing routing(int server) {
    return ask(
            server, CoordinateRequest.newBuilder().setGetRouting(GetRouting.getDefaultInstance()))
        .getRouting();
  }

  /** Its group is not being made any more: a server of a process that goes on may be stopped. */
  private void awaitGroup(int server) {
    while (rpc.call(
                addresses.get(server),
                RpcMethod.HELLO,
                HelloRequest.getDefaultInstance(),
                HelloReply.class,
                Duration.ofSeconds(30))
            .join()
            .getGroupsCount()
        == 0) {
      LockSupport.parkNanos(10_000_000);
    }
  }

  private void awaitAllAtTheirAddresses(int asked) {
    while (!routing(asked).getServersList().stream()
        .map(LeaderClient::address)
        .toList()
        .equals(List.copyOf(addresses.values()))) {
      LockSupport.parkNanos(10_000_000);
    }
  }

  @Test
  void servers_join_move_and_are_removed_while_the_others_run() throws Exception {
    for (int id = 1; id <= 3; id++) {
      addresses.put(id, free());
    }
    for (int id = 1; id <= 3; id++) {
      start(id);
    }
    awaitAllAtTheirAddresses(1);
    addresses.keySet().forEach(this::awaitGroup);

    addresses.put(4, free());
    running.put(4, join(4, "server-4", addresses.get(1)));
    awaitAllAtTheirAddresses(4);
    assertThatThrownBy(() -> join(4, "other", addresses.get(2)))
        .hasMessageContaining("--id 4 is in use by the metaserver at " + addresses.get(4));

    stop(4);
    stop(1);
    running.put(4, join(4, "server-4", addresses.get(1)));
    awaitAllAtTheirAddresses(4);

    addresses.put(1, free());
    start(1);
    awaitAllAtTheirAddresses(4);
    stop(3);
    awaitAllAtTheirAddresses(2); // by a majority with the one that has moved

    ask(2, CoordinateRequest.newBuilder().setRemoveServer(RemoveServer.newBuilder().setId(4)));
    assertThat(ended.poll(30, TimeUnit.SECONDS)).contains("metaserver 4 was removed");
    addresses.remove(4);
    awaitAllAtTheirAddresses(1);
  }

  private void awaitReady(int server) {
    while (running.get(server).readinessProblem().isPresent()) {
      assertThat(Thread.interrupted()).as("timed out").isFalse();
      LockSupport.parkNanos(10_000_000);
    }
  }

  @Test
  @Timeout(180)
  void a_server_is_ready_only_while_its_groups_confirm_that_it_has_caught_up() throws Exception {
    for (int id = 1; id <= 3; id++) {
      addresses.put(id, free());
    }
    start(1);
    assertThat(running.get(1).readinessProblem().orElseThrow()).contains("coordinator");
    start(2);
    start(3);
    addresses.keySet().forEach(this::awaitReady);

    stop(3);
    awaitReady(1);
    stop(2);
    assertThat(running.get(1).readinessProblem().orElseThrow()).endsWith("groups [0, 1]");
  }

  @Test
  void a_lone_server_moves_with_its_data_to_another_zone() throws Exception {
    addresses.put(1, free());
    zone = "rack-1";
    running.put(1, start(alone()));
    awaitAllAtTheirAddresses(1);
    assertThat(routing(1).getServers(0).getZone()).isEqualTo("rack-1");
    awaitGroup(1);
    String cluster = routing(1).getClusterUuid();
    stop(1);
    try (DataDirectory data = DataDirectory.open(alone(), Scheduler.SYSTEM.random())) {
      data.markUsed(); // as a file system would do
    }

    addresses.put(1, free());
    zone = "rack-2";
    running.put(1, start(alone()));
    awaitAllAtTheirAddresses(1);
    assertThat(routing(1).getClusterUuid()).isEqualTo(cluster);
    assertThat(routing(1).getServers(0).getZone()).isEqualTo("rack-2");
  }
}
