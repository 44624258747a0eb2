package io.curvefs.metaserver.server;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.membership.EmptyReplicaGuard;
import io.curvefs.metaserver.node.ClusterKeyConfig;
import io.curvefs.metaserver.node.DataDirectory;
import io.curvefs.metaserver.node.MetaServerConfig;
import io.curvefs.metaserver.raft.RaftSettings;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.metrics.MeterValues;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.RpcClient;
import io.curvefs.runtime.rpc.testing.FreePorts;
import io.curvefs.runtime.time.Scheduler;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

@Timeout(60)
class MetaServerTest {
  @TempDir Path directory;

  private SimpleMeterRegistry registry = new SimpleMeterRegistry();

  private static HostPort address() {
    return new HostPort("127.0.0.1", FreePorts.pair());
  }

  private MetaServerConfig config(int id, Map<ServerId, HostPort> peers) {
    return config(id, peers.get(new ServerId(id)), peers);
  }

  private MetaServerConfig config(int id, HostPort listen, Map<ServerId, HostPort> peers) {
    return new MetaServerConfig(
        new ServerId(id),
        listen,
        directory,
        peers,
        List.of(),
        "",
        1,
        8 << 20,
        8 << 20,
        RaftSettings.DEFAULT,
        ClusterKeyConfig.OPEN,
        LeasePeriods.DEFAULT);
  }

  private MetaServerConfig alone(int id) {
    return config(id, Map.of(new ServerId(id), address()));
  }

  private MetaServer start(MetaServerConfig config) throws IOException {
    return MetaServer.start(
        config,
        registry,
        () -> {},
        message -> {
          throw new IllegalStateException(message);
        });
  }

  private void runUntilFormed(MetaServerConfig config) throws IOException {
    registry = new SimpleMeterRegistry(); // a process has one
    MetaServer server = start(config);
    awaitCluster();
    server.close();
  }

  /** Returns when the cluster is formed, and its only data group has a leader. */
  private void awaitCluster() {
    while (!Double.valueOf(1)
        .equals(MeterValues.of(registry).get("curvefs.raft.leader{group=1}"))) {
      LockSupport.parkNanos(10_000_000);
    }
  }

  @Test
  void metrics_can_be_read_while_the_server_stops_and_afterwards() throws Exception {
    MetaServer server = start(alone(1));
    awaitCluster();
    assertThat(blockCache()).isNotNaN();
    AtomicBoolean stopped = new AtomicBoolean();
    CompletableFuture<Void> scrapes =
        CompletableFuture.runAsync(
            () -> {
              while (!stopped.get()) {
                MeterValues.of(registry);
              }
            });
    server.close();
    stopped.set(true);
    scrapes.join();
    assertThat(blockCache()).as("of memory that is gone").isNaN();
  }

  /** In the last row, the address in --peers is not the bound one, as behind NAT. */
  @ParameterizedTest
  @CsvSource({
    "127.0.0.1, 127.0.0.1, 127.0.0.1",
    "0.0.0.0, 127.0.0.1, 127.0.0.1 127.0.0.2",
    "127.0.0.2, 127.0.0.1, 127.0.0.2"
  })
  void both_ports_are_bound_to_the_listen_address(String listen, String published, String reachable)
      throws IOException {
    int port = FreePorts.pair();
    Map<ServerId, HostPort> peers = Map.of(new ServerId(1), new HostPort(published, port));
    MetaServer server = start(config(1, new HostPort(listen, port), peers));
    try {
      for (int each : List.of(port, port + 1)) {
        assertThat(Stream.of("127.0.0.1", "127.0.0.2").filter(host -> accepts(host, each)))
            .containsExactly(reachable.split(" "));
      }
    } finally {
      server.close();
    }
  }

  private static boolean accepts(String host, int port) {
    try (Socket socket = new Socket(host, port)) {
      return socket.isConnected();
    } catch (IOException e) {
      return false;
    }
  }

  private double blockCache() {
    return MeterValues.of(registry).get("curvefs.store.block.cache.bytes");
  }

