package io.curvefs.cache.tier;

import static io.curvefs.cache.TestBlocks.assertContent;
import static io.curvefs.cache.TestBlocks.readWhole;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.cache.CacheFullException;
import io.curvefs.cache.CacheMissBlockLoader;
import io.curvefs.cache.FakeSource;
import io.curvefs.cache.NotCachedException;
import io.curvefs.cache.PersistentCacheTier;
import io.curvefs.cache.ReadMode;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.TestBlocks;
import io.curvefs.cache.WarmupCacheAccess;
import io.curvefs.cache.WarmupHold;
import io.curvefs.cache.disk.DiskTier;
import io.curvefs.cache.disk.DiskTierOptions;
import io.curvefs.cache.memcached.MemcachedProcess;
import io.curvefs.cache.memcached.MemcachedTier;
import io.curvefs.cache.memcached.TestOptions;
import io.curvefs.cache.memory.MemoryTier;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** All tiers, on two real memcached servers. */
@Tag("extended")
@Tag("packages")
class MemcachedBackedCacheTest extends BlockCacheContract {
  private static final InstantSource NO_CLOCK = InstantSource.fixed(Instant.EPOCH);
  private static final WarmupHold HOLD = new WarmupHold(1, false);
  private static final SliceBlockId LARGE = new SliceBlockId(8, 0, SliceBlockId.BYTES_MAX);

  private static MemcachedProcess one;
  private static MemcachedProcess two;

  @TempDir Path directories;
  private final UUID namespace = UUID.randomUUID();
  private int opened;
  private MemcachedTier memcached;
  private MemoryTier memory;
  private DiskTier disk;

  @BeforeAll
  static void startServers() throws IOException {
    one = MemcachedProcess.start("-m", "256");
    two = MemcachedProcess.start("-m", "256");
  }

  @AfterAll
  static void killServers() throws IOException {
    one.close();
    two.close();
  }

  @Override
  TieredBlockCache open(PagePool pool, CacheMissBlockLoader source) throws IOException {
    return open(
        pool,
        source,
        new TieredCacheOptions(LONG, 2, 4, true, true, false, true, false, true, false));
  }

  /** A cache of another host: it shares nothing with those before but the servers. */
  private TieredBlockCache open(
      PagePool pool, CacheMissBlockLoader source, TieredCacheOptions options) throws IOException {
    Path directory = directories.resolve("host" + opened++);
    DiskTierOptions diskOptions =
        new DiskTierOptions(
            List.of(directory), namespace, 1L << 30, 1000, 0, 0, 8L << 20, LONG, LONG);
    disk = DiskTier.open(diskOptions, pool, NO_CLOCK);
    memcached = new MemcachedTier(TestOptions.patient(namespace), pool);
    memcached.setServers(List.of(one.server(), two.server()));
    memory = new MemoryTier(pool, 8L << 20);
    return new TieredBlockCache(pool, memory, disk, memcached, source, options);
  }

  private WarmupCacheAccess tiers() {
    return ((TieredBlockCache) cache).tiers();
  }

  /** Ends this host and begins another one, whose source must not be needed. */
  private FakeSource onAnotherHost() throws IOException {
    TestOptions.untilIdle(memcached);
    cache.close();
    FakeSource other = new FakeSource();
    cache = open(pool, other);
    return other;
  }

  @Test
  @Override
  void after_dropping_all_reads_are_cold() throws IOException {
    TestOptions.untilIdle(memcached);
    memcached.setServers(List.of()); // what servers have is not this host's to drop
    super.after_dropping_all_reads_are_cold();
  }

  @Test
  void what_one_host_loaded_another_one_reads_without_the_source() throws Exception {
    for (int i = 0; i < 20; i++) {
      readWhole(cache, new SliceBlockId(1, i, 200_000));
      TestOptions.untilIdle(memcached);
    }
    readWhole(cache, LARGE);
    FakeSource other = onAnotherHost();
    for (int i = 0; i < 20; i++) {
      SliceBlockId id = new SliceBlockId(1, i, 200_000);
      assertContent(readWhole(cache, id), id);
    }
    assertContent(readWhole(cache, LARGE), LARGE);
    assertThat(cache.statistics().sourceLoads()).isZero();
    assertThat(other.loads(LARGE)).isZero();
    assertThat(cache.statistics().memcached().hits()).isEqualTo(21);
    assertThat(cache.statistics().memcached().bytesServed())
        .isEqualTo(20 * 200_000 + LARGE.length());
  }

