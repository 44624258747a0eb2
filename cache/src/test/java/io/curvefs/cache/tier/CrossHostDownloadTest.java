package io.curvefs.cache.tier;

import static io.curvefs.cache.TestBlocks.assertContent;
import static io.curvefs.cache.TestBlocks.readWhole;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cache.DownloadLeaseStatistics;
import io.curvefs.cache.FakeSource;
import io.curvefs.cache.PersistentCacheTier;
import io.curvefs.cache.ReadMode;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.TestBlocks;
import io.curvefs.cache.Threads;
import io.curvefs.cache.WarmupHold;
import io.curvefs.cache.memcached.DownloadLeases.Lease;
import io.curvefs.cache.memcached.DownloadLeases.Timeouts;
import io.curvefs.cache.memcached.MemcachedProcess;
import io.curvefs.cache.memcached.MemcachedTier;
import io.curvefs.cache.memcached.TestOptions;
import io.curvefs.cache.memory.MemoryTier;
import io.curvefs.cache.page.PagePool;
import io.curvefs.runtime.flow.AdaptiveConcurrencyLimit;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.Future;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Several hosts miss the same blocks at once, with a real memcached server. */
@Timeout(120)
@Tag("packages")
class CrossHostDownloadTest {
  private static final Duration LONG = Duration.ofSeconds(60);
  private static final Timeouts PATIENT = new Timeouts(LONG, LONG);
  private static final WarmupHold HOLD = new WarmupHold(1, false);
  private static final SliceBlockId BLOCK = new SliceBlockId(1, 0, SliceBlockId.BYTES_MAX);

  private final UUID namespace = UUID.randomUUID();
  private final List<Host> hosts = new ArrayList<>();
  private MemcachedProcess server;

  /** Its downloads block until its source is opened. */
  private final class Host {
    final FakeSource source = new FakeSource();
    final PagePool pool = new PagePool(256L << 20);
    final MemcachedTier memcached;
    final TieredBlockCache cache;

    Host(Timeouts timeouts, boolean populates) {
      this(timeouts, populates, false);
    }

    Host(Timeouts timeouts, boolean populates, boolean atSite) {
      memcached = new MemcachedTier(TestOptions.patient(namespace), pool, timeouts);
      memcached.setServers(List.of(server.server()));
      MemoryTier memory = new MemoryTier(pool, 160L << 20, 128L << 20, System::nanoTime);
      TieredCacheOptions options =
          new TieredCacheOptions(
              LONG, 4096, 4096, false, false, false, populates, false, true, atSite);
      cache = new TieredBlockCache(pool, memory, null, memcached, source, options);
      source.close();
      hosts.add(this);
    }

    Host() {
      this(PATIENT, true);
    }

    DownloadLeaseStatistics leases() {
      return cache.statistics().leases();
    }

    long downloads() {
      return cache.statistics().sourceLoads();
    }

    /** Returns once the download has begun. */
    Future<byte[]> download() throws Exception {
      Future<byte[]> read = start(() -> readWhole(cache, BLOCK));
      source.entered.await();
      return read;
    }

    /** Returns once the work waits for another host. */
    <T> Future<T> waitIn(Callable<T> work) throws Exception {
      source.open();
      Future<T> result = start(work);
      Threads.until(() -> leases().waits() > 0);
      return result;
    }

    Future<byte[]> waitForBlock() throws Exception {
      return waitIn(() -> readWhole(cache, BLOCK));
    }
  }

  private static <T> Future<T> start(Callable<T> work) throws Exception {
    return Threads.<T>startAll(1, i -> work).get(0);
  }

  private static List<SliceBlockId> blocks(int count) {
    return IntStream.range(0, count)
        .mapToObj(i -> new SliceBlockId(2, i, SliceBlockId.BYTES_MAX))
        .toList();
  }

  @BeforeEach
  void startServer() throws IOException {
    server = MemcachedProcess.start("-m", "256");
  }

  @AfterEach
  void no_page_leaked() throws IOException {
    hosts.forEach(host -> host.source.open());
    hosts.forEach(host -> host.cache.close());
    server.close();
    hosts.forEach(host -> assertThat(host.pool.inUse()).isZero());
  }

  @Test
  @Tag("extended")
  void hosts_that_start_together_divide_their_window() throws Exception {
    int share = AdaptiveConcurrencyLimit.INITIAL;
    List<SliceBlockId> window = blocks(3 * share);
    for (int i = 0; i < 3; i++) {
      window.forEach(new Host().cache::prefetch);
    }
    Threads.until(() -> hosts.stream().allMatch(host -> host.leases().acquired() == share));
    hosts.forEach(host -> host.source.open());
    for (Host host : hosts) {
      for (SliceBlockId id : window) {
        assertContent(readWhole(host.cache, id), id);
      }
      assertThat(host.downloads()).isEqualTo(share);
    }
  }

