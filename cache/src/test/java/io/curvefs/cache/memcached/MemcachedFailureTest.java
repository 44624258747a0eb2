package io.curvefs.cache.memcached;

import static io.curvefs.cache.TestBlocks.assertAndRelease;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.TestBlocks;
import io.curvefs.cache.Threads;
import io.curvefs.cache.memcached.MemcachedAdmission.Source;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import io.curvefs.testing.TestSeed;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.UUID;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** What servers that die, hang and return cost. */
@Tag("packages")
class MemcachedFailureTest {
  private static final Duration SHORT = Duration.ofMillis(300);
  private static final int BLOCKS = 60;

  private final UUID namespace = UUID.randomUUID();
  private final PagePool pool = new PagePool(64L << 20);
  private final MemcachedReactors reactors = new MemcachedReactors();
  private final List<MemcachedProcess> servers = new ArrayList<>();
  private MemcachedTier tier = new MemcachedTier(TestOptions.patient(namespace), pool);

  @AfterEach
  void no_page_leaked() throws IOException {
    for (MemcachedProcess server : servers) {
      server.close();
    }
    tier.close();
    reactors.close();
    assertThat(pool.inUse()).isZero();
  }

  private void start(int count) throws IOException {
    for (int i = 0; i < count; i++) {
      servers.add(MemcachedProcess.start());
    }
    tier.setServers(servers.stream().map(MemcachedProcess::server).toList());
    assertThat(tier.serversInService()).isEqualTo(count);
  }

  /** Goes on with a tier that waits no longer than this for a server that hangs. */
  private void reopen(MemcachedOptions options) {
    tier.close();
    tier = new MemcachedTier(options, pool);
    tier.setServers(servers.stream().map(MemcachedProcess::server).toList());
    untilInService(servers.size());
  }

  private static SliceBlockId block(int i) {
    return new SliceBlockId(1, i, 1000 + i);
  }

  private void store(SliceBlockId id) throws IOException {
    PagedBytes content = TestBlocks.content(pool, id);
    try {
      tier.store(id, content, 1);
    } finally {
      content.release();
    }
  }

  private void storeAll() throws IOException {
    for (int i = 0; i < BLOCKS; i++) {
      store(block(i));
    }
  }

  /** How many of the blocks the tier has; each is right. */
  private int readAll() throws IOException {
    int found = 0;
    for (int i = 0; i < BLOCKS; i++) {
      PagedBytes content = tier.read(block(i));
      if (content != null) {
        assertAndRelease(content, block(i));
        found++;
      }
    }
    return found;
  }

  /** With a short timeout, a busy host can turn any single read into a miss. */
  private void untilHit(SliceBlockId id) throws IOException {
    long start = System.nanoTime();
    PagedBytes content = tier.read(id);
    while (content == null) {
      assertThat(Duration.ofNanos(System.nanoTime() - start)).isLessThan(Duration.ofSeconds(60));
      LockSupport.parkNanos(1_000_000);
      content = tier.read(id);
    }
    assertAndRelease(content, id);
  }

  private void untilInService(int count) {
    Threads.until(() -> tier.serversInService() == count);
  }

  @Test
  void a_killed_server_costs_at_most_one_failed_request_and_is_used_again_when_it_returns()
      throws IOException {
    start(1);
    storeAll();
    servers.get(0).kill();
    assertThat(readAll()).isZero();
    assertThat(tier.statistics().errors()).isLessThanOrEqualTo(1);
    assertThatThrownBy(() -> store(block(0)))
        .hasMessage("none of the memcached servers responds: " + servers.get(0).server());
    long without = tier.generation();
    servers.get(0).restart();
    untilInService(1);
    Threads.until(() -> tier.generation() != without); // some blocks belong there again
    assertThat(readAll()).isZero(); // it is empty
    storeAll();
    assertThat(readAll()).isEqualTo(BLOCKS);
    assertThat(tier.statistics().errors()).isLessThanOrEqualTo(1);
  }