  @Test
  void what_memcached_had_is_kept_in_memory_and_on_disk() throws Exception {
    readWhole(cache, BLOCK);
    onAnotherHost();
    readWhole(cache, BLOCK);
    assertThat(memory.contains(BLOCK)).isTrue();
    assertThat(disk.awaitWrites(LONG)).isTrue();
    assertThat(disk.contains(BLOCK)).isTrue();
    readWhole(cache, BLOCK);
    assertThat(cache.statistics().memcached().hits()).isEqualTo(1);
  }

  @Test
  void however_many_ask_at_once_memcached_is_asked_once() throws Exception {
    readWhole(cache, LARGE);
    onAnotherHost();
    for (int i = 0; i < 30; i++) {
      cache.prefetch(LARGE);
      assertContent(readWhole(cache, LARGE), LARGE);
    }
    assertThat(cache.statistics().memcached().hits()).isEqualTo(1);
    assertThat(cache.statistics().memcached().misses()).isZero();
  }

  @Test
  void ranges_come_from_memcached_until_more_than_half_has_travelled() throws Exception {
    readWhole(cache, LARGE);
    FakeSource other = onAnotherHost();
    byte[] bytes = TestBlocks.bytesOf(LARGE);
    for (int i = 0; !memory.contains(LARGE); i++) {
      ByteBuffer dst = ByteBuffer.allocate(4096);
      cache.read(ReadMode.RANGE, LARGE, i * 600_000, dst);
      assertThat(dst.array()).isEqualTo(Arrays.copyOfRange(bytes, i * 600_000, i * 600_000 + 4096));
      assertThat(i).isLessThan(6);
    }
    assertThat(other.rangeLoads(LARGE) + other.loads(LARGE)).isZero();
  }

  @Test
  void a_record_does_not_load_a_block_whose_warmup_has_ended() throws Exception {
    for (int warmup = 0; warmup < 2; warmup++) { // the second finds the block present
      tiers().expect(List.of(LARGE));
      tiers().warm(LARGE, PersistentCacheTier.MEMCACHED, HOLD);
      cache.read(ReadMode.RANGE, LARGE, warmup << 20, ByteBuffer.allocate(110_000));
    }
    assertThat(cache.statistics().memcached().bytesServed()).isEqualTo(2 * 110_000);
  }

  @Test
  void a_fetched_part_serves_the_next_pages() throws Exception {
    readWhole(cache, LARGE);
    onAnotherHost();
    byte[] bytes = TestBlocks.bytesOf(LARGE);
    for (int at = 120 * 4096; at < 147 * 4096; at += 4096) {
      ByteBuffer page = ByteBuffer.allocate(4096);
      cache.read(ReadMode.RANGE, LARGE, at, page);
      assertThat(page.flip()).isEqualTo(ByteBuffer.wrap(bytes, at, 4096));
    }
    assertThat(cache.statistics().memcached().hits()).as("the pages span two parts").isEqualTo(2);
    assertThat(memory.contains(LARGE)).isFalse();
  }

  @Test
  void a_range_that_memcached_does_not_have_comes_from_the_source_alone() throws Exception {
    ByteBuffer dst = ByteBuffer.allocate(4096);
    cache.read(ReadMode.RANGE, LARGE, 10, dst);
    assertThat(source.rangeLoads(LARGE)).isEqualTo(1);
    TestOptions.untilIdle(memcached);
    assertThat(memcached.present(List.of(LARGE))).isEmpty();
  }

  @Test
  void hosts_that_each_read_a_quarter_of_a_block_store_it_in_memcached() throws Exception {
    int loads = 0;
    for (int quarter = 0; quarter < 4; quarter++) {
      FakeSource own = onAnotherHost();
      cache.read(ReadMode.RANGE, LARGE, quarter << 20, ByteBuffer.allocate(1 << 20));
      loads += own.loads(LARGE);
    }
    assertThat(loads).isEqualTo(1);
    assertThat(memcached.present(List.of(LARGE))).containsExactly(LARGE);
  }