  @Test
  void a_first_start_with_a_typing_error_can_be_corrected() throws IOException {
    runUntilFormed(alone(7));
    MetaServerConfig right = alone(1);
    runUntilFormed(right);
    assertThat(directory.resolve("unused-groups-1")).isDirectory();
    start(right).close();
    assertThat(directory.resolve("unused-groups-2")).doesNotExist();
  }

  @Test
  void replicas_without_an_identity_are_refused_and_left_as_they_are() throws IOException {
    MetaServerConfig config = alone(1);
    runUntilFormed(config);
    Path identity = directory.resolve("identity.properties");
    Path kept = Files.move(identity, directory.resolve("kept"));

    assertThatThrownBy(() -> start(config).close())
        .hasMessageContainingAll(identity + " is missing", "put the file back", "recover.md");
    assertThat(identity).doesNotExist();

    Files.move(kept, identity);
    runUntilFormed(config);
  }

  @Test
  void a_first_start_that_ended_before_it_wrote_the_identity_is_repeated() throws IOException {
    Files.createDirectory(directory.resolve("groups"));
    Files.createFile(directory.resolve("lock"));
    Files.writeString(directory.resolve("identity.properties.new"), "#crc");

    runUntilFormed(alone(1));
  }

  @Test
  void a_lone_server_writes_a_new_identity_when_asked_and_keeps_its_replicas() throws IOException {
    MetaServerConfig config = alone(1);
    runUntilFormed(config);
    Files.writeString(directory.resolve("identity.properties"), "lost=true\n");

    DataDirectory.open(alone(7), Scheduler.SYSTEM.random()).close(); // a typing error
    runUntilFormed(config);

    assertThat(directory.resolve("unused-groups-1")).doesNotExist();
  }

  @Test
  void a_new_identity_does_not_make_a_missing_group_a_new_one() throws IOException {
    Files.writeString(directory.resolve("identity.properties"), "lost=true\n");
    assertThatThrownBy(() -> DataDirectory.open(alone(1), Scheduler.SYSTEM.random()))
        .hasMessageContaining("groups/0 is missing");

    Files.createDirectories(directory.resolve("groups/0/state"));
    try (DataDirectory data = DataDirectory.open(alone(1), Scheduler.SYSTEM.random())) {
      assertThat(data.mayHaveHosted(new RaftGroupId(4))).isTrue();
      data.markHostedUpTo(3);
      assertThat(data.mayHaveHosted(new RaftGroupId(4))).isFalse();
    }
  }

  @Test
  void a_lone_server_that_has_lost_its_disk_is_no_member_of_the_cluster_it_began()
      throws IOException {
    Map<ServerId, HostPort> peers = Map.of(new ServerId(1), address());
    String tag = raftTag(config(1, peers));
    assertThat(raftTag(config(1, peers))).isEqualTo(tag);
    directory = directory.resolve("next-disk");
    assertThat(raftTag(config(1, peers))).isNotEqualTo(tag);
  }

  private static String raftTag(MetaServerConfig config) throws IOException {
    try (DataDirectory directory = DataDirectory.open(config, Scheduler.SYSTEM.random())) {
      return directory.raftTag();
    }
  }

  @Test
  void once_there_is_a_file_system_the_directory_is_of_one_server() throws IOException {
    MetaServerConfig config = alone(1);
    try (DataDirectory data = DataDirectory.open(config, Scheduler.SYSTEM.random())) {
      data.joined("some");
      data.markUsed();
    }
    assertThatThrownBy(() -> DataDirectory.open(alone(2), Scheduler.SYSTEM.random()))
        .hasMessageContaining("pass --id 1");
    DataDirectory.open(config, Scheduler.SYSTEM.random()).close();
  }

