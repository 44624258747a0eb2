package io.curvefs.cache.memcached;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.Test;

class ReconnectBackoffTest {
  private static final long SECOND = 1_000_000_000;

  private final ReconnectBackoff backoff = new ReconnectBackoff(Duration.ofSeconds(1));
  private long now = Long.MAX_VALUE - 5 * SECOND; // the clock's numbers may wrap

  /** The pause after the server has returned, served for so long, and was lost. */
  private long pauseAfter(long secondsServed) {
    backoff.recordRecovery(now);
    now += secondsServed * SECOND;
    backoff.recordFailure(now);
    return backoff.nextDelay().toSeconds();
  }

  @Test
  void it_doubles_with_each_loss_soon_after_a_return_up_to_a_minute() {
    assertThat(backoff.nextDelay()).isEqualTo(Duration.ofSeconds(1));
    for (long pause : new long[] {1, 2, 4, 8, 16, 32, 64, 64, 64}) {
      assertThat(pauseAfter(3)).isEqualTo(pause);
    }
  }

  @Test
  void it_is_short_again_after_good_service() {
    for (int i = 0; i < 5; i++) {
      pauseAfter(0);
    }
    assertThat(pauseAfter(64)).isEqualTo(1);
    assertThat(pauseAfter(63)).isEqualTo(2);
  }

  @Test
  void a_server_that_stays_away_is_tried_as_often_as_before() {
    pauseAfter(0);
    pauseAfter(0);
    for (int i = 0; i < 10; i++) {
      backoff.recordFailure(now);
      assertThat(backoff.nextDelay().toSeconds()).isEqualTo(2);
    }
  }
}