  @Test
  void policy_says_what_goes_to_memcached() throws Exception {
    cache.close();
    cache =
        open(
            pool,
            source,
            new TieredCacheOptions(LONG, 2, 4, true, true, true, false, false, true, false));
    readWhole(cache, LARGE);
    PagedBytes content = TestBlocks.content(pool, BLOCK);
    cache.share(BLOCK, content.buffers()).get();
    content.release();
    TestOptions.untilIdle(memcached);
    assertThat(memcached.present(List.of(LARGE, BLOCK))).containsExactly(BLOCK);
  }

  @Test
  void a_warmup_of_memcached_takes_from_disk_what_is_there_and_tells_what_it_moved()
      throws Exception {
    cache.close();
    cache =
        open(
            pool,
            source,
            new TieredCacheOptions(LONG, 2, 4, true, true, false, false, false, true, false));
    assertThat(tiers().exists(PersistentCacheTier.MEMCACHED)).isTrue();
    readWhole(cache, BLOCK);
    assertThat(disk.awaitWrites(LONG)).isTrue();
    memory.clear();
    assertThat(tiers().warm(BLOCK, PersistentCacheTier.MEMCACHED, HOLD)).isEqualTo(BLOCK.length());
    assertThat(tiers().warm(LARGE, PersistentCacheTier.MEMCACHED, HOLD)).isEqualTo(LARGE.length());
    assertThat(tiers().warm(LARGE, PersistentCacheTier.MEMCACHED, HOLD)).isZero();
    assertThat(source.loads(BLOCK)).isEqualTo(1);
    assertThat(source.loads(LARGE)).isEqualTo(1);
    assertThat(memory.contains(LARGE)).isFalse();
    assertThat(
            tiers()
                .present(
                    PersistentCacheTier.MEMCACHED,
                    List.of(BLOCK, LARGE, new SliceBlockId(1, 1, 1))))
        .containsExactlyInAnyOrder(BLOCK, LARGE);
    assertThat(tiers().capacity(PersistentCacheTier.MEMCACHED).bytesMax())
        .isEqualTo(2 * ((256L << 20) / 100 * 85));
  }

  @Test
  void what_a_full_server_would_not_take_is_not_loaded() throws Exception {
    try (MemcachedProcess small = MemcachedProcess.start("-m", "64")) {
      memcached.setServers(List.of(small.server()));
      for (int i = 0; i < 13; i++) { // 54 of 64 MiB can be used
        tiers()
            .warmMissing(
                new SliceBlockId(9, i, SliceBlockId.BYTES_MAX),
                PersistentCacheTier.MEMCACHED,
                HOLD);
      }
      assertThatThrownBy(() -> tiers().warmMissing(LARGE, PersistentCacheTier.MEMCACHED, HOLD))
          .isInstanceOf(CacheFullException.class);
      assertThat(source.loads(LARGE)).isZero();
    }
  }

  @Test
  void a_warmup_of_the_disk_takes_from_memcached_what_is_there() throws Exception {
    readWhole(cache, LARGE);
    FakeSource other = onAnotherHost();
    assertThat(tiers().warm(LARGE, PersistentCacheTier.DISK, HOLD)).isEqualTo(LARGE.length());
    assertThat(other.loads(LARGE)).isZero();
    assertThat(disk.contains(LARGE)).isTrue();
    assertThat(memory.contains(LARGE)).isFalse();
  }

  @Test
  void an_evicted_block_is_loaded_again() throws Exception {
    assertThat(tiers().warm(BLOCK, PersistentCacheTier.MEMCACHED, HOLD)).isEqualTo(BLOCK.length());
    assertThat(tiers().evict(BLOCK, PersistentCacheTier.MEMCACHED)).isTrue();
    assertThat(tiers().evict(BLOCK, PersistentCacheTier.MEMCACHED)).isFalse();
    assertThat(tiers().present(PersistentCacheTier.MEMCACHED, List.of(BLOCK))).isEmpty();
    readWhole(cache, BLOCK);
    assertThat(source.loads(BLOCK)).isEqualTo(2);
  }

