package io.curvefs.client.control;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.file.WriteBackBacklogStats;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import org.junit.jupiter.api.Test;

class BacklogStatusFormatTest {
  private static WriteBackBacklogStats usage(List<String> damaged) {
    return new WriteBackBacklogStats(2, 3, 4, 5, 6, Duration.ZERO, 0, 0, "/journal", null, damaged);
  }

  @Test
  void what_was_damaged_is_told_with_what_waits() {
    assertThat(BacklogStatusFormat.parse(BacklogStatusFormat.of(usage(List.of()))))
        .contains(new MountControlClient.BacklogStatus(2, 4, "/journal", "", List.of()));
    assertThat(
            BacklogStatusFormat.parse(BacklogStatusFormat.of(usage(List.of("one\ntwo", "three")))))
        .contains(
            new MountControlClient.BacklogStatus(
                2, 4, "/journal", "", List.of("one two", "three")));
  }

  @Test
  void more_than_an_attribute_holds_is_left_out() {
    String text = BacklogStatusFormat.of(usage(Collections.nCopies(10_000, "x".repeat(800))));
    assertThat(text.length()).isLessThan(64 << 10);
  }
}
