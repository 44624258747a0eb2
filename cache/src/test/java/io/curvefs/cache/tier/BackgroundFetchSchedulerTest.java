package io.curvefs.cache.tier;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.SliceBlockId;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.function.IntToLongFunction;
import org.junit.jupiter.api.Test;

class BackgroundFetchSchedulerTest {
  private static final long MILLI = 1_000_000;

  private BackgroundFetchScheduler scheduler = new BackgroundFetchScheduler(4096, 128);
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
      scheduler.recordMiss(id);
      scheduler.recordDownload(id, number * nanos, (number + 1) * nanos);
      scheduler.done(id);
    }
  }

  /** Completes hits whose latency follows from the number in flight. */
  private void hit(int count, long usefulBytesMax, IntToLongFunction nanos) {
    for (int i = 0; i < count; i++) {
      long latency = nanos.applyAsLong(inFlight.size());
      SliceBlockId id = inFlight.remove();
      scheduler.recordHit(id, 0, latency, usefulBytesMax);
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

  @Test
  void on_two_cores_small_blocks_do_not_queue_for_the_cpu() {
    scheduler = new BackgroundFetchScheduler(256, 2);
    submit(4000, 1000);
    for (int i = 0; i < 3000; i++) {
      long nanos = Math.max(30, inFlight.size()) * MILLI; // the cores finish 1,000 a second
      SliceBlockId id = inFlight.remove();
      scheduler.recordDownload(id, 0, nanos);
      scheduler.done(id);
      assertThat(inFlight).hasSizeBetween(16, 100);
    }
  }

  @Test
  void on_two_cores_a_distant_store_still_gets_hundreds_of_small_requests() {
    scheduler = new BackgroundFetchScheduler(256, 2);
    submit(4000, 1000);
    for (int i = 0; i < 3; i++) {
      roundTrip(i, 300 * MILLI);
    }
    assertThat(inFlight).hasSize(256);
  }

  @Test
  void small_blocks_grow_a_window_of_their_own_to_thirty_thousand_a_second() {
    submit(10_000, 100 << 10);
    for (int i = 0; i < 2; i++) {
      roundTrip(i, 30 * MILLI);
    }
    assertThat(inFlight).hasSizeBetween(900, 2048);
    assertThat(scheduler.windowBytes()).isEqualTo(8L * SliceBlockId.BYTES_MAX);
  }

  @Test
  void quick_reads_of_tiny_files_do_not_widen_the_window_of_a_later_warmup() {
    for (int i = 0; i < 100; i++) {
      scheduler.recordDownload(new SliceBlockId(1, i, 100), 0, 30 * MILLI);
    }
    submit(1000, 1 << 20);
    assertThat(inFlight).hasSize(32);
  }

  @Test
  void small_blocks_do_not_flood_a_link_that_they_fill() {
    submit(100_000, 100 << 10);
    for (int i = 0; i < 50_000; i++) {
      long nanos = inFlight.size() * 8 * MILLI; // 100 Mbit/s
      SliceBlockId id = inFlight.remove();
      scheduler.recordDownload(id, 0, nanos);
      scheduler.done(id);
      assertThat(inFlight.size()).isLessThan(400);
    }
  }

  @Test
  void on_a_slow_link_few_small_blocks_are_in_flight() {
    submit(1000, 100 << 10);
    roundTrip(0, 30_000 * MILLI);
    assertThat(inFlight).hasSize(16);
  }

  @Test
  void hits_widen_the_window_until_a_block_must_be_downloaded() {
    submit(1000, SliceBlockId.BYTES_MAX);
    hit(100, 1 << 30, loads -> 7 * MILLI);
    assertThat(inFlight).hasSize(64);

    scheduler.recordMiss(inFlight.element());
    assertThat(scheduler.windowBytes()).isEqualTo(8L * SliceBlockId.BYTES_MAX);
  }

  @Test
  void hits_widen_the_window_only_as_far_as_their_cache_delivers() {
    submit(1000, SliceBlockId.BYTES_MAX);
    hit(100, 16 << 20, loads -> 7 * MILLI);
    assertThat(inFlight).hasSize(8);
    hit(100, 64 << 20, loads -> 7 * MILLI);
    assertThat(inFlight).hasSize(16);
  }

  @Test
  void hits_do_not_flood_a_link_that_they_fill() {
    submit(1000, SliceBlockId.BYTES_MAX);
    hit(500, 1 << 30, loads -> loads * 100 * MILLI);
    assertThat(inFlight).hasSizeLessThan(24);
  }
}
