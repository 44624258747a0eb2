package io.curvefs.slice;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.FileSpan;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class FileSpansTest {
  private final FileSpans spans = new FileSpans();

  @Test
  void ranges_that_touch_are_joined_and_empty_ones_are_ignored() {
    spans.add(FileSpans.of(21, 30));
    spans.add(FileSpans.of(10, 20));
    spans.add(FileSpans.of(0, 10));
    spans.add(FileSpans.of(22, 25));
    spans.add(FileSpans.of(50, 40));

    assertThat(spans.toList()).containsExactly(FileSpans.of(0, 20), FileSpans.of(21, 30));
  }

  @Test
  void too_many_ranges_lose_their_smallest_gaps_and_stay_covered() {
    List<FileSpan> added = new ArrayList<>(List.of(FileSpans.of(1L << 50, Long.MAX_VALUE)));
    for (long i = 0; i < 2000; i++) {
      added.add(FileSpans.of(i * i * 100, i * i * 100 + 10));
    }
    added.forEach(spans::add);

    List<FileSpan> joined = spans.toList();

    assertThat(joined).hasSizeLessThanOrEqualTo(256).endsWith(added.get(0));
    assertThat(added)
        .allMatch(span -> joined.stream().anyMatch(all -> FileSpans.around(all, span).equals(all)));
  }

  @Test
  void ranges_overlap_only_if_they_share_a_byte() {
    assertThat(FileSpans.overlap(FileSpans.of(0, 10), FileSpans.of(9, 20))).isTrue();
    assertThat(FileSpans.overlap(FileSpans.of(0, 10), FileSpans.of(10, 20))).isFalse();
    assertThat(FileSpans.overlap(FileSpans.ALL, FileSpans.of(5, 5))).isFalse();
  }

  @Test
  void an_empty_range_does_not_extend_another() {
    assertThat(FileSpans.around(FileSpans.of(0, 0), FileSpans.of(7, 9)))
        .isEqualTo(FileSpans.of(7, 9));
    assertThat(FileSpans.around(FileSpans.of(1, 2), FileSpans.of(7, 9)))
        .isEqualTo(FileSpans.of(1, 9));
  }
}
