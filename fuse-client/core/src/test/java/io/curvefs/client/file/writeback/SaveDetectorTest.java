package io.curvefs.client.file.writeback;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.Test;

class SaveDetectorTest {
  private static final int BLOCK = 4 << 20;
  private static final long PAUSE = SaveDetector.PAUSE.toNanos();

  private final SaveDetector saves = new SaveDetector(SaveDetector.PAUSE.multipliedBy(50));
  private long now = -Duration.ofDays(1).toNanos();

  /** Returns after how many of the blocks a save was in progress. */
  private int journal(int blocks, long intervalNanos) {
    int saving = 0;
    for (int i = 0; i < blocks; i++) {
      now += intervalNanos;
      saves.onJournaled(BLOCK, now);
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
