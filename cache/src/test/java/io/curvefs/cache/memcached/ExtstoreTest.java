package io.curvefs.cache.memcached;

import static io.curvefs.cache.TestBlocks.assertAndRelease;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.TestBlocks;
import io.curvefs.cache.Threads;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The tier on a real memcached that keeps its values in a file. */
@Timeout(120)
@Tag("packages")
class ExtstoreTest {
  private static final String RECOMMENDED = ",ext_item_age=0,ext_max_sleep=10000,ext_wbuf_size=16";

  @TempDir Path directory;
  private final PagePool pool = new PagePool(32L << 20);
  private MemcachedTier tier = new MemcachedTier(TestOptions.patient(UUID.randomUUID()), pool);

  @AfterEach
  void close() {
    tier.close();
    assertThat(pool.inUse()).isZero();
  }

  private MemcachedProcess start(int ssdMib, String options) throws IOException {
    String path = "ext_page_size=16,ext_path=" + directory.resolve("ssd") + ":" + ssdMib + "M";
    MemcachedProcess server = MemcachedProcess.start("-m", "64", "-o", path + options);
    tier.setServers(List.of(server.server()));
    return server;
  }

  private static List<SliceBlockId> blocks(long count) {
    return IntStream.range(0, (int) count)
        .mapToObj(i -> new SliceBlockId(1, i, SliceBlockId.BYTES_MAX))
        .toList();
  }

  /** Offers all the blocks at once, as a writer with a large buffer does. */
  private void write(List<SliceBlockId> blocks) {
    List<ByteBuffer> content = List.of(ByteBuffer.allocate(SliceBlockId.BYTES_MAX));
    blocks.stream()
        .map(id -> tier.writeThrough(id, content))
        .toList()
        .forEach(CompletableFuture::join);
  }

  private static long counter(MemcachedProcess server, String name) {
    try {
      return server.counters().getOrDefault(name, -1L);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private void fillsItsCapacityWithoutLoss(String options) throws IOException {
    try (MemcachedProcess server = start(320, options)) {
      long room = tier.capacity().bytesMax();
      assertThat(room).isBetween(240L << 20, 320L << 20);
      List<SliceBlockId> blocks = blocks(room / SliceBlockId.BYTES_MAX);

      write(blocks);

      assertThat(counter(server, "evictions")).isZero();
      assertThat(tier.present(blocks)).hasSameSizeAs(blocks);
      assertThat(tier.statistics().drops() + tier.statistics().errors()).isZero();
    }
  }

  @Test
  @Tag("extended")
  void a_burst_as_large_as_the_stated_capacity_evicts_nothing() throws IOException {
    fillsItsCapacityWithoutLoss(RECOMMENDED);
  }

  @Test
  @Tag("extended")
  void a_server_that_flushes_only_when_its_memory_is_full_evicts_nothing_either()
      throws IOException {
    fillsItsCapacityWithoutLoss("");
  }

  @Test
  @Tag("extended")
  void a_burst_on_several_connections_evicts_nothing() throws IOException {
    tier.close();
    tier = new MemcachedTier(TestOptions.largeHost(UUID.randomUUID()), pool);
    fillsItsCapacityWithoutLoss("");
  }

  @Test
  void blocks_on_evicted_pages_are_not_reported_as_present() throws IOException {
    try (MemcachedProcess server = start(96, RECOMMENDED + ",no_lru_crawler")) {
      List<SliceBlockId> blocks = blocks(40);
      write(blocks);
      Threads.until(() -> counter(server, "extstore_objects_written") >= 40 * 8);

      Set<SliceBlockId> present = tier.present(blocks);

      assertThat(present).hasSizeBetween(1, 96 / 4);
    }
  }

  @Test
  void a_block_in_buffers_of_any_sizes_is_stored_whole() throws IOException {
    try (MemcachedProcess server = start(96, RECOMMENDED)) {
      SliceBlockId id = new SliceBlockId(2, 0, 2 * MemcachedPartLayout.BYTES + 17);
      ByteBuffer bytes = ByteBuffer.wrap(TestBlocks.bytesOf(id));
      int cut = MemcachedPartLayout.BYTES + 5;
      tier.writeThrough(
              id, List.of(bytes.slice(0, 3), bytes.slice(3, cut - 3), bytes.position(cut)))
          .join();
      Threads.until(() -> counter(server, "extstore_objects_written") >= 2);

      assertAndRelease(tier.read(id), id);
      assertThat(counter(server, "get_extstore")).isPositive();
    }
  }

  @Test
  void a_read_from_ssd_may_take_longer_than_the_timeout_for_memory() throws IOException {
    Duration timeout = Duration.ofSeconds(1);
    try (MemcachedProcess server = start(96, RECOMMENDED);
        DelayedLine line = new DelayedLine(server.server());
        MemcachedTier reader =
            new MemcachedTier(TestOptions.waiting(UUID.randomUUID(), timeout), pool)) {
      reader.setServers(List.of(line.entrance()));
      Threads.until(() -> reader.serversInService() == 1);
      SliceBlockId id = new SliceBlockId(3, 0, 100_000);
      PagedBytes content = TestBlocks.content(pool, id);
      reader.store(id, content, 1);
      content.release();

      line.delay(timeout.toMillis() + 100);

      assertAndRelease(reader.read(id), id);
      assertThat(reader.serversInService()).isEqualTo(1);
    }
  }
}
