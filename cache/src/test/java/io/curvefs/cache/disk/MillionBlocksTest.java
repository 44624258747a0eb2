package io.curvefs.cache.disk;

import static io.curvefs.cache.disk.TierFixture.small;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.RandomAccessFile;
import java.lang.management.GarbageCollectorMXBean;
import java.lang.management.ManagementFactory;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Prints how the disk tier serves reads after a restart with a million cached blocks. */
@Tag("long")
class MillionBlocksTest {
  private static final int BLOCKS = 1_000_000;

  /** The other blocks are sparse files, which the scan cannot tell from real ones. */
  private static final int READABLE = 2048;

  @Test
  @Timeout(900)
  void every_read_during_the_scan_is_a_hit(@TempDir Path cache) throws Exception {
    fill(cache);
    restart(cache);
  }

  static void fill(Path cache) throws Exception {
    try (TierFixture fixture = new TierFixture()) {
      DiskTier tier = fixture.open(List.of(cache), 1L << 40, BLOCKS);
      for (int i = 0; i < READABLE; i++) {
        fixture.offer(tier, small(i));
      }
    }
    CacheDirectory directory = CacheDirectory.open(cache, TierFixture.NAMESPACE);
    for (int shard = 0; shard < CacheDirectoryScanner.SHARDS; shard++) {
      for (int i = READABLE + shard; i < BLOCKS; i += CacheDirectoryScanner.SHARDS) {
        try (RandomAccessFile file =
            new RandomAccessFile(directory.pathOf(small(i)).toFile(), "rw")) {
          file.setLength(small(i).length());
        }
      }
    }
  }

  static void restart(Path cache) throws Exception {
    try (TierFixture fixture = new TierFixture()) {
      DiskTierOptions options = TierFixture.options(List.of(cache), 1L << 40, 2 * BLOCKS);
      long start = System.nanoTime();
      DiskTier tier = DiskTier.open(options, fixture.pool, fixture.clock);
      fixture.closeLater(tier);
      assertThat(fixture.reads(tier, small(READABLE - 1))).isTrue();
      double firstHit = (double) (System.nanoTime() - start);
      double listed = 0;
      long longestWithoutGc = 0;
      LongStream.Builder reads = LongStream.builder();
      for (int i = 0; !tier.isIndexed(); i++) {
        long collections = collections();
        long began = System.nanoTime();
        assertThat(fixture.reads(tier, small(i % READABLE))).isTrue();
        long took = System.nanoTime() - began;
        reads.add(took);
        if (collections() == collections) {
          longestWithoutGc = Math.max(longestWithoutGc, took);
        }
        if (i % 64 == 0 && tier.statistics().entries() < BLOCKS) {
          listed = (double) (System.nanoTime() - start);
        }
        LockSupport.parkNanos(200_000);
      }
      double scan = (double) (System.nanoTime() - start);
      double[] millis = reads.build().mapToDouble(nanos -> (double) nanos / 1e6).toArray();
      Arrays.sort(millis);
      System.out.printf(
          "first hit %.0f ms, size known %.1f s, scan %.1f s; %d reads: 99%% %.2f ms, longest %.0f ms,"
              + " or %d ms without a GC pause%n",
          firstHit / 1e6,
          listed / 1e9,
          scan / 1e9,
          millis.length,
          millis[millis.length * 99 / 100],
          millis[millis.length - 1],
          longestWithoutGc / 1_000_000);
      assertThat(tier.statistics().entries()).isEqualTo(BLOCKS);
      assertThat(tier.statistics().misses()).isZero();
    }
  }

  private static long collections() {
    return ManagementFactory.getGarbageCollectorMXBeans().stream()
        .mapToLong(GarbageCollectorMXBean::getCollectionCount)
        .sum();
  }
}