  @Test
  void a_server_that_was_restarted_while_nobody_asked_is_used_without_an_error()
      throws IOException {
    start(1);
    store(block(0)); // opens the connection
    servers.get(0).kill();
    untilInService(0);
    servers.get(0).restart();
    untilInService(1);
    storeAll();
    assertThat(readAll()).isEqualTo(BLOCKS);
    assertThat(tier.statistics().errors()).isZero();
  }

  @Test
  @Tag("extended")
  void a_server_that_closes_idle_connections_is_not_lost() throws IOException {
    servers.add(MemcachedProcess.start("-o", "idle_timeout=1"));
    tier.setServers(List.of(servers.get(0).server()));
    storeAll();
    long generation = tier.generation();
    Threads.until(() -> kicks() > 0);
    assertThat(readAll()).isEqualTo(BLOCKS);
    assertThat(tier.statistics().errors()).isZero();
    assertThat(tier.generation()).as("changes").isEqualTo(generation);
  }

  private long kicks() {
    try {
      return servers.get(0).counters().getOrDefault("idle_kicks", 0L);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  @Test
  void a_server_that_hangs_costs_one_wait_and_has_everything_when_it_goes_on() throws Exception {
    start(1);
    storeAll();
    reopen(TestOptions.waiting(namespace, SHORT));
    servers.get(0).stop();
    assertThat(readAll()).isZero();
    assertThat(readAll()).isZero();
    assertThat(tier.statistics().errors()).as("waits in vain").isEqualTo(1);
    servers.get(0).goOn();
    untilInService(1);
    reopen(TestOptions.patient(namespace));
    assertThat(readAll()).isEqualTo(BLOCKS);
  }

  @Test
  void threads_that_read_while_a_server_hangs_wait_together_and_once() throws Exception {
    start(1);
    storeAll();
    reopen(TestOptions.waiting(namespace, SHORT));
    servers.get(0).stop();
    Threads.runAll(
        8,
        thread ->
            () -> {
              assertThat(readAll()).isZero();
              return null;
            });
    assertThat(tier.statistics().errors()).as("requests in vain").isBetween(1L, 8L);
    servers.get(0).goOn();
  }

  @Test
  @Tag("extended")
  void a_server_that_is_always_slow_costs_a_few_waits_and_is_used_again_when_it_is_quick()
      throws IOException {
    start(1);
    storeAll();
    tier.close();
    tier = new MemcachedTier(TestOptions.waiting(namespace, Duration.ofSeconds(1)), pool);
    try (DelayedLine line = new DelayedLine(servers.get(0).server())) {
      tier.setServers(List.of(line.entrance()));
      untilInService(1);
      line.delay(800); // 550 ms are lost each time, of 2 s
      assertThat(readAll()).isLessThanOrEqualTo(4);
      assertThat(tier.serversInService()).isZero();
      line.delay(0);
      untilInService(1);
      untilHit(block(0));
    }
  }

  @Test
  void a_server_that_is_slow_for_values_alone_costs_one_wait_until_they_are_quick_again()
      throws IOException {
    start(1);
    SliceBlockId id = new SliceBlockId(5, 0, 300_000);
    store(id);
    tier.close();
    tier = new MemcachedTier(TestOptions.waiting(namespace, SHORT), pool);
    try (DelayedLine line = new DelayedLine(servers.get(0).server())) {
      tier.setServers(List.of(line.entrance()));
      untilInService(1);
      line.holdValues(true);
      assertThat(tier.read(id)).isNull();
      int connections = line.connections();
      while (line.connections() < connections + 6) { // a try needs two
        assertThat(tier.read(id)).isNull();
        LockSupport.parkNanos(1_000_000);
      }
      assertThat(tier.statistics().errors()).as("waits in vain").isEqualTo(1);
      line.holdValues(false);
      untilInService(1);
      untilHit(id);
    }
  }

  @Test
  void the_share_of_a_lost_server_goes_to_the_others_and_theirs_stays() throws IOException {
    start(3);
    storeAll();
    servers.get(0).kill();
    int found = readAll();
    assertThat(found).isBetween(BLOCKS / 4, BLOCKS - 5);
    assertThat(tier.serversInService()).isEqualTo(2);
    storeAll();
    assertThat(readAll()).isEqualTo(BLOCKS);
    servers.get(0).restart();
    untilInService(3);
    assertThat(readAll()).isEqualTo(found); // its share is asked of it again
  }

  @Test
  void presence_and_eviction_say_which_server_does_not_answer() throws IOException {
    start(1);
    store(block(1));
    servers.get(0).kill();
    assertThatThrownBy(() -> tier.present(List.of(block(1))))
        .isInstanceOf(IOException.class)
        .hasMessageContaining(servers.get(0).server().toString());
    assertThatThrownBy(() -> tier.evict(block(1)))
        .isInstanceOf(IOException.class)
        .hasMessageContaining(servers.get(0).server().toString());
    assertThat(tier.capacity().bytesMax()).isZero();
  }

  @Test
  void a_server_that_is_not_there_at_first_is_used_once_it_is() throws IOException {
    servers.add(MemcachedProcess.start());
    servers.get(0).kill();
    tier.setServers(
        List.of(
            servers.get(0).server(), new WeightedMemcachedAddress("no.such.host.invalid", 11211)));
    assertThat(tier.serversInService()).isZero();
    assertThat(tier.read(block(1))).isNull();
    servers.get(0).restart();
    untilInService(1);
    storeAll();
    assertThat(readAll()).isEqualTo(BLOCKS);
  }

  @Test
  void what_is_offered_to_a_server_that_hangs_is_dropped_beyond_a_bound() throws Exception {
    start(1);
    servers.get(0).stop();
    for (int i = 0; i < 40; i++) {
      SliceBlockId id = new SliceBlockId(2, i, 1 << 20);
      PagedBytes content = TestBlocks.content(pool, id);
      tier.offer(id, content, Source.STORE);
      content.release();
    }
    assertThat(tier.statistics().drops()).isEqualTo(40 - 8);
    assertThat(pool.inUse()).isEqualTo((8 << 20) / PagePool.PAGE_BYTES);
    servers.get(0).goOn();
    TestOptions.untilIdle(tier);
    assertThat(tier.present(List.of(new SliceBlockId(2, 7, 1 << 20)))).hasSize(1);
  }

  @Test
  void warmups_wait_until_what_is_on_its_way_has_arrived() throws Exception {
    start(1);
    servers.get(0).stop();
    List<Future<Object>> storing =
        Threads.startAll(
            12,
            i ->
                () -> {
                  store(new SliceBlockId(3, i, 2 << 20));
                  return i;
                });
    servers.get(0).goOn();
    for (Future<Object> one : storing) {
      one.get(60, TimeUnit.SECONDS);
    }
    assertThat(tier.statistics().drops()).isZero();
    for (int i = 0; i < 12; i++) {
      assertAndRelease(tier.read(new SliceBlockId(3, i, 2 << 20)), new SliceBlockId(3, i, 2 << 20));
    }
  }

  @Test
  @Tag("extended")
  void a_pause_of_the_server_fails_no_warmup() throws Exception {
    start(1);
    reopen(TestOptions.returning(namespace, Duration.ofSeconds(1), Duration.ofSeconds(1)));
    servers.get(0).stop();
    List<Future<Object>> storing =
        Threads.startAll(
            4,
            i ->
                () -> {
                  store(block(i));
                  return i;
                });
    untilInService(0);
    servers.get(0).goOn();
    for (Future<Object> one : storing) {
      one.get(60, TimeUnit.SECONDS);
    }
    reopen(TestOptions.patient(namespace));
    assertThat(tier.contains(block(3))).isTrue();
  }

  @Test
  void a_defect_of_the_client_library_costs_a_connection_and_no_error_of_another_kind()
      throws Exception {
    servers.add(MemcachedProcess.start());
    WeightedMemcachedAddress server = servers.get(0).server();
    ScheduledExecutorService background = Executors.newScheduledThreadPool(1);
    MemcachedNode node =
        new MemcachedNode(server, TestOptions.patient(namespace), reactors, background);
    try {
      node.start().get(60, TimeUnit.SECONDS);
      AtomicReference<MemcachedConnection> first = new AtomicReference<>();
      assertThatThrownBy(
              () ->
                  node.withConnection(
                      connection -> {
                        first.set(connection);
                        throw new IllegalStateException("a bug of xmemcached");
                      }))
          .isInstanceOf(MemcachedUnavailableException.class)
          .hasMessageContaining("a bug of xmemcached");
      Threads.until(node::isInService);
      node.<Void>withConnection(
          connection -> {
            assertThat(connection).isNotSameAs(first.get());
            assertThat(connection.counter("limit_maxbytes")).isPositive();
            return null;
          });
    } finally {
      node.retire();
      background.shutdown();
      assertThat(background.awaitTermination(30, TimeUnit.SECONDS)).isTrue();
    }
  }

  @Test
  void a_server_is_tried_again_after_a_try_for_which_there_was_no_thread() throws Exception {
    servers.add(MemcachedProcess.start());
    AtomicInteger tries = new AtomicInteger();
    ScheduledExecutorService background = Executors.newScheduledThreadPool(1);
    MemcachedReactors failingOnce =
        new MemcachedReactors() {
          @Override
          SharedReactorSession connect(
              InetSocketAddress address, Duration timeout, Runnable onClosed) throws IOException {
            if (tries.incrementAndGet() == 1) {
              throw new OutOfMemoryError("unable to create native thread");
            }
            return reactors.connect(address, timeout, onClosed);
          }
        };
    MemcachedNode node =
        new MemcachedNode(
            servers.get(0).server(), TestOptions.patient(namespace), failingOnce, background);
    try {
      node.start().get(60, TimeUnit.SECONDS);
      Threads.until(node::isInService);
      assertThat(tries).hasValue(2);
    } finally {
      node.retire();
      background.shutdown();
      assertThat(background.awaitTermination(30, TimeUnit.SECONDS)).isTrue();
    }
  }

  @Test
  void servers_that_come_and_go_under_load_never_cause_an_error_or_wrong_bytes() throws Exception {
    start(3);
    long seed = TestSeed.get();
    System.out.println("seed " + seed);
    List<WeightedMemcachedAddress> all = servers.stream().map(MemcachedProcess::server).toList();
    AtomicBoolean done = new AtomicBoolean();
    AtomicInteger hits = new AtomicInteger();
    List<Future<Object>> threads =
        Threads.startAll(
            5,
            thread ->
                () -> {
                  SplittableRandom random = new SplittableRandom(seed + thread);
                  if (thread == 0) {
                    try {
                      for (int round = 0; round < 8; round++) {
                        servers.get(0).kill();
                        tier.setServers(all.subList(random.nextInt(3), 3));
                        servers.get(0).restart();
                        tier.setServers(all);
                      }
                    } finally {
                      done.set(true); // else the others would never end
                    }
                  }
                  while (!done.get()) {
                    use(new SliceBlockId(4, random.nextInt(30), 700_000), random, hits);
                  }
                  return null;
                });
    for (Future<Object> thread : threads) {
      thread.get(60, TimeUnit.SECONDS);
    }
    assertThat(hits.get()).isPositive();
    untilInService(3);
    store(block(1));
    assertAndRelease(tier.read(block(1)), block(1));
  }

  private void use(SliceBlockId id, SplittableRandom random, AtomicInteger hits)
      throws IOException {
    switch (random.nextInt(4)) {
      case 0 -> {
        PagedBytes content = TestBlocks.content(pool, id);
        tier.offer(id, content, Source.STORE);
        content.release();
      }
      case 1 -> {
        ByteBuffer dst = ByteBuffer.allocate(50_000);
        int from = random.nextInt(600_000);
        if (tier.readRange(id, from, dst, (parts, start) -> {}) > 0) {
          assertThat(dst.flip()).isEqualTo(ByteBuffer.wrap(TestBlocks.bytesOf(id), from, 50_000));
        }
      }
      default -> {
        PagedBytes content = tier.read(id);
        if (content != null) {
          assertAndRelease(content, id);
          hits.incrementAndGet();
        }
      }
    }
  }
}
