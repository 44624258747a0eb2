package io.curvefs.cache.memcached;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.Test;

class ReadPaceTest {
  private static final long MILLI = 1_000_000;
  private static final long BEGIN = Long.MAX_VALUE - 50 * MILLI; // the clock's numbers may wrap

  private final SlowMemcachedDetector pace =
      new SlowMemcachedDetector(Duration.ofMillis(10), Duration.ofMillis(40));
  private long now;

  /** An answer that was asked for when the one before had come. */
  private boolean answeredAfter(long millis, boolean hit) {
    long asked = now;
    now += millis;
    return answered(asked, now, 0, hit);
  }

  private boolean answered(long asked, long now, long bytes, boolean hit) {
    return pace.recordResponse(BEGIN + asked * MILLI, BEGIN + now * MILLI, bytes, hit);
  }

  @Test
  void answers_that_have_cost_too_much_time_show_it_however_many_there_were() {
    for (int spell = 0; spell < 3; spell++) {
      assertThat(answeredAfter(30, true)).isFalse();
      assertThat(answeredAfter(30, false)).isTrue();
      assertThat(answeredAfter(50, true)).isTrue();
    }
  }

  @Test
  void a_quick_answer_now_and_then_does_not_hide_it() {
    assertThat(answeredAfter(30, true)).isFalse();
    assertThat(answeredAfter(0, true)).isFalse();
    assertThat(answeredAfter(30, true)).isFalse();
    assertThat(answeredAfter(0, true)).isFalse();
    assertThat(answeredAfter(30, true)).isTrue();
  }

  @Test
  void a_slow_answer_now_and_then_costs_less_than_the_quick_ones_save() {
    for (int i = 0; i < 100; i++) {
      assertThat(answeredAfter(i % 4 == 0 ? 40 : 0, true)).isFalse();
    }
  }

  @Test
  void that_something_is_missing_proves_no_quickness() {
    for (int i = 0; i < 2; i++) {
      assertThat(answeredAfter(29, true)).isFalse();
      for (int miss = 0; miss < 10; miss++) {
        assertThat(answeredAfter(0, false)).isFalse();
      }
    }
    assertThat(answeredAfter(29, true)).isTrue();
  }

  @Test
  void a_pause_counts_once_however_many_wait_in_it() {
    for (int reader = 0; reader < 40; reader++) {
      assertThat(answered(reader, 45 + reader, 0, true)).isFalse();
    }
  }

  @Test
  void what_is_on_its_way_has_time_to_come() {
    for (int i = 0; i < 10; i++) {
      assertThat(answered(i * 2000, i * 2000 + 1010, 8 << 20, true)).isFalse();
    }
    assertThat(pace.isQuick(1010 * MILLI, 8 << 20)).isTrue();
    assertThat(pace.isQuick(1011 * MILLI, 8 << 20)).isFalse();
  }
}
