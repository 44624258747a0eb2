package io.curvefs.cache.tier;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.SliceBlockId;
import java.util.ArrayDeque;
import java.util.Deque;
import org.junit.jupiter.api.Test;

class BackgroundFetchSchedulerTest {
  private static final long MILLI = 1_000_000;

  private final BackgroundFetchScheduler scheduler = new BackgroundFetchScheduler(4096);
  private final Deque<SliceBlockId> inFlight = new ArrayDeque<>();

  private void submit(int count, int bytes) {
    for (int i = 0; i < count; i++) {
      SliceBlockId id = new SliceBlockId(i, 0, bytes);
      scheduler.submit(id, () -> inFlight.add(id));
    }
  }

  private void roundTrip(int number, long nanos) {
    for (int left = inFlight.size(); left > 0; left--) {
      SliceBlockId id = inFlight.remove();
      scheduler.recordLatency(id, number * nanos, (number + 1) * nanos);
      scheduler.done(id);
    }
  }

  @Test
  void on_a_fast_link_hundreds_of_blocks_are_in_flight_after_a_few_round_trips() {
    submit(10_000, SliceBlockId.BYTES_MAX);
    assertThat(inFlight).hasSize(8);
    for (int i = 0; i < 4; i++) {
      roundTrip(i, 100 * MILLI);
    }
    assertThat(inFlight).hasSizeGreaterThan(256);
  }

  @Test
  void on_a_slow_link_one_block_is_in_flight() {
    submit(100, SliceBlockId.BYTES_MAX);
    roundTrip(0, 30_000 * MILLI);
    assertThat(inFlight).hasSize(1);
  }

  @Test
  void more_small_blocks_than_large_ones_are_in_flight() {
    submit(1000, 100_000);
    assertThat(inFlight).hasSize(128);
  }
}
