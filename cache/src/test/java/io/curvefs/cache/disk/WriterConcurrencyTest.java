package io.curvefs.cache.disk;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.TestBlocks;
import io.curvefs.cache.Threads;
import io.curvefs.cache.page.PagedBytes;
import java.nio.file.Path;
import java.time.Duration;
import java.util.IntSummaryStatistics;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class WriterConcurrencyTest {
  private final Random random = new Random(1);
  private int threads = WriterConcurrency.THREADS_MIN;
  private final WriterConcurrency concurrency = new WriterConcurrency(1024, next -> threads = next);

  /** Simulates a device that serves some writes in parallel; returns the threads at each write. */
  private IntSummaryStatistics write(int writes, int parallel, int millisEach) {
    IntSummaryStatistics used = new IntSummaryStatistics();
    for (int i = 0; i < writes; i++) {
      double millis = millisEach * Math.max(1.0, (double) threads / parallel);
      concurrency.record(4 << 20, (long) (millis * 1e6 * (0.75 + random.nextDouble() / 2)));
      used.accept(threads);
    }
    return used;
  }

  @Test
  void the_threads_follow_the_parallelism_of_the_device() {
    write(3_000, 64, 4);
    assertThat(write(200_000, 64, 4).getAverage()).isBetween(60.0, 72.0);
    write(30_000, 8, 4);
    assertThat(write(20_000, 8, 4).getAverage()).isBetween(7.0, 9.0);
  }

  @Test
  void a_serial_disk_gets_more_threads_only_during_trials() {
    IntSummaryStatistics used = write(20_000, 1, 30);
    assertThat(used.getMax()).isEqualTo(8);
    assertThat(used.getAverage()).isLessThan(5);
  }

  @Test
  void a_very_slow_disk_gets_no_trials() {
    assertThat(write(20_000, 1, 800).getMax()).isEqualTo(4);
  }

  @Test
  void the_maximum_holds() {
    assertThat(write(200_000, 100_000, 4).getMax()).isEqualTo(1024);
  }

  @Test
  void a_directory_with_a_backlog_adds_writers(@TempDir Path directory) throws Exception {
    // Each thread has its own clock, so that a write takes equally long with any number of them.
    ThreadLocal<AtomicLong> nanos = ThreadLocal.withInitial(AtomicLong::new);
    Semaphore writes = new Semaphore(0);
    DiskHeadroom device =
        () -> {
          if (Thread.currentThread().getName().equals("curvefs-cache-writer")) {
            writes.acquireUninterruptibly();
            nanos.get().addAndGet(Duration.ofMillis(15).toNanos());
          }
          return 1L << 40;
        };
    DiskTierOptions options =
        new DiskTierOptions(
            List.of(directory),
            TierFixture.NAMESPACE,
            1L << 30,
            100_000,
            0,
            0,
            1L << 30,
            TierFixture.LONG,
            TierFixture.RETRY);
    try (TierFixture fixture = new TierFixture()) {
      DiskTier tier =
          DiskTier.open(
              options, fixture.pool, fixture.clock, () -> nanos.get().get(), root -> device);
      fixture.closeLater(tier);
      TierFixture.awaitScan(tier);
      try {
        for (int i = 0; i < 150; i++) {
          SliceBlockId id = TierFixture.small(i);
          PagedBytes content = TestBlocks.content(fixture.pool, id);
          tier.offer(id, content);
          content.release();
        }
        writes.release(120);
        Threads.until(() -> writes.getQueueLength() == 16);
      } finally {
        writes.release(1000);
      }
      assertThat(tier.awaitWrites(TierFixture.LONG)).isTrue();
      assertThat(tier.statistics().entries()).isEqualTo(150);
    }
  }
}
