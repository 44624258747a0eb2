package io.curvefs.client.trash;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Instant;
import org.junit.jupiter.api.Test;

class DeletionTimesTest {
  private static DeletionTimes of(long... millis) {
    DeletionTimes times = new DeletionTimes();
    for (long time : millis) {
      times.add(Instant.ofEpochMilli(time));
    }
    return times;
  }

  @Test
  void deletions_without_a_pause_are_one_removal() {
    assertThat(of().lastRemoval()).isEmpty();
    assertThat(of(10_900, 11_800, 12_001, 13_001).lastRemoval()).isEmpty();
  }

  @Test
  void the_last_removal_begins_after_the_last_pause() {
    assertThat(of(1_000, 21_999, 10_000, 19_899, 20_900, 21_500).lastRemoval())
        .contains(new DeletionTimes.LastRemoval(Instant.ofEpochSecond(20), 3));
  }
}
