package io.curvefs.cli.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.cli.inspect.InspectionFixture;
import io.curvefs.cli.inspect.InspectionFixture.Said;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.node.ClusterKeyConfig;
import io.curvefs.metaserver.node.DiskSpace;
import io.curvefs.metaserver.node.MetaServerConfig;
import io.curvefs.metaserver.raft.RaftSettings;
import io.curvefs.metaserver.server.MetaServer;
import io.curvefs.metaserver.server.ServerEnvironment;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.proto.GroupLoad;
import io.curvefs.proto.HelloReply;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.testing.FreePorts;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Three metaservers with the coordinator and two data groups, whose disks fill up on demand. */
@Timeout(90)
@Tag("extended")
class FullDiskLeadershipTest {
  private static final int GROUPS = 3;

  private final Map<ServerId, HostPort> peers = new HashMap<>();
  private final Map<Integer, MetaServer> servers = new HashMap<>();
  private final MeterRegistry metricsOfFirst = new SimpleMeterRegistry();
  private final Set<Integer> full = ConcurrentHashMap.newKeySet();
  private final AtomicInteger diskReads = new AtomicInteger();
  private AdminClient client;

  @BeforeEach
  void start(@TempDir Path directory) throws IOException {
    for (int id = 1; id <= 3; id++) {
      peers.put(new ServerId(id), new HostPort("127.0.0.1", FreePorts.pair()));
    }
    client = new AdminClient(List.copyOf(peers.values()), ClientCredentials.none());
    for (int id = 1; id <= 3; id++) {
      start(id, directory.resolve("server-" + id));
    }
  }

  private void start(int id, Path directory) throws IOException {
    ServerEnvironment system = ServerEnvironment.SYSTEM;
    servers.put(
        id,
        MetaServer.start(
            new MetaServerConfig(
                new ServerId(id),
                address(id),
                directory,
                peers,
                List.of(),
                "",
                GROUPS - 1,
                8 << 20,
                8 << 20,
                new RaftSettings(800, 3600, 0, 5_000),
                ClusterKeyConfig.OPEN,
                LeasePeriods.DEFAULT),
            id == 1 ? metricsOfFirst : new SimpleMeterRegistry(),
            () -> {},
            message -> {},
            new ServerEnvironment(
                system.scheduler(),
                system.network(),
                system.raftHosts(),
                system.objectStores(),
                system.raftPorts(),
                path -> {
                  diskReads.incrementAndGet();
                  return new DiskSpace(100L << 30, full.contains(id) ? 900 << 20 : 50L << 30);
                })));
  }

  @AfterEach
  void stop() {
    client.close();
    servers.values().forEach(MetaServer::close);
  }

  @Test
  void leaders_leave_full_disks_and_return_only_as_the_last_resort() throws Exception {
    await(() -> run("balance", "pause").exit() == 0);
    await(() -> run("balance", "lead", 1, "--on", 1).exit() == 0);

    setFull(1, 2);
    await(() -> leads(3) == GROUPS);
    assertThat(run("cluster").out())
        .contains("the disks of servers 1 and 2 are full, so other servers lead all groups");

    setFull(1);
    // Until the next heartbeats, the coordinator believes that server 1 still leads the group.
    await(
        () ->
            run("balance", "status")
                .out()
                .lines()
                .anyMatch(line -> line.matches(" +1 +3 +[1-3],.*")));
    Said refused = run("balance", "lead", 1, "--on", 1);
    assertThat(refused.exit()).isEqualTo(1);
    assertThat(refused.err()).contains("the disk of server 1 is full");

    setFull(1, 2); // or the third server could notice first, and hand a group to the second
    setFull(1, 2, 3);
    double terms = terms();
    int reads = diskReads.get(); // each server reads twice a second
    await(() -> diskReads.get() >= reads + 12);
    assertThat(terms()).as("no group has moved").isEqualTo(terms);
    assertThat(run("cluster").out()).contains("are full, so nothing new can be created");

    setFull(1);
    servers.get(3).transferLeadership();
    await(() -> leads(2) == GROUPS);
    assertThat(terms()).as("no group has moved twice").isLessThanOrEqualTo(terms + GROUPS);

    servers.get(2).transferLeadership(); // the third server is shutting down
    await(() -> leads(1) == GROUPS);
  }

  /** Fills exactly these disks, and waits until the servers have noticed. */
  private void setFull(Integer... ids) throws InterruptedException {
    full.addAll(List.of(ids));
    full.retainAll(List.of(ids));
    await(
        () ->
            servers.keySet().stream().allMatch(id -> hello(id).getDiskFull() == full.contains(id)));
  }

  /** Returns the sum of the groups' Raft terms, which each change of a leader raises. */
  private double terms() {
    return metricsOfFirst.get("curvefs.raft.term").gauges().stream()
        .mapToDouble(Gauge::value)
        .sum();
  }

  private long leads(int id) {
    return hello(id).getReplicasList().stream().filter(GroupLoad::getLeader).count();
  }

  private HelloReply hello(int id) {
    return client.hello(address(id), AdminClient.DEFAULT_TIMEOUT).join();
  }

  private HostPort address(int id) {
    return peers.get(new ServerId(id));
  }

  private Said run(Object... words) {
    Object[] all = Arrays.copyOf(words, words.length + 1);
    all[words.length] = "--meta=" + address(1) + "," + address(2) + "," + address(3);
    return InspectionFixture.run(all);
  }

  private static void await(BooleanSupplier condition) throws InterruptedException {
    while (!condition.getAsBoolean()) {
      Thread.sleep(50);
    }
  }
}
