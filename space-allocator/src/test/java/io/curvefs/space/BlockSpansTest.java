package io.curvefs.space;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class BlockSpansTest {
  private static final BlockSpans SPANS =
      BlockSpans.of(List.of(span(30, 31), span(10, 12), span(11, 14), span(15, 16), span(50, 60)));

  private static BlockSpans.Span span(long from, long to) {
    return new BlockSpans.Span(from, to);
  }

  @Test
  void a_range_overlaps_only_if_it_shares_a_block() {
    assertThat(LongStream.range(0, 32).filter(block -> SPANS.overlaps(block, 1)))
        .containsExactly(10L, 11L, 12L, 13L, 15L, 30L);
    assertThat(SPANS.overlaps(16, 14)).isFalse();
    assertThat(SPANS.overlaps(16, 15)).isTrue();
    assertThat(SPANS.overlaps(60, 100)).isFalse();
  }

  @Test
  void the_smallest_gaps_close_first() {
    assertThat(SPANS.coarsened(3).spans())
        .containsExactly(span(10, 16), span(30, 31), span(50, 60));
    assertThat(SPANS.coarsened(1).spans()).containsExactly(span(10, 60));
  }

  @Test
  void the_stored_form_is_frozen() {
    assertThat(SPANS.toDeltas()).containsExactly(10L, 4L, 1L, 1L, 14L, 1L, 19L, 10L);
    assertThat(BlockSpans.fromDeltas(SPANS.toDeltas()).spans()).isEqualTo(SPANS.spans());
  }
}
