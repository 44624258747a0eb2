package io.curvefs.cache.memory;

import static io.curvefs.cache.TestBlocks.assertAndRelease;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.TestBlocks;
import io.curvefs.cache.Threads;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class MemoryTierTest {
  private static final int PAGE = PagePool.PAGE_BYTES;
  private static final Duration LONG = Duration.ofSeconds(20);

  private final PagePool pool = new PagePool(200L * PAGE);
  private final MemoryTier tier = new MemoryTier(pool, 100L * PAGE);

  @AfterEach
  void no_page_leaked() {
    tier.close();
    assertThat(tier.statistics().bytes()).isZero();
    assertThat(pool.inUse()).isZero();
  }

  private static SliceBlockId block(int number) {
    return new SliceBlockId(number, 0, PAGE / 2 + number);
  }

  private static SliceBlockId smallBlock(int number) {
    return new SliceBlockId(number, 0, 1000 + number);
  }

  private void put(SliceBlockId id) throws IOException {
    PagedBytes content = TestBlocks.content(pool, id);
    tier.put(id, content);
    content.release();
  }

  private void putAhead(SliceBlockId id) throws IOException {
    PagedBytes content = TestBlocks.content(pool, id);
    tier.put(id, content);
    content.release();
  }

  @Test
  void blocks_are_freed_after_two_periods_without_a_read_or_a_put() throws IOException {
    put(block(1));
    tier.clearIfUnused(Long.MAX_VALUE);
    tier.clearIfUnused(Long.MAX_VALUE);
    assertAndRelease(tier.read(block(1), 0, 101), block(1));
    tier.clearIfUnused(Long.MAX_VALUE);
    tier.clearIfUnused(Long.MAX_VALUE);
    put(block(2));
    tier.clearIfUnused(Long.MAX_VALUE);
    tier.clearIfUnused(Long.MAX_VALUE);
    assertThat(tier.statistics().entries()).isEqualTo(2);

    tier.clearIfUnused(Long.MAX_VALUE);
    assertThat(pool.inUse()).isZero();
  }

  @Test
  void unused_blocks_stay_if_the_disk_cache_cannot_hold_them() throws IOException {
    put(block(1));
    put(block(2));
    long diskBytesMax = tier.statistics().bytes() - 1;
    for (int i = 0; i < 5; i++) {
      tier.clearIfUnused(diskBytesMax);
    }

    assertThat(tier.statistics().entries()).isEqualTo(2);
  }

  @Test
  void sixteen_small_blocks_share_a_page() throws IOException {
    for (int i = 1; i <= 48; i++) {
      put(smallBlock(i));
    }

    assertThat(pool.inUse()).isEqualTo(3);
    for (int i = 1; i <= 48; i++) {
      assertAndRelease(tier.find(smallBlock(i)), smallBlock(i));
    }
  }

  @Test
  void a_shared_page_stays_until_its_last_block_is_released() throws IOException {
    put(smallBlock(1));
    put(smallBlock(2));
    PagedBytes second = tier.find(smallBlock(2));
    tier.clear();
    put(block(3));

    assertThat(pool.inUse()).isEqualTo(2);
    assertAndRelease(second, smallBlock(2));
    assertThat(pool.inUse()).isEqualTo(1);
  }

  @Test
  void a_small_block_that_is_put_again_does_not_overwrite_those_in_its_page() throws IOException {
    for (int i = 1; i <= 40; i++) {
      put(smallBlock(i));
      PagedBytes first = tier.find(smallBlock(1));
      tier.put(smallBlock(1), first);
      first.release();
    }

    for (int i = 1; i <= 40; i++) {
      assertAndRelease(tier.find(smallBlock(i)), smallBlock(i));
    }
  }

  @Test
  void a_freed_page_takes_no_more_small_blocks() throws IOException {
    put(smallBlock(1));
    tier.clear();
    put(block(2)); // reuses the page
    put(smallBlock(3));

    assertAndRelease(tier.find(block(2)), block(2));
    assertAndRelease(tier.find(smallBlock(3)), smallBlock(3));
  }

  @Test
  void what_was_put_is_read_and_counted() throws IOException {
    put(block(1));
    assertAndRelease(tier.read(block(1), 0, 101), block(1));
    assertThat(tier.read(block(2), 0, 102)).isNull();
    assertThat(tier.contains(block(1))).isTrue();
    assertThat(tier.contains(block(2))).isFalse();
    assertThat(tier.statistics().hits()).isEqualTo(1);
    assertThat(tier.statistics().misses()).isEqualTo(1);
    assertThat(tier.statistics().bytesServed()).isEqualTo(101);
    assertThat(tier.statistics().entries()).isEqualTo(1);
    assertThat(tier.statistics().bytes()).isEqualTo(PAGE);
  }

  @Test
  void a_block_put_twice_is_held_once() throws IOException {
    put(block(1));
    put(block(1));
    for (int i = 2; i < 60; i++) { // on to the lasting blocks
      put(block(i));
    }
    put(block(1));
    assertThat(tier.statistics().entries()).isEqualTo(59);
    assertThat(pool.inUse()).isEqualTo(59);
  }

  @Test
  void the_limit_holds_in_bytes_of_pages() throws IOException {
    for (int i = 0; i < 1_000; i++) {
      put(block(i));
      assertThat(pool.inUse()).isLessThanOrEqualTo(100);
    }
    assertThat(tier.statistics().entries()).isBetween(90L, 100L);
    assertThat(tier.statistics().evictions()).isEqualTo(1_000 - tier.statistics().entries());
  }

  @Test
  void a_reader_keeps_what_the_tier_gives_up() throws IOException {
    put(block(1));
    PagedBytes reading = tier.read(block(1), 0, 101);
    tier.clear();
    assertThat(tier.contains(block(1))).isFalse();
    assertThat(pool.inUse()).isEqualTo(1);
    assertAndRelease(reading, block(1));
  }

  @Test
  void who_lacks_pages_gets_those_that_only_the_tier_holds() throws IOException {
    for (int i = 0; i < 100; i++) {
      put(block(i));
    }
    int wanted = pool.available() + 20;
    PagedBytes content =
        PagedBytes.fill(
            pool,
            wanted * PAGE,
            Duration.ZERO,
            into -> into.forEach(part -> part.position(part.limit())));
    assertThat(tier.statistics().evictions()).isEqualTo(20);
    content.release();
  }

  @Test
  void blocks_that_readers_hold_are_given_up_but_do_not_count_as_freed() throws IOException {
    List<PagedBytes> reading = new ArrayList<>();
    for (int i = 0; i < 40; i++) {
      put(block(i));
      if (i % 2 == 0) {
        reading.add(tier.read(block(i), 0, 1));
      }
    }
    tier.reclaim(20L * PAGE);
    assertThat(pool.inUse()).isEqualTo(20);
    reading.forEach(PagedBytes::release);
  }

  @Test
  void a_block_that_is_kept_while_someone_waits_for_pages_goes_at_once() throws Exception {
    SliceBlockId all = new SliceBlockId(1, 0, 10 * PAGE);
    PagePool small = new PagePool(10L * PAGE);
    MemoryTier kept = new MemoryTier(small, 100L * PAGE);
    CountDownLatch asked = new CountDownLatch(1);
    small.addReclaimer(pages -> asked.countDown()); // after the tier, which had nothing to give
    PagedBytes content = TestBlocks.content(small, all);
    Future<PagedBytes> waiter =
        Threads.startAll(
                1,
                i -> () -> PagedBytes.fill(small, PAGE, LONG, into -> into.get(0).position(PAGE)))
            .get(0);
    asked.await();
    kept.put(all, content);
    content.release();
    waiter.get().release();
    kept.close();
    assertThat(small.inUse()).isZero();
  }

  @Test
  void a_block_fetched_ahead_stays_until_its_reader_comes_however_full_the_tier_is()
      throws IOException {
    for (int i = 0; i < 300; i++) { // fill it with blocks that were read often
      put(block(i));
      for (int read = 0; read < 32; read++) {
        assertAndRelease(tier.read(block(i), 0, 1), block(i));
      }
    }
    int ahead = 8;
    for (int i = 1_000; i < 1_200; i++) {
      if (i == 1_000) {
        for (int early = 0; early < ahead; early++) {
          fetchAhead(block(i + early));
        }
      }
      fetchAhead(block(i + ahead));
      for (int read = 0; read < 4; read++) {
        assertAndRelease(tier.read(block(i), 0, 1), block(i));
      }
      tier.releaseAhead(block(i));
    }
  }

  @Test
  void no_more_is_fetched_ahead_than_stays() throws IOException {
    int fetched = 0;
    while (tier.reserveAhead(block(fetched))) {
      putAhead(block(fetched));
      fetched++;
    }
    assertThat(fetched).isEqualTo(37); // three eighths of 100 pages
    tier.recordConsumed(block(0), 0, block(0).length());
    assertAndRelease(tier.read(block(1), 0, block(1).length() - 1), block(1));
    assertAndRelease(tier.read(block(1), block(1).length() - 1, 1), block(1));
    assertAndRelease(tier.read(block(2), 0, 1), block(2)); // read in part, so it stays
    fetchAhead(block(fetched));
    fetchAhead(block(fetched + 1));
    assertThat(tier.reserveAhead(block(fetched + 2))).isFalse();
  }

  /** The kernel reads a range again if it has reclaimed the pages that it read ahead. */
  @Test
  void a_block_stays_reserved_until_its_other_end_is_read_however_often_one_half_is()
      throws IOException {
    for (boolean backward : List.of(false, true)) {
      SliceBlockId id = block(backward ? 2 : 4);
      int half = id.length() / 2;
      fetchAhead(id);
      for (int i = 0; i < 3; i++) {
        assertAndRelease(tier.read(id, backward ? half : 0, half), id);
      }
      assertThat(tier.isReserved(id)).isTrue();

      assertAndRelease(tier.read(id, backward ? 0 : half, half), id);
      assertThat(tier.isReserved(id)).isFalse();
    }
  }

  @Test
  void what_is_on_its_way_has_its_room_already() {
    int reserved = 0;
    while (tier.reserveAhead(block(reserved))) {
      reserved++;
    }
    assertThat(reserved).isEqualTo(37);
    tier.releaseAhead(block(0));
    assertThat(tier.reserveAhead(block(reserved))).isTrue();
  }

  @Test
  void what_has_come_is_not_on_its_way_any_more() throws IOException {
    for (int i = 0; i < 100; i++) {
      assertThat(tier.reserveAhead(block(i))).as("block %d", i).isTrue();
      putAhead(block(i));
      assertAndRelease(tier.read(block(i), 0, block(i).length()), block(i));
    }
  }

  private void fetchAhead(SliceBlockId id) throws IOException {
    assertThat(tier.reserveAhead(id)).isTrue();
    putAhead(id);
  }

  @Test
  void an_abandoned_block_yields_its_space_and_a_renewed_one_does_not() {
    long[] now = {0};
    try (MemoryTier two = new MemoryTier(pool, 0, 2L * PAGE, () -> now[0])) {
      assertThat(two.reserveAhead(block(1)) && two.reserveAhead(block(2))).isTrue();
      assertThat(two.reserveAhead(block(3))).isFalse();
      now[0] += ReadAheadBuffer.ABANDONED.toNanos();
      two.renewAhead(List.of(block(1)));
      assertThat(two.reserveAhead(block(3))).isTrue();
      assertThat(two.isReserved(block(1))).isTrue();
      assertThat(two.isReserved(block(2))).isFalse();
      now[0] += ReadAheadBuffer.EXPIRED.toNanos();
      two.expireAhead();
      assertThat(two.isReserved(block(1))).isFalse();
    }
  }

  @Test
  void what_every_epoch_reads_survives_one_pass_over_a_large_set() throws IOException {
    for (int epoch = 0; epoch < 20; epoch++) {
      for (int i = 0; i < 80; i++) {
        PagedBytes content = tier.read(block(i), 0, 1);
        if (content == null) {
          put(block(i));
        } else {
          content.release();
        }
      }
    }
    for (int i = 1_000; i < 2_000; i++) {
      put(block(i));
    }
    int left = 0;
    for (int i = 0; i < 80; i++) {
      left += tier.contains(block(i)) ? 1 : 0;
    }
    assertThat(left).isGreaterThan(25);
  }

  @Test
  void the_recent_segment_spares_a_block_that_was_read_and_the_newest_one() throws IOException {
    List<SliceBlockId> evicted = new ArrayList<>();
    LruBlockSegment recent =
        new LruBlockSegment(
            2L * PAGE,
            (id, content) -> {
              evicted.add(id);
              content.release();
            });
    recent.add(block(1), TestBlocks.content(pool, block(1)));
    recent.add(block(2), TestBlocks.content(pool, block(2)));
    assertAndRelease(recent.read(block(1)), block(1));
    recent.add(block(3), TestBlocks.content(pool, block(3)));
    assertAndRelease(recent.read(block(1)), block(1));
    assertAndRelease(recent.read(block(3)), block(3));
    recent.add(block(4), TestBlocks.content(pool, block(4)));
    assertThat(evicted).containsExactly(block(2), block(1));
    while (recent.evictOldest((id, content) -> content.release())) {}
  }

  @Test
  void a_closed_tier_keeps_nothing() throws IOException {
    tier.close();
    put(block(1));
    assertThat(pool.inUse()).isZero();
  }

  @Test
  void a_tier_without_room_keeps_nothing() throws IOException {
    MemoryTier none = new MemoryTier(pool, 0);
    PagedBytes content = TestBlocks.content(pool, block(1));
    none.put(block(1), content);
    content.release();
    assertThat(pool.inUse()).isZero();
    none.close();
  }

  @Test
  void threads_that_put_read_and_run_out_of_pages_never_see_wrong_bytes_nor_stop()
      throws Exception {
    PagePool tight = new PagePool(24L * PAGE); // less than the tier may hold
    MemoryTier shared = new MemoryTier(tight, 40L * PAGE);
    Threads.runAll(
        8,
        thread ->
            () -> {
              SplittableRandom random = new SplittableRandom(thread);
              for (int round = 0; round < 3_000; round++) {
                SliceBlockId id =
                    new SliceBlockId(random.nextInt(40), 0, 1 + random.nextInt(3) * PAGE);
                PagedBytes content = shared.read(id, 0, 1);
                if (content == null) {
                  content =
                      PagedBytes.fill(
                          tight,
                          id.length(),
                          LONG,
                          into -> into.forEach(part -> fillWith(part, id)));
                  if (random.nextBoolean()) {
                    shared.put(id, content);
                  } else {
                    shared.reserveAhead(id);
                    shared.put(id, content);
                  }
                }
                assertThat(content.buffers().get(0).get(0)).isEqualTo((byte) id.slice());
                content.release();
                if (random.nextInt(200) == 0) {
                  shared.clear();
                }
              }
              return null;
            });
    shared.close();
    assertThat(tight.inUse()).isZero();
    assertThat(shared.statistics().bytes()).isZero();
  }

  private static void fillWith(ByteBuffer part, SliceBlockId id) {
    part.put(0, (byte) id.slice());
    part.position(part.limit());
  }
}
