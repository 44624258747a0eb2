package io.curvefs.cache.memcached;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.TestBlocks;
import io.curvefs.cache.Threads;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** How much a host has in flight to and from its servers, and on how many connections. */
@Timeout(120)
class MemcachedWindowsTest {
  private static final int BLOCK = SliceBlockId.BYTES_MAX;
  private static final UUID NAMESPACE = new UUID(1, 1);
  private static final MemcachedOptions LARGE = MemcachedOptions.forHost(NAMESPACE, 21L << 30, 128);
  private static final SliceBlockId PART = new SliceBlockId(1, 0, MemcachedPartLayout.BYTES);

  private final PagePool pool = new PagePool(16L << 20);

  @Test
  void a_large_host_has_the_flows_for_sixteen_gibibytes_a_second_to_eight_servers() {
    int flows = 28; // of 5 Gbit/s
    assertThat(8 * LARGE.connections()).isGreaterThan(flows);
    assertThat(LARGE.serverBytesMax() / BLOCK).isEqualTo(2 * LARGE.connections());
    assertThat(LARGE.storeBytesMax() / BLOCK).isGreaterThan(2 * flows);
    assertThat(LARGE.storeThreads(8)).isGreaterThan(2 * flows);
    assertThat(LARGE.storeThreads(1000)).isEqualTo(64);
  }

  @Test
  void a_small_host_keeps_one_connection_and_a_sixteenth_of_its_heap_for_stores() {
    MemcachedOptions small = MemcachedOptions.forHost(NAMESPACE, 384L << 20, 2);
    assertThat(small.connections()).isOne();
    assertThat(small.storeThreads(1)).isEqualTo(2);
    assertThat(small.storeBytesMax()).isEqualTo(24 << 20);
  }

  /** Completes a store while another waits, and fills the window again. */
  private static void completeOne(MemcachedStoreWindow window, Duration latency) throws Exception {
    FutureTask<Boolean> next =
        new FutureTask<>(
            () -> {
              window.acquire(BLOCK);
              return true;
            });
    Thread waiter = new Thread(next);
    waiter.start();
    Threads.until(() -> waiter.getState() == Thread.State.TIMED_WAITING);
    window.release(BLOCK, latency.toNanos());
    next.get();
  }

  @Test
  void the_store_window_grows_only_while_stores_wait_and_are_fast() throws Exception {
    MemcachedStoreWindow window = new MemcachedStoreWindow(LARGE.storeBytesMax(), LARGE);
    window.acquire(4 * BLOCK);
    window.release(BLOCK, 1);
    window.acquire(BLOCK);
    completeOne(window, Duration.ofMillis(700));
    assertThat(window.bytesInFlight()).isEqualTo(4 * BLOCK);

    for (int blocks = 4; blocks < 64; blocks++) {
      completeOne(window, Duration.ofMillis(7));
      window.acquire(BLOCK);
    }
    completeOne(window, Duration.ofMillis(7));
    assertThat(window.bytesInFlight()).isEqualTo(64 * BLOCK);

    for (int blocks = 64; blocks > 3; blocks--) {
      window.release(BLOCK, Duration.ofSeconds(2).toNanos());
    }
    window.acquire(BLOCK);
    completeOne(window, Duration.ofSeconds(2));
    assertThat(window.bytesInFlight()).isEqualTo(4 * BLOCK);
  }

  private MemcachedTier tierWithPart(DelayedLine line) throws IOException {
    MemcachedTier tier = new MemcachedTier(TestOptions.largeHost(NAMESPACE), pool);
    tier.setServers(List.of(line.entrance()));
    PagedBytes content = TestBlocks.content(pool, PART);
    tier.store(PART, content, 1);
    content.release();
    Threads.until(() -> line.openConnections() == 1);
    return tier;
  }

  private static void readAtOnce(MemcachedTier tier) throws Exception {
    Threads.runAll(
        16,
        thread ->
            () -> {
              TestBlocks.assertAndRelease(tier.read(PART), PART);
              return thread;
            });
  }

  @Test
  @Tag("extended")
  @Tag("packages")
  void connections_open_while_all_are_busy() throws Exception {
    try (MemcachedProcess server = MemcachedProcess.start();
        DelayedLine line = new DelayedLine(server.server());
        MemcachedTier tier = tierWithPart(line)) {
      long generation = tier.generation();
      line.delay(5);
      while (line.openConnections() < LARGE.connections()) {
        readAtOnce(tier);
      }
      readAtOnce(tier);
      assertThat(line.openConnections()).isEqualTo(LARGE.connections());
      assertThat(tier.generation()).isEqualTo(generation);
    }
  }

  @Test
  @Tag("packages")
  void a_server_that_is_short_of_connections_gets_one() throws Exception {
    List<Socket> otherHosts = new ArrayList<>();
    try (MemcachedProcess server = MemcachedProcess.start("-c", "64", "-t", "1");
        DelayedLine line = new DelayedLine(server.server())) {
      while (otherHosts.size() < 16) {
        otherHosts.add(new Socket(server.server().host(), server.server().port()));
      }
      try (MemcachedTier tier = tierWithPart(line)) {
        line.delay(5);
        readAtOnce(tier);
        assertThat(line.openConnections()).isOne();
      }
    } finally {
      for (Socket socket : otherHosts) {
        socket.close();
      }
    }
  }

  @Test
  @Tag("packages")
  void only_a_session_that_closes_with_requests_or_as_the_last_one_is_a_loss() throws Exception {
    try (MemcachedProcess server = MemcachedProcess.start();
        MemcachedReactors reactors = new MemcachedReactors()) {
      MemcachedSessions sessions = new MemcachedSessions(3);
      InetSocketAddress address =
          new InetSocketAddress(server.server().host(), server.server().port());
      for (int i = 0; i < 3; i++) {
        sessions.add(reactors.connect(address, Duration.ofSeconds(20), () -> {}));
      }
      SharedReactorSession busy = sessions.acquire(1);
      close(sessions.all().get(1));
      assertThat(sessions.removeClosed()).isTrue();
      assertThat(sessions.all()).hasSize(2);

      close(busy);
      assertThat(sessions.removeClosed()).isFalse();
      sessions.release(busy, 1);
      close(sessions.all().get(1));
      assertThat(sessions.removeClosed()).isFalse();
      assertThat(sessions.all()).isNotEmpty();
    }
  }

  private static void close(SharedReactorSession session) {
    session.closeAsync();
    Threads.until(session::isClosed);
  }
}
