package io.curvefs.cache.disk;

import static io.curvefs.cache.TestBlocks.assertAndRelease;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.TestBlocks;
import io.curvefs.cache.Threads;
import io.curvefs.cache.page.PagedBytes;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.Test;

/** What stays and what goes when room is short. */
class DiskTierRoomTest extends OneDirectoryFixture {
  @Test
  void when_nothing_was_ever_used_again_the_oldest_blocks_go_first() throws Exception {
    reopen(100 * 4096, 1000);
    for (int i = 0; i < 103; i++) {
      store(small(i));
    }
    assertThat(tier.statistics().evictions()).isEqualTo(3);
    assertThat(tier.statistics().bytes()).isEqualTo(100 * 4096);
    assertThat(tier.read(small(2))).isNull();
    assertThat(fileOf(small(2))).doesNotExist();
    assertAndRelease(tier.read(small(3)), small(3));
    assertAndRelease(tier.read(small(102)), small(102));
  }

  @Test
  void what_is_used_again_and_again_is_not_washed_out_by_what_is_read_once() throws Exception {
    reopen(100 * 4096, 1000);
    for (int epoch = 0; epoch < 3; epoch++) {
      for (int i = 0; i < 100; i++) {
        readOrStore(small(i));
      }
    }
    for (int i = 1000; i < 1040; i++) {
      readOrStore(small(i));
    }
    assertThat(tier.statistics().evictions()).isZero();
    for (int i = 0; i < 100; i++) {
      assertAndRelease(tier.read(small(i)), small(i));
    }
  }

  @Test
  void what_is_read_often_gets_in_even_when_the_tier_is_full() throws Exception {
    reopen(10 * 4096, 1000);
    for (int epoch = 0; epoch < 2; epoch++) {
      for (int i = 0; i < 10; i++) {
        readOrStore(small(i));
      }
    }
    int reads = 0;
    while (!tier.contains(small(99))) {
      readOrStore(small(99));
      assertAndRelease(tier.read(small(9)), small(9)); // so that the next read is another use
      assertThat(reads++).isLessThan(10);
    }
    assertThat(tier.statistics().evictions()).isEqualTo(1);
    assertAndRelease(tier.read(small(9)), small(9));
  }

  private void readOrStore(SliceBlockId id) throws Exception {
    PagedBytes content = tier.read(id);
    if (content == null) {
      store(id);
    } else {
      content.release();
    }
  }

  @Test
  void the_number_of_files_is_limited_too() throws Exception {
    reopen(1L << 30, 10);
    for (int i = 0; i < 50; i++) {
      store(small(i));
    }
    assertThat(tier.statistics().entries()).isEqualTo(10);
    assertThat(tier.statistics().evictions()).isEqualTo(40);
  }

  @Test
  void blocks_become_idle_after_a_day_across_restarts() throws Exception {
    for (int i = 0; i < 20; i++) {
      store(small(i));
    }
    clock.move(Duration.ofHours(23));
    reopen(20 * 4096, 1000);
    assertThat(tier.wouldAdmit(small(20))).isFalse();

    clock.move(Duration.ofHours(1));
    reopen(20 * 4096, 1000);
    assertThat(tier.wouldAdmit(small(20))).isTrue();
    store(small(20));
    assertThat(tier.contains(small(20))).isTrue();
  }

  @Test
  void a_restart_with_less_room_evicts_what_was_written_first() throws Exception {
    for (int i = 0; i < 20; i++) {
      store(small(i));
      FileTime written = FileTime.fromMillis(1_000_000L + i);
      Files.setLastModifiedTime(fileOf(small(i)), written);
    }
    reopen(10 * 4096, 1000);
    tier.awaitWrites(LONG);
    assertThat(tier.statistics().entries()).isEqualTo(10);
    assertThat(tier.read(small(9))).isNull();
    assertAndRelease(tier.read(small(10)), small(10));
  }

  @Test
  void when_the_disk_must_stay_free_blocks_go_and_new_ones_are_not_taken() throws Exception {
    for (int i = 0; i < 10; i++) {
      store(small(i));
    }
    spare.set(-2 * 4096); // a constant: others fill what is given up
    store(small(10));
    assertThat(tier.statistics().evictions()).isEqualTo(3);
    assertThat(tier.statistics().drops()).isEqualTo(1);
    assertThat(tier.contains(small(10))).isFalse();
    spare.set(Long.MAX_VALUE / 2);
    store(small(10));
    assertThat(tier.contains(small(10))).isTrue();
  }

  @Test
  void when_others_fill_the_disk_the_cache_shrinks_without_being_written_to() throws Exception {
    for (int i = 0; i < 10; i++) {
      store(small(i));
    }
    spare.set(-3 * 4096 + 1);
    TierFixture.look(tier);
    assertThat(tier.statistics().entries()).isEqualTo(7);
    assertThat(tier.contains(small(2))).isFalse();
    assertThat(tier.contains(small(3))).isTrue();
  }

  @Test
  void pieces_of_a_block_read_one_after_the_other_are_one_use() throws Exception {
    reopen(10 * 4096, 1000);
    for (int epoch = 0; epoch < 2; epoch++) {
      for (int i = 0; i < 10; i++) {
        readOrStore(small(i));
      }
    }
    for (int i = 0; i < 20; i++) {
      assertThat(tier.readRange(small(99), i * 50, ByteBuffer.allocate(50))).isFalse();
    }
    store(small(99));
    assertThat(tier.contains(small(99))).isFalse();
    assertThat(tier.statistics().evictions()).isZero();
  }

  @Test
  void a_full_queue_drops_and_counts_and_never_blocks() throws Exception {
    CountDownLatch diskIsSlow = new CountDownLatch(1);
    tier.close();
    tier =
        DiskTier.open(
            options(NAMESPACE, 1L << 30, 1000),
            pool,
            clock,
            System::nanoTime,
            directory ->
                () -> {
                  try {
                    diskIsSlow.await();
                  } catch (InterruptedException e) {
                    throw new IOException(e);
                  }
                  return Long.MAX_VALUE / 2;
                });
    for (int i = 0; i < 70; i++) { // 64 pages fit into 4 MiB
      PagedBytes content = TestBlocks.content(pool, small(i));
      tier.offer(small(i), content);
      content.release();
    }
    assertThat(tier.statistics().drops()).isEqualTo(6);
    assertThat(pool.inUse()).isEqualTo(64);
    diskIsSlow.countDown();
    tier.awaitWrites(LONG);
    assertThat(tier.statistics().entries()).isEqualTo(64);
  }

  @Test
  void reads_proceed_while_the_index_is_locked_and_count_afterwards() throws Exception {
    store(small(1));
    store(small(2));
    DiskCacheIndex index = tier.stores().all().get(0).index();
    synchronized (index) {
      Threads.runAll(
          4,
          thread ->
              () -> {
                for (int i = 0; i < AccessBuffer.BATCH / 4; i++) {
                  assertThat(tier.contains(small(1))).isTrue();
                  assertAndRelease(tier.read(small(1)), small(1));
                  assertThat(tier.read(small(3))).isNull();
                  assertThat(tier.plainFile(small(3))).isNull();
                }
                return null;
              });
    }
    assertThat(index.takeVictim()).isEqualTo(small(2));
  }
}
