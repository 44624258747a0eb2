package io.curvefs.runtime.flow;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Comparator;
import java.util.PriorityQueue;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class AdaptiveConcurrencyLimitTest {
  private static final long MILLI = 1_000_000;

  private final AdaptiveConcurrencyLimit limit = new AdaptiveConcurrencyLimit(4096);
  private final PriorityQueue<Transfer> inFlight =
      new PriorityQueue<>(Comparator.comparingLong(Transfer::ends));
  private long now;
  private long linkFree;

  private record Transfer(long began, long ends) {}

  /** Simulates a link that carries one transfer after the other, and returns the last limit. */
  private int run(long latencyMillis, double transfersPerSecond, int transfers) {
    for (int i = 0; i < transfers; i++) {
      while (inFlight.size() < limit.limit()) {
        linkFree = Math.max(linkFree, now) + (long) (1e9 / transfersPerSecond);
        inFlight.add(new Transfer(now, linkFree + latencyMillis * MILLI));
      }
      Transfer next = inFlight.remove();
      now = next.ends;
      limit.completed(next.began, now, true);
    }
    return limit.limit();
  }

  @ParameterizedTest
  @CsvSource({"70, 300", "240, 300", "70, 3000", "150, 3000"})
  void it_settles_just_above_the_bandwidth_delay_product(long latencyMillis, int perSecond) {
    int product = (int) (latencyMillis * perSecond / 1000);
    assertThat(run(latencyMillis, perSecond, 20_000)).isBetween(product, 4 * product);
  }

  @Test
  void it_follows_a_latency_that_rises() {
    run(70, 300, 2_000);
    assertThat(run(500, 300, 5_000)).isBetween(150, 600);
  }

  @Test
  void on_a_slow_link_transfers_take_turns_and_it_recovers_afterwards() {
    assertThat(run(30, 0.03, 20)).isEqualTo(1);
    assertThat(run(70, 300, 2_000)).isGreaterThan(20);
  }

  @Test
  void it_does_not_grow_while_nothing_waits() {
    for (int i = 0; i < 1000; i++) {
      limit.completed(i * MILLI, (i + 70) * MILLI, false);
    }
    assertThat(limit.limit()).isEqualTo(4 * AdaptiveConcurrencyLimit.INITIAL);
  }
}
