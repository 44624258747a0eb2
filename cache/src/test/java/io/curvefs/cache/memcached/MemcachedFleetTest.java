package io.curvefs.cache.memcached;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.TestBlocks;
import io.curvefs.cache.Threads;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The cost of many servers, and servers that many hosts use at once. */
@Timeout(120)
@Tag("packages")
class MemcachedFleetTest {
  private static final int SERVERS = 50;
  private static final SliceBlockId BLOCK = new SliceBlockId(1, 0, 300_000);

  private final UUID namespace = new UUID(1, 1);
  private final PagePool pool = new PagePool(16L << 20);

  private void store(MemcachedTier tier, SliceBlockId id) throws IOException {
    PagedBytes content = TestBlocks.content(pool, id);
    tier.store(id, content, 1);
    content.release();
  }

  private static Set<Thread> reactorThreads() {
    return Thread.getAllStackTraces().keySet().stream()
        .filter(thread -> thread.getName().startsWith("Xmemcached-Reactor"))
        .collect(Collectors.toCollection(HashSet::new));
  }

  @Test
  void threads_follow_cores_and_connections_open_on_demand() throws Exception {
    Set<Thread> before = reactorThreads();
    List<DelayedLine> lines = new ArrayList<>();
    try (MemcachedProcess server = MemcachedProcess.start();
        MemcachedTier tier = new MemcachedTier(TestOptions.patient(namespace), pool)) {
      while (lines.size() < SERVERS) {
        lines.add(new DelayedLine(server.server()));
      }
      tier.setServers(lines.stream().map(DelayedLine::entrance).toList());
      assertThat(tier.serversInService()).isEqualTo(SERVERS);
      assertThat(reactorThreads().stream().filter(thread -> !before.contains(thread)).count())
          .isLessThanOrEqualTo(Runtime.getRuntime().availableProcessors() + 1);
      assertThat(server.counters()).containsEntry("cmd_set", 0L);

      Threads.until(() -> lines.stream().mapToInt(DelayedLine::openConnections).sum() == 0);
      store(tier, BLOCK);
      assertThat(lines.stream().mapToInt(DelayedLine::openConnections).sum()).isEqualTo(1);

      Threads.runAll(
          8,
          thread ->
              () -> {
                for (int i = 0; i < 10; i++) {
                  SliceBlockId id = new SliceBlockId(2 + thread, i, 100_000);
                  store(tier, id);
                  TestBlocks.assertAndRelease(tier.read(id), id);
                }
                return thread;
              });
    } finally {
      for (DelayedLine line : lines) {
        line.close();
      }
    }
  }

  @Test
  void a_timeout_ejects_only_a_server_that_is_not_busy() throws Exception {
    ScheduledExecutorService background = Executors.newSingleThreadScheduledExecutor();
    try (MemcachedProcess server = MemcachedProcess.start();
        MemcachedReactors reactors = new MemcachedReactors()) {
      MemcachedNode busy =
          new MemcachedNode(server.server(), TestOptions.patient(namespace), reactors, background);
      busy.start().get();
      byte[] value = new byte[512 << 10];
      for (long sent = 0; sent < BusyServerCheck.BUSY_BYTES; sent += value.length) {
        server.set("of-another-host", value);
      }
      MemcachedNode quiet =
          new MemcachedNode(server.server(), TestOptions.patient(namespace), reactors, background);
      quiet.start().get();

      for (MemcachedNode node : List.of(busy, quiet)) {
        assertThatThrownBy(
                () ->
                    node.withConnection(
                        connection -> {
                          throw new MemcachedUnavailableException(
                              server.server(), new SocketTimeoutException("timed out"));
                        }))
            .hasMessageContaining("timed out");
      }
      assertThat(quiet.stateChanges()).isGreaterThan(1);
      assertThat(busy.stateChanges()).isEqualTo(1);
      assertThat(busy.<Long>withConnection(MemcachedConnection::traffic)).isPositive();

      server.kill();
      Threads.until(() -> !busy.isInService());
    } finally {
      background.shutdownNow();
    }
  }

  @Test
  void a_request_outlasts_the_idle_timeout_while_the_server_is_busy() throws Exception {
    AtomicLong checks = new AtomicLong();
    BusyServerCheck busy =
        new BusyServerCheck(
            () -> checks.incrementAndGet() * BusyServerCheck.BUSY_BYTES, Duration.ZERO);
    MemcachedOptions options = TestOptions.waiting(namespace, Duration.ofMillis(5));
    try (MemcachedProcess server = MemcachedProcess.start();
        MemcachedReactors reactors = new MemcachedReactors();
        MemcachedConnection connection =
            MemcachedConnection.open(
                server.server(),
                reactors,
                options,
                MemcachedServerCapacity.NONE,
                busy,
                lost -> {})) {
      server.stop();
      Future<Object> response =
          Threads.<Object>startAll(1, thread -> () -> connection.request("k", "delete k")).get(0);
      Threads.until(() -> checks.get() >= 3 || response.isDone());
      server.goOn();
      assertThat(response.get()).isEqualTo("NOT_FOUND");
    }
  }

  @Test
  void unrequested_data_closes_the_session_instead_of_blocking_its_reactor() throws Exception {
    CountDownLatch closed = new CountDownLatch(1);
    try (ServerSocket server = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
        MemcachedReactors reactors = new MemcachedReactors()) {
      SharedReactorSession session =
          reactors.connect(
              (InetSocketAddress) server.getLocalSocketAddress(),
              Duration.ofSeconds(60),
              closed::countDown);
      try (Socket accepted = server.accept()) {
        accepted.getOutputStream().write('E');
        closed.await();
        assertThat(session.isClosed()).isTrue();
      }
    }
  }
}
