package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class PathWalkClockTest {
  private static final long TICK = 500_000_000;
  private static final long RECOVERY_TICKS = PathWalkClock.RECOVERY.toNanos() / TICK;

  private final AtomicLong now = new AtomicLong(Long.MAX_VALUE - 5 * TICK); // wraps around
  private final PathWalkClock clock = new PathWalkClock(now::get);

  private void idle(long ticks) {
    for (long i = 0; i < ticks; i++) {
      clock.observe(now.addAndGet(TICK));
    }
  }

  @Test
  void follows_real_time_while_requests_are_fast() {
    for (int i = 0; i < 20; i++) {
      now.addAndGet(TICK);
      assertThat(clock.nanos()).isEqualTo(now.get());
      clock.observe(now.get() - TICK / 2);
      assertThat(clock.nanos()).isEqualTo(now.get());
    }
  }

  @Test
  void stays_at_the_start_of_a_stalled_request_until_the_walk_has_had_time_to_end() {
    idle(1);
    long began = now.get();
    for (int i = 0; i < 100; i++) {
      now.addAndGet(TICK);
      clock.observe(began);
    }
    idle(RECOVERY_TICKS);
    assertThat(clock.nanos()).isEqualTo(began);

    idle(1);
    assertThat(clock.nanos()).isEqualTo(now.get());
  }

  @Test
  void does_not_jump_after_a_pause_whichever_thread_resumes_first() {
    idle(1);
    long pausedAt = now.getAndAdd(100 * TICK);
    assertThat(clock.nanos()).isEqualTo(pausedAt + TICK);

    clock.observe(now.get());
    assertThat(clock.nanos()).isEqualTo(pausedAt);

    idle(RECOVERY_TICKS + 1);
    assertThat(clock.nanos()).isEqualTo(now.get());
  }

  @Test
  void lags_by_a_bounded_time_if_some_request_is_always_slow() {
    for (int i = 0; i < 1000; i++) {
      clock.observe(now.addAndGet(TICK) - 2 * TICK);
    }
    assertThat(now.get() - clock.nanos()).isEqualTo((RECOVERY_TICKS + 2) * TICK);
  }
}
