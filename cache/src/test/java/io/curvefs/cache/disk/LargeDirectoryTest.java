package io.curvefs.cache.disk;

import static io.curvefs.cache.disk.TierFixture.small;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.Threads;
import io.curvefs.cache.WarmupHold;
import io.curvefs.testing.TestSeed;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.function.LongSupplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Cache directories whose scan takes long. */
@Timeout(120)
class LargeDirectoryTest {
  @TempDir Path cache;

  private final TierFixture fixture = new TierFixture();
  private final CountDownLatch paused = new CountDownLatch(1);
  private final CountDownLatch resume = new CountDownLatch(1);
  private final DiskCacheIndex index =
      new DiskCacheIndex(1000, Runnable::run, new MovableClock(), RemovedFiles.NONE);

  @AfterEach
  void close() {
    resume.countDown();
    fixture.close();
  }

  /** Adds files with the names and the length of blocks, but without their content. */
  private void addFiles(int first, int count) throws IOException {
    CacheDirectory directory = CacheDirectory.open(cache, TierFixture.NAMESPACE);
    Path content = Files.write(cache.resolve("content" + first), new byte[small(0).length()]);
    for (int shard = 0; shard < CacheDirectoryScanner.SHARDS; shard++) {
      Files.createDirectories(directory.pathOf(shard));
    }
    for (int i = first; i < first + count; i++) {
      Files.createLink(directory.pathOf(small(i)), content);
    }
  }

  private CacheDirectoryScanner scanner(CacheDirectory directory) {
    DiskHangDetector detector = new DiskHangDetector("disk", TierFixture.RETRY, () -> 0, () -> {});
    return new CacheDirectoryScanner(
        directory, index, detector, new InitialListing(), fixture.clock);
  }

  private static boolean isScanThread() {
    return Thread.currentThread().getName().equals("curvefs-cache-watch");
  }

  private void pause() {
    paused.countDown();
    Threads.await(resume);
  }

  private DiskTier open(int blocksMax, InstantSource clock, LongSupplier nanoTime)
      throws IOException {
    DiskTierOptions options = TierFixture.options(List.of(cache), blocksMax * 4096L, 100_000);
    DiskTier tier = DiskTier.open(options, fixture.pool, clock, nanoTime, root -> () -> 1L << 40);
    fixture.closeLater(tier);
    return tier;
  }

  @Test
  void during_a_long_listing_unlisted_blocks_are_hits_and_nothing_is_written() throws Exception {
    SliceBlockId listedLast = small(255);
    DiskTier before = fixture.open(List.of(cache), 1L << 30, 1000);
    fixture.offer(before, listedLast);
    before.close();
    int blocks = InitialListing.SHORT_FILES_MAX + 512;
    addFiles(1000, blocks - 1);

    CompletableFuture<DiskTier> opened = new CompletableFuture<>();
    LongSupplier pausing =
        () -> {
          if (isScanThread()
              && opened.join().statistics().entries() > InitialListing.SHORT_FILES_MAX) {
            pause();
          }
          return 0;
        };
    DiskTier tier = open(blocks, fixture.clock, pausing);
    opened.complete(tier);
    Threads.await(paused);
    assertThat(tier.statistics().entries()).isLessThan(blocks);
    assertThat(tier.contains(listedLast)).isTrue();
    assertThat(fixture.reads(tier, listedLast)).isTrue();
    fixture.offer(tier, small(1));
    assertThat(tier.statistics().drops()).isEqualTo(1);
    assertThat(TierFixture.bytesIn(cache)).isEqualTo(blocks * 4096L);

    resume.countDown();
    fixture.warm(tier, small(1), new WarmupHold(1, false));
    TierFixture.awaitScan(tier);
    assertThat(tier.statistics().entries()).isEqualTo(blocks);
    assertThat(TierFixture.bytesIn(cache)).isEqualTo(blocks * 4096L);
    assertThat(fixture.reads(tier, listedLast)).isTrue();
  }

  @Test
  void the_limit_and_pins_hold_before_the_scan_has_read_any_attributes() throws Exception {
    DiskTier before = fixture.open(List.of(cache), 1L << 30, 1000);
    for (int i = 0; i < 20; i++) {
      fixture.warm(before, small(i), new WarmupHold(1, i % 2 == 0));
    }
    before.close();

    InstantSource pausing =
        () -> {
          if (isScanThread()) {
            pause();
          }
          return Instant.EPOCH;
        };
    DiskTier tier = open(20, pausing, () -> 0);
    Threads.await(paused);
    assertThat(fixture.reads(tier, small(0))).isTrue();
    for (int i = 100; i < 110; i++) {
      fixture.warm(tier, small(i), new WarmupHold(1, false));
    }
    assertThat(TierFixture.bytesIn(cache)).isEqualTo(20 * 4096);
    for (int i = 0; i < 20; i++) {
      assertThat(fixture.reads(tier, small(i))).isEqualTo(i % 2 == 0);
    }

    tier.release(1);
    resume.countDown();
    TierFixture.awaitScan(tier);
    assertThat(tier.blocksHeld()).as("including the pinned block that was read").isEqualTo(10);
  }

  @Test
  void the_files_of_all_subdirectories_are_evicted_in_the_order_of_their_age() throws Exception {
    CacheDirectory directory = CacheDirectory.open(cache, TierFixture.NAMESPACE);
    List<SliceBlockId> oldestFirst = new ArrayList<>();
    for (int i = 0; i < 2 * DiskCacheIndex.BATCH_ENTRIES + 1; i++) {
      oldestFirst.add(small(i / 3 * CacheDirectoryScanner.SHARDS + i % 3));
    }
    Collections.shuffle(oldestFirst, new Random(TestSeed.get()));
    long millis = 0;
    for (SliceBlockId id : oldestFirst) {
      Files.createDirectories(directory.pathOf(id).getParent());
      Files.write(directory.pathOf(id), new byte[id.length()]);
      Files.setLastModifiedTime(directory.pathOf(id), FileTime.fromMillis(++millis));
    }
    scanner(directory).scan(0, 1);
    for (SliceBlockId id : oldestFirst) {
      assertThat(index.takeVictim()).isEqualTo(id);
    }
  }

  @Test
  void limited_rescans_list_their_share_and_cover_the_directory_in_turn() throws Exception {
    CacheDirectory directory = CacheDirectory.open(cache, TierFixture.NAMESPACE);
    CacheDirectoryScanner scanner = scanner(directory);
    assertThat(scanner.scan(0, 1)).as("the first scan has no limit").isTrue();
    addFiles(0, 1024);
    for (int i = 0; i < 256; i++) { // a subdirectory takes the share of four scans
      assertThat(scanner.scan(0, 1)).isFalse();
    }
    assertThat(index.blocks()).isEqualTo(256);
    for (int i = 2; i <= 4; i++) {
      assertThat(scanner.scan(0, 256)).isFalse();
      assertThat(index.blocks()).isEqualTo(i * 256);
    }
    directory.delete(small(255));
    assertThat(scanner.scan(0, Integer.MAX_VALUE)).isTrue();
    assertThat(index.blocks()).isEqualTo(1023);
  }

  @Test
  void a_block_limit_that_leaves_most_of_the_space_unused_is_reported_with_the_fix() {
    DiskTierOptions options = TierFixture.options(List.of(cache), 30_000_000_000_000L, 64_000_000);
    assertThat(CacheDirectoryLimits.fileLimitAdvice(options, 64_000_000 * 110_000L, 64_000_000))
        .contains("23%", "cache_files=272727273", "57221 MiB");
  }
}
