package io.curvefs.cli.quota;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.id.InodeId;
import io.curvefs.proto.QuotaUse;
import java.io.IOException;
import java.util.Map;
import java.util.function.IntPredicate;
import java.util.function.IntUnaryOperator;
import org.junit.jupiter.api.Test;

/** When a count is taken to be over. */
class QuotaCountWaiterTest {
  private int looks;

  /** Both by the number of the look, from 1. */
  private void await(IntUnaryOperator inodes, IntPredicate isRecounting) throws IOException {
    QuotaCountWaiter.await(
        () -> {
          looks++;
          QuotaUse use = QuotaUse.newBuilder().setInodes(inodes.applyAsInt(looks)).build();
          return new QuotaClient.QuotaUsageReport(
              Map.of(InodeId.ROOT, use), isRecounting.test(looks));
        },
        uses -> {});
  }

  @Test
  void a_look_that_misses_the_work_between_two_groups_does_not_end_the_wait() throws IOException {
    await(look -> Math.min(look, 5), look -> look == 1 || look == 3);

    assertThat(looks).isEqualTo(6);
  }

  @Test
  void sums_that_writers_keep_changing_are_not_waited_for() throws IOException {
    await(look -> look, look -> false);

    assertThat(looks).isEqualTo(QuotaCountWaiter.IDLE_POLLS_MAX + 1);
  }

  @Test
  void a_count_may_take_long_but_not_stand_still() {
    assertThatThrownBy(() -> await(look -> Math.min(look, 5000), look -> true))
        .hasMessageContaining("still counting");

    assertThat(looks).isEqualTo(5000 + QuotaCountWaiter.STALLED_POLLS_MAX);
  }
}
