package io.curvefs.cache.tier;

import static io.curvefs.cache.tier.SaveAdmission.BACKOFF;
import static io.curvefs.cache.tier.SaveAdmission.PAUSE;
import static io.curvefs.cache.tier.SaveAdmission.QUEUED_BYTES_MAX;
import static io.curvefs.cache.tier.SaveAdmission.SAVE_BLOCKS_MIN;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.SliceBlockId;
import java.time.Duration;
import org.junit.jupiter.api.Test;

class SaveAdmissionTest {
  private static final Duration BLOCK_TIME = Duration.ofMillis(10);
  private static final int BACKOFF_BLOCKS = (int) BACKOFF.dividedBy(BLOCK_TIME);

  private long now = -Duration.ofDays(1).toNanos();
  private boolean cpuIsShort;
  private final SaveAdmission admission = new SaveAdmission(() -> cpuIsShort, () -> now);

  /** Returns how many of the blocks are admitted. */
  private int save(int blocks, int length, long queuedBytes) {
    int admitted = 0;
    for (int i = 0; i < blocks; i++) {
      now += BLOCK_TIME.toNanos();
      admitted += admission.admits(new SliceBlockId(i, 0, length), queuedBytes) ? 1 : 0;
    }
    return admitted;
  }

  private int save(int blocks, long queuedBytes) {
    return save(blocks, SliceBlockId.BYTES_MAX, queuedBytes);
  }

  @Test
  void a_host_with_spare_capacity_caches_the_whole_save() {
    assertThat(save(1000, QUEUED_BYTES_MAX)).isEqualTo(1000);
  }

  @Test
  void a_busy_host_caches_small_files_and_the_beginning_of_each_save() {
    cpuIsShort = true;
    assertThat(save(1000, 0)).isEqualTo(SAVE_BLOCKS_MIN);
    assertThat(save(10, 1 << 20, 0)).isEqualTo(10);
    now += PAUSE.toNanos();
    assertThat(save(1000, 0)).isEqualTo(SAVE_BLOCKS_MIN);
  }

  @Test
  void a_disk_that_fell_behind_gets_nothing_during_the_backoff() {
    save(100, 0);
    assertThat(save(1, QUEUED_BYTES_MAX + 1)).isZero();
    assertThat(save(BACKOFF_BLOCKS - 1, 0)).isZero();
    assertThat(save(100, 0)).isEqualTo(100);
  }

  @Test
  void a_shortage_during_one_save_does_not_affect_the_next() {
    save(100, QUEUED_BYTES_MAX + 1);
    now += PAUSE.toNanos();
    assertThat(save(100, 0)).isEqualTo(100);
  }
}
