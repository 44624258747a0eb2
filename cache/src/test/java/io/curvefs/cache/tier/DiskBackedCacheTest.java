package io.curvefs.cache.tier;

import static io.curvefs.cache.TestBlocks.assertContent;
import static io.curvefs.cache.TestBlocks.readWhole;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.cache.BlockCache;
import io.curvefs.cache.CacheFullException;
import io.curvefs.cache.CacheMissBlockLoader;
import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.PersistentCacheTier;
import io.curvefs.cache.ReadMode;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.TestBlocks;
import io.curvefs.cache.WarmupCacheAccess;
import io.curvefs.cache.WarmupHold;
import io.curvefs.cache.disk.DiskTier;
import io.curvefs.cache.disk.DiskTierOptions;
import io.curvefs.cache.memory.MemoryTier;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import io.curvefs.cache.readahead.ReadPattern;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Instant;
import java.time.InstantSource;
import java.util.Arrays;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DiskBackedCacheTest extends BlockCacheContract {
  private static final InstantSource NO_CLOCK = InstantSource.fixed(Instant.EPOCH);

  @TempDir Path directory;
  private DiskTier disk;
  private MemoryTier memory;
  private boolean cpuIsShort;

  @Override
  BlockCache open(PagePool pool, CacheMissBlockLoader source) throws IOException {
    return open("cache", source, 1L << 30, 1000, false);
  }

  private TieredBlockCache open(
      String name, CacheMissBlockLoader source, long bytesMax, int filesMax, boolean wholeFiles)
      throws IOException {
    DiskTierOptions options =
        new DiskTierOptions(
            List.of(directory.resolve(name)),
            new UUID(1, 1),
            bytesMax,
            filesMax,
            0,
            0,
            4L << 20,
            LONG,
            LONG);
    disk = DiskTier.open(options, pool, NO_CLOCK);
    memory = new MemoryTier(pool, 8L << 20);
    return new TieredBlockCache(
        pool,
        memory,
        disk,
        null,
        source,
        new TieredCacheOptions(LONG, 2, 4, true, true, false, false, wholeFiles, true, false),
        new SaveAdmission(() -> cpuIsShort, () -> 0));
  }

  /** Reads the block and waits until it is on disk, and only there. */
  private void keepOnDiskOnly(SliceBlockId id) throws Exception {
    readWhole(cache, id);
    assertThat(disk.awaitWrites(LONG)).isTrue();
    cache.dropMemory();
    assertThat(memory.contains(id)).isFalse();
  }

  @Test
  void a_large_save_on_a_busy_host_bypasses_the_disk_and_counts_no_drops() throws Exception {
    cpuIsShort = true;
    for (int slice = 0; slice < 2 * SaveAdmission.SAVE_BLOCKS_MIN; slice++) {
      SliceBlockId id = new SliceBlockId(slice, 0, SliceBlockId.BYTES_MAX).writtenTo(7);
      PagedBytes content =
          PagedBytes.fill(
              pool, id.length(), LONG, pages -> pages.forEach(page -> page.position(page.limit())));
      cache.offer(id, content);
      content.release();
      assertThat(disk.awaitWrites(LONG)).isTrue();
    }
    assertThat(disk.statistics().entries()).isEqualTo(SaveAdmission.SAVE_BLOCKS_MIN);
    assertThat(disk.statistics().drops()).isZero();
  }

  @Test
  void a_block_that_one_read_takes_whole_from_disk_is_not_kept_in_memory() throws Exception {
    keepOnDiskOnly(BLOCK);
    assertContent(readWhole(cache, BLOCK), BLOCK);
    assertThat(memory.contains(BLOCK)).isFalse();
    assertThat(source.loads(BLOCK)).isEqualTo(1);
  }

  @Test
  void what_memory_gave_up_comes_from_disk_and_goes_back_to_memory() throws Exception {
    keepOnDiskOnly(BLOCK);
    cache.read(ReadMode.WHOLE, BLOCK, 0, ByteBuffer.allocate(128 << 10));
    assertThat(memory.contains(BLOCK)).isTrue();
    assertContent(readWhole(cache, BLOCK), BLOCK);
    assertThat(source.loads(BLOCK)).isEqualTo(1);
    assertThat(cache.statistics().disk().hits()).isEqualTo(1);
    assertThat(cache.statistics().disk().bytesServed()).isEqualTo(BLOCK.length());
    assertThat(cache.statistics().memory().hits()).isEqualTo(1);
  }

  @Test
  void ranges_come_from_disk_until_more_than_half_was_read() throws Exception {
    keepOnDiskOnly(BLOCK);
    for (int i = 0; i < 6; i++) {
      ByteBuffer dst = ByteBuffer.allocate(50_000);
      cache.read(ReadMode.RANGE, BLOCK, i * 77_000, dst);
      assertThat(dst.array())
          .isEqualTo(
              Arrays.copyOfRange(TestBlocks.bytesOf(BLOCK), i * 77_000, i * 77_000 + 50_000));
      assertThat(memory.contains(BLOCK)).isEqualTo(i == 5);
    }
    assertThat(source.rangeLoads(BLOCK)).isZero();
    assertThat(source.loads(BLOCK)).isEqualTo(1);
  }

  @Test
  void large_pieces_come_from_disk_however_many() throws Exception {
    assertThat(cache.modeFor(BLOCK, ReadPattern.SHORT_RUN)).isEqualTo(ReadMode.STREAM);
    keepOnDiskOnly(BLOCK);
    assertThat(cache.modeFor(BLOCK, ReadPattern.SHORT_RUN)).isEqualTo(ReadMode.WHOLE);
    assertThat(cache.modeFor(BLOCK, ReadPattern.RANDOM)).isEqualTo(ReadMode.RANGE);
    for (int i = 0; i < 20; i++) {
      int offset = i % 6 * 70_000;
      ByteBuffer dst = ByteBuffer.allocate(70_000);
      cache.read(ReadMode.RANGE, BLOCK, offset, dst);
      assertThat(dst.array())
          .isEqualTo(Arrays.copyOfRange(TestBlocks.bytesOf(BLOCK), offset, offset + 70_000));
    }
    assertThat(memory.contains(BLOCK)).isFalse();
    assertThat(cache.statistics().disk().bytesServed()).isEqualTo(20 * 70_000);
    assertThat(source.loads(BLOCK)).isEqualTo(1);
  }

  @Test
  void a_block_that_is_about_to_be_warmed_travels_once_whoever_reads_a_large_piece_of_it()
      throws Exception {
    WarmupCacheAccess tiers = ((TieredBlockCache) cache).tiers();
    tiers.expect(List.of(BLOCK));
    cache.read(ReadMode.RANGE, BLOCK, 0, ByteBuffer.allocate(4096));
    assertThat(source.rangeLoads(BLOCK)).as("loads of the small piece alone").isEqualTo(1);
    cache.read(ReadMode.RANGE, BLOCK, 100_000, ByteBuffer.allocate(64 << 10));
    tiers.warm(BLOCK, PersistentCacheTier.DISK, new WarmupHold(1, false));
    assertThat(disk.contains(BLOCK)).isTrue();
    assertThat(source.loads(BLOCK)).isEqualTo(1);
    assertThat(source.rangeLoads(BLOCK)).isEqualTo(1);
  }

  @Test
  void what_finds_no_room_is_not_loaded() throws Exception {
    WarmupHold job = new WarmupHold(1, false);
    cache.close();
    TieredBlockCache small = open("small", source, 1L << 30, 2, false);
    cache = small;
    small.tiers().warm(new SliceBlockId(1, 0, 100), PersistentCacheTier.DISK, job);
    small.tiers().warm(new SliceBlockId(2, 0, 100), PersistentCacheTier.DISK, job);
    assertThatThrownBy(() -> small.tiers().warm(BLOCK, PersistentCacheTier.DISK, job))
        .isInstanceOf(CacheFullException.class)
        .hasMessageContaining("cache_files");
    assertThat(source.loads(BLOCK)).isZero();
  }

  @Test
  void a_file_that_is_kept_whole_counts_as_was_said_and_finds_the_room_that_was_set_aside()
      throws Exception {
    WarmupHold job = new WarmupHold(1, false);
    FileContentVersionId file = new FileContentVersionId(1, 1, 5 << 20);
    SliceBlockId first = new SliceBlockId(1, 0, 4 << 20);
    SliceBlockId second = new SliceBlockId(1, 1, 1 << 20);
    cache.close();
    TieredBlockCache small = open("small", source, 6 << 20, 100, true);
    cache = small;
    small.tiers().warmWhole(file, 0, List.of(first, second));
    small.tiers().warm(first, PersistentCacheTier.DISK, job);

    assertThat(small.tiers().blocksHeld(PersistentCacheTier.DISK))
        .isEqualTo(small.tiers().blocksOf(PersistentCacheTier.DISK, file.length(), file.length()));
    assertThatThrownBy(
            () ->
                small.tiers().warm(new SliceBlockId(2, 0, 1 << 20), PersistentCacheTier.DISK, job))
        .isInstanceOf(CacheFullException.class);
    small.tiers().warm(second, PersistentCacheTier.DISK, job);
    assertThat(small.localCopy(file)).isNotNull();
  }

  @Test
  void a_cache_opened_again_is_warm() throws Exception {
    readWhole(cache, BLOCK);
    cache.close();
    cache = open(pool, source);
    assertContent(readWhole(cache, BLOCK), BLOCK);
    assertThat(source.loads(BLOCK)).isEqualTo(1);
  }
}
