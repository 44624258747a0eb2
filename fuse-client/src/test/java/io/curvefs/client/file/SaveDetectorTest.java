package io.curvefs.client.file;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.page.PagePool;
import java.time.Duration;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class SaveDetectorTest {
  private static final int BLOCK = 4 << 20;
  private static final long PAUSE = SaveDetector.PAUSE.toNanos();

  private final SaveDetector saves =
      new SaveDetector(16 * BLOCK, SaveDetector.PAUSE.multipliedBy(50));
  private long now = -Duration.ofDays(1).toNanos();

  /** Returns after how many of the blocks a save was in progress. */
  private int journal(int blocks, long intervalNanos) {
    int saving = 0;
    for (int i = 0; i < blocks; i++) {
      now += intervalNanos;
      saves.onWritten(BLOCK, now);
      saving += Long.signum(saves.remainingNanos(now));
    }
    return saving;
  }

  @Test
  void a_save_begins_with_the_sixteenth_block_and_ends_with_a_pause() {
    assertThat(journal(20, 1)).isEqualTo(5);

    assertThat(saves.remainingNanos(now + PAUSE - 1)).isEqualTo(1);
    assertThat(saves.remainingNanos(now + PAUSE)).isZero();
  }

  @Test
  void a_small_host_caches_only_the_beginning_of_a_save() {
    DirtyMemoryLimiter buffer =
        new DirtyMemoryLimiter(new PagePool(BLOCK), BLOCK, Duration.ZERO, () -> now);

    assertThat(IntStream.range(0, 100).filter(i -> buffer.admitsToCache(BLOCK, 2))).hasSize(64);
    assertThat(buffer.admitsToCache(BLOCK - 1, 2)).as("a smaller block").isTrue();
    assertThat(buffer.admitsToCache(BLOCK, 8)).as("a larger host").isTrue();
    now += PAUSE;
    assertThat(buffer.admitsToCache(BLOCK, 2)).as("after the save").isTrue();
  }

  @Test
  void a_slow_writer_is_no_save() {
    assertThat(journal(100, PAUSE)).isZero();
  }

  @Test
  void an_endless_writer_delays_uploads_only_once() {
    assertThat(journal(1000, PAUSE / 2)).isEqualTo(100 - 15);
    now += PAUSE;
    assertThat(journal(16, 1)).isEqualTo(1);
  }
}