  @Test
  void the_window_grows_by_what_other_hosts_are_downloading() throws Exception {
    Host holder = new Host();
    Host waiter = new Host();
    long alone = waiter.cache.usefulReadAheadBytes();
    blocks(20).forEach(holder.memcached.leases()::claim);
    blocks(20).forEach(waiter.cache::prefetch);
    Threads.until(() -> waiter.leases().waits() == 20);
    assertThat(waiter.cache.usefulReadAheadBytes())
        .isEqualTo(alone + 2L * 20 * SliceBlockId.BYTES_MAX);
  }

  @Test
  @Tag("extended")
  void a_slow_download_keeps_its_lease_and_a_dead_hosts_leases_end_together() throws Exception {
    Host slow = new Host();
    Host dead = new Host();
    Host waiter = new Host();
    Future<byte[]> download = slow.download();
    Future<byte[]> read = waiter.waitForBlock();
    List<SliceBlockId> orphans = blocks(20);
    orphans.forEach(id -> assertThat(dead.memcached.leases().claim(id)).isInstanceOf(Lease.class));
    dead.memcached.close();

    assertContent(readWhole(waiter.cache, orphans.get(0)), orphans.get(0));
    for (SliceBlockId id : orphans) {
      assertContent(readWhole(waiter.cache, id), id);
    }
    assertThat(waiter.leases().waits())
        .as("the slow block, and one for each tick of the server's clock during the claims")
        .isBetween(2L, 4L);

    slow.source.open();
    assertContent(download.get(), BLOCK);
    assertContent(read.get(), BLOCK);
    assertThat(waiter.source.loads(BLOCK)).isZero();
  }

  @Test
  @Tag("extended")
  void a_hanging_download_is_taken_over_by_one_waiter() throws Exception {
    Host hanging = new Host(new Timeouts(Duration.ZERO, LONG), true);
    Host first = new Host();
    Host second = new Host();
    Future<byte[]> download = hanging.download();
    for (Future<byte[]> read : List.of(first.waitForBlock(), second.waitForBlock())) {
      assertContent(read.get(), BLOCK);
    }
    assertThat(first.downloads() + second.downloads()).isEqualTo(1);
    hanging.source.open();
    assertContent(download.get(), BLOCK);
  }

  @Test
  void a_wait_times_out() throws Exception {
    assertThat(new Host().memcached.leases().claim(BLOCK)).isInstanceOf(Lease.class);
    Host waiter = new Host(new Timeouts(LONG, Duration.ofMillis(50)), true);
    assertContent(waiter.waitForBlock().get(), BLOCK);
    assertThat(waiter.leases().timeouts()).isEqualTo(1);
    assertThat(waiter.downloads()).isEqualTo(1);
  }

  @Test
  void a_failed_download_releases_its_lease() throws Exception {
    Host holder = new Host();
    Host waiter = new Host();
    Future<byte[]> download = holder.download();
    Future<byte[]> read = waiter.waitForBlock();
    holder.source.failNext(1);
    holder.source.open();
    assertThatThrownBy(download::get).hasRootCauseMessage("the source is down");
    assertContent(read.get(), BLOCK);
    assertThat(waiter.leases().timeouts()).isZero();
    assertThat(waiter.leases().acquired()).isEqualTo(1);
  }

  @Test
  void a_host_that_cannot_store_releases_its_lease_and_takes_no_more() throws Exception {
    server.close();
    server = MemcachedProcess.start("-m", "3", "-M"); // less than a block, and evicts nothing
    Host holder = new Host();
    Host waiter = new Host();
    Future<byte[]> download = holder.download();
    Future<byte[]> read = waiter.waitForBlock();
    holder.source.open();
    assertContent(download.get(), BLOCK);
    assertContent(read.get(), BLOCK);
    assertThat(waiter.leases().timeouts()).isZero();
    readWhole(holder.cache, blocks(1).get(0));
    assertThat(holder.leases().acquired()).isEqualTo(1);
  }

  @Test
  void a_wait_ends_when_the_server_dies() throws Exception {
    assertThat(new Host().memcached.leases().claim(BLOCK)).isInstanceOf(Lease.class);
    Host waiter = new Host();
    Future<byte[]> read = waiter.waitForBlock();
    server.kill();
    assertContent(read.get(), BLOCK);
    assertThat(waiter.leases().timeouts()).isZero();
  }

