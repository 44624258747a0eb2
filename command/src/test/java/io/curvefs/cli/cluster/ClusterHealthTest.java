package io.curvefs.cli.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import com.alipay.sofa.jraft.rpc.RaftRpcServerFactory;
import com.alipay.sofa.jraft.rpc.RpcServer;
import com.alipay.sofa.jraft.util.Endpoint;
import io.curvefs.cli.inspect.InspectionFixture;
import io.curvefs.cli.inspect.InspectionFixture.Said;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.node.ClusterKeyConfig;
import io.curvefs.metaserver.node.MetaServerConfig;
import io.curvefs.metaserver.raft.JRaftHost;
import io.curvefs.metaserver.raft.RaftHost;
import io.curvefs.metaserver.raft.RaftSettings;
import io.curvefs.metaserver.server.MetaServer;
import io.curvefs.metaserver.server.ServerEnvironment;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.testing.FreePorts;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.lang.reflect.Field;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Three idle metaservers; the third loses its Raft port but still answers clients. */
@Timeout(120)
@Tag("extended")
class ClusterHealthTest {
  private final Map<ServerId, MetaServer> servers = new HashMap<>();
  private final Map<ServerId, HostPort> peers = new HashMap<>();
  private final Map<ServerId, RaftHost> raftHosts = new HashMap<>();

  /** Returns the real environment, and records the server's Raft host. */
  private ServerEnvironment environment(ServerId id) {
    ServerEnvironment system = ServerEnvironment.SYSTEM;
    return new ServerEnvironment(
        system.scheduler(),
        system.network(),
        config -> {
          RaftHost host = system.raftHosts().open(config);
          raftHosts.put(id, host);
          return host;
        },
        system.objectStores(),
        system.raftPorts(),
        system.disk());
  }

  private static Field field(Class<?> owner, String name) throws ReflectiveOperationException {
    Field field = owner.getDeclaredField(name);
    field.setAccessible(true);
    return field;
  }

  /** Closes a server's Raft port, as a firewall rule would, until the result is closed. */
  private AutoCloseable closeRaftPort(ServerId id) throws ReflectiveOperationException {
    RaftHost host = raftHosts.get(id);
    Field listener = field(JRaftHost.class, "rpcServer");
    ((RpcServer) listener.get(host)).shutdown();
    return () -> {
      RpcServer reopened =
          RaftRpcServerFactory.createRaftRpcServer(
              new Endpoint("127.0.0.1", peers.get(id).port() + 1));
      reopened.init(null);
      listener.set(host, reopened);
    };
  }

  @AfterEach
  void stop() {
    servers.values().forEach(MetaServer::close);
  }

  private Said await(Predicate<Said> expected) throws InterruptedException {
    long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(40);
    while (true) {
      Said said =
          InspectionFixture.run(
              "cluster", "--meta", peers.get(new ServerId(1)) + "," + peers.get(new ServerId(2)));
      if (expected.test(said)) {
        return said;
      }
      assertThat(System.nanoTime()).as("%s", said).isLessThan(end);
      TimeUnit.MILLISECONDS.sleep(200);
    }
  }

  @Test
  void a_server_that_is_cut_off_from_its_peers_is_not_healthy(@TempDir Path directory)
      throws Exception {
    for (int id = 1; id <= 3; id++) {
      peers.put(new ServerId(id), new HostPort("127.0.0.1", FreePorts.pair()));
    }
    for (Map.Entry<ServerId, HostPort> peer : peers.entrySet()) {
      MetaServerConfig config =
          new MetaServerConfig(
              peer.getKey(),
              peer.getValue(),
              directory.resolve("server-" + peer.getKey()),
              peers,
              List.of(),
              "",
              1,
              8 << 20,
              8 << 20,
              new RaftSettings(800, 3600, 0, 5_000),
              ClusterKeyConfig.OPEN,
              LeasePeriods.DEFAULT);
      servers.put(
          peer.getKey(),
          MetaServer.start(
              config,
              new SimpleMeterRegistry(),
              () -> {},
              message -> {},
              environment(peer.getKey())));
    }
    await(said -> said.exit() == 0);
    ServerId third = new ServerId(3);
    HostPort first = peers.get(new ServerId(1));

    AutoCloseable firewall = closeRaftPort(third);
    try {
      Said cut =
          await(
              said -> {
                // The third must follow in some group, but it can still request votes and win an
                // election.
                InspectionFixture.run("balance", "lead", 0, "--on", 1, "--meta", first);
                return said.out().contains("server 3 has no contact with the leader");
              });
      assertThat(cut.exit()).isEqualTo(1);
      assertThat(cut.out())
          .contains(
              "cut off",
              "servers 1 and 2 cannot connect to the Raft port of server 3 (127.0.0.1:"
                  + (peers.get(third).port() + 1))
          .doesNotContain("healthy");
    } finally {
      firewall.close();
    }
    assertThat(await(said -> said.exit() == 0).out()).contains("healthy");
  }
}
