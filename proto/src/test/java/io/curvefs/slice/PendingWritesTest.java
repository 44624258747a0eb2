package io.curvefs.slice;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.JournalMark;
import io.curvefs.proto.MarkStep;
import io.curvefs.proto.PendingWrite;
import java.util.List;
import org.junit.jupiter.api.Test;

class PendingWritesTest {
  private static PendingWrite mark(long writer, long... stepVersions) {
    PendingWrite.Builder mark = PendingWrite.newBuilder().setWriter(writer).setSequence(9);
    for (long version : stepVersions) {
      mark.addSteps(MarkStep.newBuilder().setVersion(version));
    }
    return mark.build();
  }

  @Test
  void the_only_mark_is_uncontested_while_it_is_the_latest_change() {
    assertThat(PendingWrites.uncontested(List.of(mark(7, 4)), 4))
        .isEqualTo(JournalMark.newBuilder().setWriter(7).setSequence(9).build());
    assertThat(PendingWrites.uncontested(List.of(mark(7, 4)), 5)).isNull();
  }

  @Test
  void a_mark_is_contested_by_another_mark_and_by_a_change_between_its_steps() {
    assertThat(PendingWrites.uncontested(List.of(mark(7, 4), mark(8, 3)), 4)).isNull();
    assertThat(PendingWrites.uncontested(List.of(mark(7, 2, 4)), 4)).isNull();
  }

  @Test
  void a_file_without_a_mark_or_with_one_of_an_older_format_has_no_uncontested_mark() {
    assertThat(PendingWrites.uncontested(List.of(), 0)).isNull();
    assertThat(PendingWrites.uncontested(List.of(mark(7)), 0)).isNull();
  }
}
