package io.curvefs.cache.disk;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.Test;

class RecentMaximumTest {
  @Test
  void the_largest_value_holds_until_it_was_not_seen_for_long() {
    RecentMaximum lately = new RecentMaximum(Duration.ofSeconds(10));
    assertThat(lately.update(5, 1_000)).isEqualTo(5);
    assertThat(lately.update(5, 4_000)).isEqualTo(5);
    assertThat(lately.update(3, 14_000)).isEqualTo(5);
    assertThat(lately.update(3, 14_001)).isEqualTo(3);
    assertThat(lately.update(4, 14_002)).isEqualTo(4);
  }
}
