package io.curvefs.cache.memcached;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.TestBlocks;
import io.curvefs.cache.Threads;
import io.curvefs.cache.memcached.DownloadLeases.Lease;
import io.curvefs.cache.memcached.DownloadLeases.NoLease;
import io.curvefs.cache.memcached.MemcachedAdmission.Source;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.UUID;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** A real server that is full of large values. */
@Tag("packages")
class FullMemcachedTest {
  private final PagePool pool = new PagePool(16L << 20);
  private final MemcachedTier tier = new MemcachedTier(TestOptions.patient(new UUID(1, 2)), pool);
  private final MemcachedProcess server;

  FullMemcachedTest() throws IOException {
    server = MemcachedProcess.start("-m", "32");
    for (int i = 0; i < 64; i++) {
      server.set("old" + i, new byte[MemcachedPartLayout.BYTES]);
    }
    tier.setServers(List.of(server.server()));
  }

  @AfterEach
  void close() throws IOException {
    tier.close();
    server.close();
    assertThat(pool.inUse()).isZero();
  }

  private List<SliceBlockId> warm(int count, int bytes) throws IOException {
    List<SliceBlockId> blocks =
        IntStream.range(0, count).mapToObj(i -> new SliceBlockId(1, i, bytes)).toList();
    for (SliceBlockId id : blocks) {
      PagedBytes content = TestBlocks.content(pool, id);
      tier.store(id, content, 1);
      content.release();
    }
    return blocks;
  }

  private long uptime() {
    try {
      return server.counters().getOrDefault("uptime", 0L);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  @Test
  @Tag("extended")
  void small_blocks_replace_the_oldest_large_ones() throws IOException {
    long filled = uptime();
    Threads.until(() -> uptime() >= filled + 2);
    List<SliceBlockId> shards = warm(2, SliceBlockId.BYTES_MAX);
    List<SliceBlockId> images = warm(64, 128 << 10);
    assertThat(tier.present(images)).hasSameSizeAs(images);
    assertThat(tier.present(shards)).hasSameSizeAs(shards);
  }

  @Test
  void data_in_use_gives_way_only_to_warmups_and_blocks_that_other_hosts_await()
      throws IOException {
    server.set(MemcachedAdmission.REUSE_TIME_KEY, "3600000".getBytes(StandardCharsets.US_ASCII));
    SliceBlockId scanned = new SliceBlockId(2, 0, 1 << 20);
    SliceBlockId awaited = new SliceBlockId(3, 0, 1 << 20);
    SliceBlockId written = new SliceBlockId(4, 0, 1 << 20);
    PagedBytes content = TestBlocks.content(pool, awaited);

    tier.offer(scanned, content, Source.STORE, (Lease) tier.leases().claim(scanned));
    TestOptions.untilIdle(tier);
    Lease lease = (Lease) tier.leases().claim(awaited);
    assertThat(tier.leases().claim(awaited)).isEqualTo(NoLease.HELD_ELSEWHERE);
    tier.offer(awaited, content, Source.STORE, lease);
    tier.writeThrough(written, content.buffers()).join();
    content.release();
    TestOptions.untilIdle(tier);

    assertThat(tier.present(List.of(scanned, awaited, written))).containsExactly(awaited);
    assertThat(tier.statistics().drops()).isEqualTo(2);
    assertThat(tier.present(warm(2, 1 << 20))).hasSize(2);
  }
}
