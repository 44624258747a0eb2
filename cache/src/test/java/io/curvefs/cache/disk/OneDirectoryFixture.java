package io.curvefs.cache.disk;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.TestBlocks;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.io.TempDir;

/** A tier over one directory, whose free space and clock a test moves. */
abstract class OneDirectoryFixture {
  static final UUID NAMESPACE = new UUID(1, 2);
  static final Duration LONG = Duration.ofSeconds(20);
  static final SliceBlockId BLOCK = new SliceBlockId(17, 3, 150_000);

  @TempDir Path parent;

  final PagePool pool = new PagePool(16L << 20);
  final MovableClock clock = new MovableClock();
  final AtomicLong spare = new AtomicLong(Long.MAX_VALUE / 2);
  Path root;
  DiskTier tier;

  @BeforeEach
  void open() throws Exception {
    tier = open(1L << 30, 1000);
    root = parent.resolve("cache").resolve(NAMESPACE.toString());
  }

  DiskTier open(long bytesMax, int filesMax) throws Exception {
    DiskTierOptions options = options(NAMESPACE, bytesMax, filesMax);
    DiskTier opened =
        DiskTier.open(options, pool, clock, System::nanoTime, directory -> spare::get);
    TierFixture.awaitScan(opened);
    return opened;
  }

  DiskTierOptions options(UUID namespace, long bytesMax, int filesMax) {
    return new DiskTierOptions(
        List.of(parent.resolve("cache")),
        namespace,
        bytesMax,
        filesMax,
        0,
        0,
        4L << 20,
        LONG,
        Duration.ofSeconds(30));
  }

  void reopen(long bytesMax, int filesMax) throws Exception {
    tier.close();
    tier = open(bytesMax, filesMax);
  }

  @AfterEach
  void no_page_leaked() {
    tier.close();
    assertThat(pool.inUse()).isZero();
  }

  void store(SliceBlockId id) throws Exception {
    PagedBytes content = TestBlocks.content(pool, id);
    tier.offer(id, content);
    content.release();
    assertThat(tier.awaitWrites(LONG)).isTrue();
  }

  static SliceBlockId small(int number) {
    return new SliceBlockId(number, 0, 1000);
  }

  Path fileOf(SliceBlockId id) {
    return root.resolve("blocks")
        .resolve("%02x".formatted((id.slice() + id.index()) & 0xff))
        .resolve(id.toString());
  }
}
