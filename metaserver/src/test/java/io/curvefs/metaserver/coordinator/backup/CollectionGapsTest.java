package io.curvefs.metaserver.coordinator.backup;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class CollectionGapsTest {
  private final CollectionGaps gaps = new CollectionGaps(0);

  private boolean admits(int second, Long... holds) {
    long now = TimeUnit.SECONDS.toNanos(second);
    gaps.observe(now, List.of(holds));
    return gaps.admits(now, List.of(holds));
  }

  @Test
  void overlapping_snapshots_must_leave_a_gap_but_a_long_one_delays_nobody() {
    assertThat(admits(10, 1L)).isTrue();
    assertThat(admits(3000, 1L, 2L)).isTrue();
    assertThat(admits(3010, 2L)).isFalse();
    assertThat(admits(3039)).isFalse();
    assertThat(admits(3040)).isTrue();
    assertThat(admits(3041, 3L)).isTrue();
  }
}
