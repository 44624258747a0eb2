package io.curvefs.client.cli;

import java.lang.reflect.Field;
import java.util.Collection;
import io.curvefs.metaserver.raft.RaftHost;
import com.alipay.sofa.jraft.rpc.RpcServer;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.cli.AskedCluster.Said;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.raft.RaftSettings;
import io.curvefs.metaserver.server.AccessConfig;
import io.curvefs.metaserver.server.MetaServer;
import io.curvefs.metaserver.server.MetaServerConfig;
import io.curvefs.rpc.HostPort;
import io.curvefs.rpc.testing.FreePorts;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Three idle metaservers; the third loses its Raft port but still answers clients. */
@Timeout(120)
class ClusterHealthTest {
  private final Map<ServerId, MetaServer> servers = new HashMap<>();
  private final Map<ServerId, HostPort> peers = new HashMap<>();

  /** The listener on a server's Raft port. Closing it stands in for a firewall rule. */
  private static RpcServer raftPort(MetaServer server) throws ReflectiveOperationException {
    Object host = ((Collection<?>) field(server, "open")).stream().filter(RaftHost.class::isInstance).findAny().orElseThrow();
    return (RpcServer) field(host, "rpcServer");
  }

  private static Object field(Object owner, String name) throws ReflectiveOperationException {
    Field field = owner.getClass().getDeclaredField(name);
    field.setAccessible(true);
    return field.get(owner);
  }

  @AfterEach
  void stop() {
    servers.values().forEach(MetaServer::close);
  }

  private Said await(Predicate<Said> expected) throws InterruptedException {
    long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(40);
    while (true) {
      Said said =
          AskedCluster.run(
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
      MetaServerConfig config = new MetaServerConfig(peer.getKey(), peer.getValue(), directory.resolve("server-" + peer.getKey()),
          peers, List.of(), "", 1, 8 << 20, 8 << 20, new RaftSettings(800, 3600, 0, 5_000), AccessConfig.OPEN);
      servers.put(peer.getKey(), MetaServer.start(config, new SimpleMeterRegistry(), message -> {}));
    }
    await(said -> said.exit() == 0);
    ServerId third = new ServerId(3);
    servers.get(third).handOver(); // a leader would not need its own Raft port
    RpcServer raft = raftPort(servers.get(third));

    raft.shutdown();
    try {
      Said cut = await(said -> said.out().contains("server 3 has no contact with the leader"));
      assertThat(cut.exit()).isEqualTo(1);
      assertThat(cut.out())
          .contains("cut off", "servers 1 and 2 cannot connect to the Raft port of server 3 (127.0.0.1:" + (peers.get(third).port() + 1))
          .doesNotContain("healthy");
    } finally {
      raft.init(null);
    }
    assertThat(await(said -> said.exit() == 0).out()).contains("healthy");
  }
}