  @Test
  void a_server_that_dies_is_no_error_to_a_reader_and_one_to_a_warmup() throws Exception {
    try (MemcachedProcess dying = MemcachedProcess.start()) {
      memcached.setServers(List.of(dying.server()));
      readWhole(cache, BLOCK);
      TestOptions.untilIdle(memcached);
      dying.kill();
      cache.dropAll();
      assertContent(readWhole(cache, BLOCK), BLOCK);
      ByteBuffer dst = ByteBuffer.allocate(10);
      cache.read(ReadMode.RANGE, LARGE, 0, dst);
      assertThat(source.loads(BLOCK)).isEqualTo(2);
      assertThatThrownBy(() -> tiers().warm(BLOCK, PersistentCacheTier.MEMCACHED, HOLD))
          .hasMessage("none of the memcached servers responds: " + dying.server());
    }
  }

  @Test
  void without_servers_the_tier_does_not_exist() throws Exception {
    memcached.setServers(List.of());
    assertThat(tiers().exists(PersistentCacheTier.MEMCACHED)).isFalse();
    assertThatThrownBy(() -> tiers().warm(BLOCK, PersistentCacheTier.MEMCACHED, HOLD))
        .hasMessage("no memcached servers are bound to this file system");
    assertThat(tiers().present(PersistentCacheTier.MEMCACHED, List.of(BLOCK))).isEmpty();
  }

  @Test
  void what_is_there_is_asked_of_each_server_in_batches_and_not_again() throws Exception {
    List<SliceBlockId> blocks = new ArrayList<>();
    for (int i = 0; i < 300; i++) {
      blocks.add(new SliceBlockId(100 + i, 0, 1000)); // small files, which take no lease
    }
    for (SliceBlockId id : blocks.subList(0, 200)) {
      assertThat(tiers().warmMissing(id, PersistentCacheTier.MEMCACHED, HOLD)).isEqualTo(1000);
    }
    long before = memcached.roundTrips();
    Set<SliceBlockId> there = tiers().present(PersistentCacheTier.MEMCACHED, blocks);
    assertThat(there).isEqualTo(Set.copyOf(blocks.subList(0, 200)));
    assertThat(memcached.roundTrips() - before).as("one of each server").isEqualTo(2);
    before = memcached.roundTrips();
    for (SliceBlockId id : blocks.subList(200, 300)) {
      tiers().warmMissing(id, PersistentCacheTier.MEMCACHED, HOLD);
    }
    assertThat(memcached.roundTrips() - before)
        .as("the stores, and statistics once a second")
        .isBetween(100L, 130L);
    before = memcached.roundTrips();
    tiers().warm(blocks.get(250), PersistentCacheTier.MEMCACHED, HOLD);
    assertThat(memcached.roundTrips() - before).as("it was there").isOne();
  }

  @Test
  void a_block_for_both_tiers_is_transferred_once() throws Exception {
    tiers()
        .warmMemcached(
            LARGE,
            HOLD,
            () ->
                assertThatCode(() -> tiers().warm(LARGE, PersistentCacheTier.DISK, HOLD))
                    .doesNotThrowAnyException());

    assertThat(disk.contains(LARGE)).isTrue();
    assertThat(memcached.contains(LARGE)).isTrue();
    assertThat(source.loads(LARGE)).isEqualTo(1);
    assertThat(cache.statistics().memcached().hits()).isZero();
  }

  @Test
  void a_block_in_a_remote_journal_is_read_only_from_memcached() throws Exception {
    SliceBlockId remote =
        new SliceBlockId(LARGE.slice(), 0, LARGE.length(), new SliceBlockId.InRemoteJournal(5));
    cache.prefetch(remote);
    for (ReadMode mode : ReadMode.values()) {
      for (int length :
          new int[] {4096, 1 << 20}) { // the second would load the block for all hosts
        assertThatThrownBy(() -> cache.read(mode, remote, 0, ByteBuffer.allocate(length)))
            .isInstanceOf(NotCachedException.class);
      }
    }

    memcached.put(remote, List.of(ByteBuffer.wrap(TestBlocks.bytesOf(LARGE))));

    assertContent(readWhole(cache, remote), LARGE);
    assertThat(source.loads(remote) + source.rangeLoads(remote)).isZero();
    assertThat(cache.statistics().leases().acquired()).isZero();
  }
}
