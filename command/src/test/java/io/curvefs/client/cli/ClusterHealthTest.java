package io.curvefs.client.cli;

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

/** Three idle metaservers; the third is reached through relays, which the test breaks. */
@Timeout(120)
class ClusterHealthTest {
  private static final String REAL = "127.0.0.1";
  private static final String RELAYED = "127.0.0.2";

  private final List<AutoCloseable> opened = new ArrayList<>();
  private final Map<ServerId, HostPort> peers = new HashMap<>();

  /** Forwards a port of {@link #RELAYED} to the same port of {@link #REAL}. */
  private static final class Relay implements AutoCloseable {
    private final ServerSocket listener = new ServerSocket();
    private final List<Socket> sockets = new CopyOnWriteArrayList<>();
    private volatile boolean isDropping;

    Relay(int port) throws IOException {
      listener.setReuseAddress(true);
      listener.bind(new InetSocketAddress(RELAYED, port));
      new Thread(() -> accept(port)).start();
    }

    private void accept(int port) {
      while (!listener.isClosed()) {
        try {
          Socket from = listener.accept();
          sockets.add(from);
          Socket to = new Socket();
          sockets.add(to);
          new Thread(() -> forward(from, to, port)).start();
        } catch (IOException closed) {
          return;
        }
      }
    }

    private void forward(Socket from, Socket to, int port) {
      try (from;
          to) {
        to.connect(new InetSocketAddress(InetAddress.getLoopbackAddress(), port));
        new Thread(() -> copy(to, from)).start();
        copy(from, to);
      } catch (IOException refused) {
        return; // the server has not started yet
      }
    }

    private void copy(Socket from, Socket to) {
      byte[] buffer = new byte[8192];
      try (from;
          to) {
        for (int n; (n = from.getInputStream().read(buffer)) > 0; ) {
          if (!isDropping) {
            to.getOutputStream().write(buffer, 0, n);
          }
        }
      } catch (IOException closed) {
        return;
      }
    }

    @Override
    public void close() throws IOException {
      listener.close();
      for (Socket socket : sockets) {
        socket.close();
      }
    }
  }

  private <T extends AutoCloseable> T opened(T resource) {
    opened.add(0, resource);
    return resource;
  }

  @AfterEach
  void stop() throws Exception {
    for (AutoCloseable resource : opened) {
      resource.close();
    }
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
    int port = FreePorts.pair();
    peers.put(new ServerId(1), new HostPort(REAL, FreePorts.pair()));
    peers.put(new ServerId(2), new HostPort(REAL, FreePorts.pair()));
    peers.put(new ServerId(3), new HostPort(RELAYED, port));
    opened(new Relay(port));
    Relay raft = opened(new Relay(port + 1));
    for (Map.Entry<ServerId, HostPort> peer : peers.entrySet()) {
      MetaServerConfig config =
          new MetaServerConfig(
              peer.getKey(),
              new HostPort(REAL, peer.getValue().port()),
              directory.resolve("server-" + peer.getKey()),
              peers,
              List.of(),
              "",
              1,
              8 << 20,
              8 << 20,
              new RaftSettings(800, 3600, 0, 5_000),
              AccessConfig.OPEN);
      opened(MetaServer.start(config, new SimpleMeterRegistry(), message -> {}));
    }
    await(said -> said.exit() == 0);
    for (int group = 0; group <= 1; group++) { // a leader would not need its own Raft port
      AskedCluster.run("balance", "lead", group, "--on", 1, "--meta", peers.get(new ServerId(1)));
    }

    raft.isDropping = true; // the port accepts connections, but no heartbeat arrives
    Said dropped = await(said -> said.out().contains("server 3 has no contact with the leader"));
    assertThat(dropped.exit()).isEqualTo(1);
    assertThat(dropped.out()).contains("cut off").doesNotContain("healthy", "cannot connect");

    raft.close();
    Said refused =
        await(
            said ->
                said.out().contains("servers 1 and 2 cannot connect to the Raft port of server 3"));
    assertThat(refused.exit()).isEqualTo(1);
    assertThat(refused.out()).contains(RELAYED + ":" + (port + 1)).doesNotContain("healthy");

    opened(new Relay(port + 1));
    assertThat(await(said -> said.exit() == 0).out()).contains("healthy");
  }
}