  @Test
  void ranges_warmups_and_hosts_that_do_not_populate_wait_for_a_download() throws Exception {
    Host holder = new Host();
    Host ranged = new Host();
    Host warming = new Host();
    Host passive = new Host(PATIENT, false);
    Future<byte[]> download = holder.download();
    Future<byte[]> range =
        ranged.waitIn(
            () -> {
              ByteBuffer dst = ByteBuffer.allocate(4096);
              ranged.cache.read(ReadMode.RANGE, BLOCK, 100, dst);
              return dst.array();
            });
    Future<Integer> warmup =
        warming.waitIn(
            () -> warming.cache.tiers().warmMissing(BLOCK, PersistentCacheTier.MEMCACHED, HOLD));
    Future<byte[]> read = passive.waitForBlock();
    holder.source.open();

    assertContent(download.get(), BLOCK);
    assertContent(read.get(), BLOCK);
    assertThat(range.get()).isEqualTo(Arrays.copyOfRange(TestBlocks.bytesOf(BLOCK), 100, 4196));
    assertThat(warmup.get()).isEqualTo(BLOCK.length());
    assertThat(ranged.downloads() + warming.downloads() + passive.downloads()).isZero();
    assertThat(warming.cache.statistics().memcached().bytesStored()).isZero();
    readWhole(passive.cache, blocks(1).get(0));
    assertThat(passive.leases().acquired()).isZero();
  }

  @Test
  void readers_wait_for_a_warmup_on_another_host() throws Exception {
    Host warming = new Host();
    Host reader = new Host();
    Future<Integer> warmup =
        start(() -> warming.cache.tiers().warmMissing(BLOCK, PersistentCacheTier.MEMCACHED, HOLD));
    warming.source.entered.await();
    Future<byte[]> read = reader.waitForBlock();
    warming.source.open();
    assertContent(read.get(), BLOCK);
    assertThat(warmup.get()).isEqualTo(BLOCK.length());
    assertThat(reader.downloads()).isZero();
    assertThat(reader.leases().timeouts()).isZero();
  }

  @Test
  void a_small_file_costs_no_lease_request() throws Exception {
    Host host = new Host();
    host.source.open();
    long before = host.memcached.roundTrips();
    for (int file = 0; file < 100; file++) {
      readWhole(host.cache, new SliceBlockId(10 + file, 0, 20_000));
      TestOptions.untilIdle(host.memcached);
    }
    assertThat(host.memcached.roundTrips() - before)
        .as("the miss and the store of each, and a few for admission")
        .isBetween(200L, 250L);
    readWhole(host.cache, new SliceBlockId(4, 0, 200_000));
    assertThat(host.leases().acquired()).isZero();
  }

  private Host hostAtSite() {
    return new Host(PATIENT, true, true);
  }

  @CanIgnoreReturnValue
  private static byte[] readRange(Host host, SliceBlockId id, int offset) throws IOException {
    ByteBuffer dst = ByteBuffer.allocate(4096);
    host.cache.read(ReadMode.RANGE, id, offset, dst);
    assertThat(dst.remaining()).isZero();
    assertThat(dst.array())
        .isEqualTo(Arrays.copyOfRange(TestBlocks.bytesOf(id), offset, offset + 4096));
    return dst.array();
  }

  /** The first host's download is in flight until the second one waits or has downloaded too. */
  private void overlap(Host first, Callable<?> firstRead, Host second, Callable<?> secondRead)
      throws Exception {
    Future<?> download = start(firstRead);
    first.source.entered.await();
    second.source.open();
    Future<?> read = start(secondRead);
    Threads.until(() -> read.isDone() || second.leases().waits() > 0);
    first.source.open();
    download.get();
    read.get();
  }

  @Test
  void a_site_downloads_a_small_file_once() throws Exception {
    SliceBlockId small = new SliceBlockId(3, 0, 5000);
    Host first = hostAtSite();
    Host second = hostAtSite();

    overlap(first, () -> readWhole(first.cache, small), second, () -> readRange(second, small, 0));

    assertThat(first.downloads()).isEqualTo(1);
    assertThat(second.downloads()).isZero();
  }

  @Test
  void a_site_downloads_a_block_once_for_all_its_ranges() throws Exception {
    Host first = hostAtSite();
    Host second = hostAtSite();
    Host later = hostAtSite();
    later.source.open();

    overlap(
        first, () -> readRange(first, BLOCK, 100), second, () -> readRange(second, BLOCK, 1 << 20));
    readRange(later, BLOCK, 3 << 20);

    assertThat(first.cache.statistics().sourceBytes()).isEqualTo(BLOCK.length());
    assertThat(second.downloads() + later.downloads()).isZero();
    assertThat(later.cache.isInMemory(BLOCK)).as("a hit transfers only its part").isFalse();
  }

  @Test
  void a_site_without_a_working_cache_downloads_only_the_range() throws Exception {
    Host host = hostAtSite();
    host.source.open();
    server.kill();

    readRange(host, BLOCK, 100);

    assertThat(host.cache.statistics().sourceBytes()).isEqualTo(4096);
  }

  @Test
  void a_host_without_a_site_downloads_only_the_range() throws Exception {
    Host host = new Host();
    host.source.open();

    readRange(host, BLOCK, 100);

    assertThat(host.cache.statistics().sourceBytes()).isEqualTo(4096);
  }
}
