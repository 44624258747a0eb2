package io.curvefs.e2e.ageing;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class SamplesTest {
  /** Returns one sample a minute. */
  private static Samples of(long... rows) {
    return new Samples(
        IntStream.range(0, rows.length)
            .mapToObj(i -> Map.of(Samples.SECONDS, 60L * i, "rows", rows[i]))
            .toList());
  }

  @Test
  void a_leak_is_growth_even_if_it_is_slow_or_noisy() {
    assertThat(of(5, 5, 5, 6, 6, 6, 7, 7, 7).grows("rows")).isTrue();
    assertThat(of(1, 4, 3, 4, 90, 6, 9, 8, 9).grows("rows")).isTrue();
  }

  @Test
  void a_step_or_a_late_backlog_is_not_growth() {
    assertThat(of(5, 5, 5, 5, 8, 8, 8, 8, 8).grows("rows")).isFalse();
    assertThat(of(5, 5, 5, 5, 6, 7, 5, 80, 90).grows("rows")).isFalse();
  }

  @Test
  void a_step_ends_higher_but_a_late_backlog_does_not() {
    assertThat(of(5, 5, 5, 6, 6, 6).endsHigher("rows")).isTrue();
    assertThat(of(5, 5, 5, 5, 5, 90).endsHigher("rows")).isFalse();
  }

  @Test
  void the_slope_omits_the_warm_up() {
    assertThat(of(0, 100, 102, 104).afterWarmUp().slopePerHour("rows")).isEqualTo(120);
  }
}