  @Test
  void a_replica_that_has_left_is_deleted_even_if_the_process_ends_meanwhile() throws IOException {
    MetaServerConfig config = alone(1);
    DataDirectory.open(config, Scheduler.SYSTEM.random()).close();
    Path interrupted = directory.resolve("groups/3.gone/log");
    Files.createDirectories(interrupted);
    try (DataDirectory data = DataDirectory.open(config, Scheduler.SYSTEM.random())) {
      assertThat(interrupted.getParent()).doesNotExist();
      Files.createDirectories(data.group(new RaftGroupId(4)).resolve("log"));
      data.deleteGroup(new RaftGroupId(4));
    }
    assertThat(directory.resolve("groups")).isEmptyDirectory();
  }

  @Test
  void a_group_that_has_come_since_is_begun_whoever_else_has_died() throws IOException {
    List<HostPort> dead = List.of(address());
    ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();
    try (DataDirectory data = DataDirectory.open(alone(1), Scheduler.SYSTEM.random());
        RpcClient rpc = new RpcClient(1, ClientCredentials.none())) {
      LeaderClient leaders = new LeaderClient(rpc, group -> dead, timer);
      EmptyReplicaGuard rejoining =
          new EmptyReplicaGuard(ServerInfo::getDefaultInstance, data, rpc, leaders);
      assertThat(rejoining.mayStart(new RaftGroupId(4), dead)).as("the disk may be new").isFalse();
      data.markHostedUpTo(3);
      assertThat(rejoining.mayStart(new RaftGroupId(4), dead)).isTrue();
      assertThat(data.isNew(new RaftGroupId(3))).isFalse();
    } finally {
      timer.shutdownNow();
    }
  }

  @Test
  void a_disk_that_takes_nothing_is_named() throws IOException {
    Path next = Files.createDirectory(directory.resolve("identity.properties.new"));
    Files.createFile(next.resolve("prevents-removal"));
    assertThatThrownBy(() -> DataDirectory.open(alone(1), Scheduler.SYSTEM.random()))
        .hasMessageContainingAll("cannot write " + next, "free up space");
  }

  @Test
  void two_metaservers_are_no_new_cluster_but_an_old_one_goes_on() throws IOException {
    MetaServerConfig two =
        config(1, Map.of(new ServerId(1), address(), new ServerId(2), address()));
    assertThatThrownBy(() -> start(two)).hasMessageContaining("Use one, or three");
    try (DataDirectory data = DataDirectory.open(two, Scheduler.SYSTEM.random())) {
      data.joined("some");
      Files.createDirectories(data.group(new RaftGroupId(0)).resolve("state"));
    }
    start(two).close();
  }

  @ParameterizedTest
  @ValueSource(strings = {"rack 1", " ", "rack\t1", "räck", "a23456789012345678901234567890123"})
  void a_zone_is_one_short_word(String zone) {
    MetaServerConfig plain = alone(1);
    assertThatThrownBy(
            () ->
                new MetaServerConfig(
                    plain.id(),
                    plain.listen(),
                    directory,
                    plain.peers(),
                    List.of(),
                    zone,
                    1,
                    8 << 20,
                    8 << 20,
                    RaftSettings.DEFAULT,
                    ClusterKeyConfig.OPEN,
                    LeasePeriods.DEFAULT))
        .hasMessageContaining("--zone")
        .hasMessageContaining("'" + zone + "'");
  }

  @Test
  void a_task_that_the_stop_interrupts_is_no_fatal_error() throws IOException {
    List<String> reported = new ArrayList<>();
    List<Consumer<String>> tasks = new ArrayList<>();
    ServerEnvironment system = ServerEnvironment.SYSTEM;
    ServerEnvironment environment =
        new ServerEnvironment(
            system.scheduler(),
            system.network(),
            raft -> {
              tasks.add(raft.fatal());
              return system.raftHosts().open(raft);
            },
            system.objectStores(),
            system.raftPorts(),
            system.disk());
    MetaServer server = MetaServer.start(alone(1), registry, () -> {}, reported::add, environment);

    tasks.get(0).accept("the disk has failed");
    server.close();
    tasks.get(0).accept("interrupted");

    assertThat(reported).containsExactly("the disk has failed");
  }
}
