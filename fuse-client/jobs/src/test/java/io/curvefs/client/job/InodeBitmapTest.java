package io.curvefs.client.job;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class InodeBitmapTest {
  private static LongStream scatteredIds() {
    return LongStream.rangeClosed(1, 100_010).map(word -> word * Long.SIZE);
  }

  @Test
  void an_exact_set_keeps_every_id() {
    AtomicLong bytes = new AtomicLong();
    InodeBitmap set = InodeBitmap.exact(bytes::addAndGet);
    assertThat(scatteredIds().allMatch(set::add)).isTrue();
    assertThat(scatteredIds().noneMatch(set::add)).isTrue();
    assertThat(bytes).hasValue(100_010L * InodeBitmap.WORD_BYTES);
  }

  @Test
  void a_full_bounded_set_keeps_only_ids_that_need_no_more_memory() {
    JobReservation none = new JobBudget(0, 1).newReservation(0, 0, 0);
    InodeBitmap set = InodeBitmap.bounded(none.allowance(100_000L * InodeBitmap.WORD_BYTES));
    assertThat(scatteredIds().allMatch(set::add)).isTrue();
    assertThat(scatteredIds().filter(set::contains).count()).isEqualTo(100_000);
    assertThat(set.add(Long.SIZE + 1)).isTrue();
    assertThat(set.contains(Long.SIZE + 1)).isTrue();
  }
}
