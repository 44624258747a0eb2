package io.curvefs.client.vfs;

import static io.curvefs.client.vfs.StaleLengthGuard.ACTIVE_NANOS;
import static io.curvefs.client.vfs.StaleLengthGuard.QUIET_NANOS;
import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class StaleLengthGuardTest {
  private static final long BEFORE_THE_LOSS = -1;

  private final StaleLengthGuard guard = new StaleLengthGuard(0);

  private boolean retriesAt(long time) {
    return guard.mustRetry(BEFORE_THE_LOSS, time, time);
  }

  @Test
  void the_quiet_period_starts_with_the_first_read_and_again_after_a_failed_write() {
    assertThat(retriesAt(5 * QUIET_NANOS)).isTrue();
    assertThat(retriesAt(6 * QUIET_NANOS - 1)).isTrue();
    assertThat(retriesAt(6 * QUIET_NANOS)).isFalse();

    guard.onWriteFailed(7 * QUIET_NANOS);
    assertThat(retriesAt(9 * QUIET_NANOS)).isTrue();
    assertThat(retriesAt(10 * QUIET_NANOS)).isFalse();
  }

  @Test
  void a_slow_read_that_started_in_the_quiet_period_is_retried() {
    assertThat(retriesAt(0)).isTrue();
    assertThat(guard.mustRetry(BEFORE_THE_LOSS, 1, 3 * QUIET_NANOS)).isTrue();
  }

  @Test
  void a_later_open_is_affected_only_by_a_later_failed_write() {
    long opened = 2 * QUIET_NANOS;
    assertThat(guard.mustRetry(opened, opened, opened)).isFalse();
    guard.onWriteFailed(opened + 1);
    assertThat(guard.mustRetry(opened, opened, opened + 2)).isTrue();
  }

  @Test
  void writes_that_keep_failing_do_not_block_readers_forever() {
    guard.onWriteFailed(ACTIVE_NANOS);
    assertThat(retriesAt(ACTIVE_NANOS + 1)).isFalse();
  }
}
