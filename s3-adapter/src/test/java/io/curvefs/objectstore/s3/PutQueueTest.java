package io.curvefs.objectstore.s3;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class PutQueueTest {
  private static final long BLOCK = 4L << 20;
  private static final Duration BOUND = Duration.ofSeconds(60);
  private static final ObjectStoreException SILENT =
      new ObjectStoreException(Kind.UNREACHABLE, "nobody answers");

  private final List<TestPut> sent = new ArrayList<>();
  private final List<TestPut> givenUp = new ArrayList<>();
  private long now;
  private final PutQueue queue = new PutQueue(4096, BOUND, () -> now);

  private final class TestPut implements PutQueue.PutTask {
    private final long bytes;

    TestPut(long bytes) {
      this.bytes = bytes;
    }

    @Override
    public long bytes() {
      return bytes;
    }

    @Override
    public void send() {
      sent.add(this);
    }

    @Override
    public void abort(ObjectStoreException failure) {
      givenUp.add(this);
    }
  }

  private List<TestPut> add(int count, long bytes) {
    List<TestPut> puts = IntStream.range(0, count).mapToObj(i -> new TestPut(bytes)).toList();
    puts.forEach(queue::add);
    return puts;
  }

  private void done(TestPut put, Duration after, @Nullable ObjectStoreException failure) {
    now += after.toNanos();
    queue.done(put, failure);
  }

  /** Completes the puts in flight together, after as long as the link takes for them. */
  private int roundTrip(Duration latency, long bytesPerSecond) {
    List<TestPut> inFlight = List.copyOf(sent);
    sent.clear();
    long bytes = inFlight.stream().mapToLong(TestPut::bytes).sum();
    now += Math.max(latency.toNanos(), (long) (1e9 * (double) bytes / (double) bytesPerSecond));
    inFlight.forEach(put -> queue.done(put, null));
    return inFlight.size();
  }

  private List<Integer> roundTrips(int count, Duration latency, long bytesPerSecond) {
    return IntStream.range(0, count).mapToObj(i -> roundTrip(latency, bytesPerSecond)).toList();
  }

  @Test
  void a_distant_fast_store_has_hundreds_of_blocks_in_flight_within_a_few_round_trips() {
    add(5000, BLOCK);
    List<Integer> inFlight = roundTrips(8, Duration.ofMillis(200), 12_500_000_000L);
    assertThat(inFlight.subList(0, 2)).containsExactly(1, 26);
    assertThat(inFlight.get(7)).isGreaterThan(500);
    assertThat(queue.windowBytes()).isEqualTo(sent.size() * BLOCK);
  }

  @Test
  void a_saturated_link_keeps_the_window_near_bandwidth_times_latency() {
    add(20_000, BLOCK);
    List<Integer> inFlight = roundTrips(60, Duration.ofMillis(100), 300 * BLOCK); // 30 blocks
    assertThat(inFlight.subList(20, 60)).allSatisfy(count -> assertThat(count).isBetween(25, 120));
  }

  @Test
  void a_window_that_is_not_used_does_not_grow() {
    for (int i = 0; i < 50; i++) {
      add(2, BLOCK);
      roundTrips(2, Duration.ofMillis(100), Long.MAX_VALUE);
    }
    assertThat(queue.windowBytes()).isEqualTo(32L * BLOCK);
  }

  @Test
  void on_a_thin_line_one_block_is_under_way() {
    List<TestPut> puts = add(100, BLOCK);
    for (int i = 0; i < 6; i++) {
      done(puts.get(i), Duration.ofMillis(100), null);
    }
    int sentWhileFast = sent.size();
    assertThat(sentWhileFast).isGreaterThanOrEqualTo(13);
    for (int i = 6; i < 40; i++) {
      done(puts.get(i), Duration.ofSeconds(11), null);
      assertThat(sent).isEqualTo(puts.subList(0, Math.max(sentWhileFast, i + 2)));
    }
  }

  @Test
  void a_straggler_that_later_puts_have_overtaken_keeps_the_window() {
    add(5000, BLOCK);
    roundTrips(3, Duration.ofMillis(100), Long.MAX_VALUE);
    TestPut straggler = sent.remove(0);
    roundTrips(2, Duration.ofMillis(100), Long.MAX_VALUE);
    long window = queue.windowBytes();
    done(straggler, Duration.ofSeconds(21), null);
    assertThat(queue.windowBytes()).isGreaterThanOrEqualTo(window);
  }

  @Test
  void a_link_that_is_slow_from_the_start_never_has_more_than_two_blocks_in_flight() {
    add(100, BLOCK);
    assertThat(roundTrips(30, Duration.ofMillis(100), 1_000_000)).isSubsetOf(1, 2);
  }

  @Test
  void small_puts_begin_with_64_in_flight_and_grow_with_demand() {
    add(10_000, 4096);
    List<Integer> inFlight = roundTrips(3, Duration.ofMillis(100), Long.MAX_VALUE);
    assertThat(inFlight.get(0)).isEqualTo(64);
    assertThat(inFlight.get(2)).isBetween(1000, 2048);
  }

  @Test
  void a_small_put_overtakes_queued_blocks_and_one_that_is_too_large_goes_alone() {
    TestPut huge = add(1, 1L << 30).get(0);
    add(1000, BLOCK);
    TestPut small = add(1, 4096).get(0);
    assertThat(sent).containsExactly(huge, small);
  }

  @Test
  void who_has_waited_through_an_outage_fails_with_those_that_were_sent() {
    List<TestPut> early = add(4, BLOCK);
    now += Duration.ofSeconds(40).toNanos();
    List<TestPut> late = add(2, BLOCK);
    done(early.get(0), Duration.ofSeconds(20), SILENT);

    assertThat(givenUp).isEqualTo(early.subList(1, 4));
    assertThat(sent).containsExactly(early.get(0), late.get(0));
  }

  @Test
  void who_waits_while_others_get_through_waits_on() {
    List<TestPut> puts = add(4, BLOCK);
    done(puts.get(0), Duration.ofSeconds(50), null);
    done(puts.get(1), Duration.ofSeconds(10), SILENT);

    assertThat(givenUp).isEmpty();
    assertThat(sent).isEqualTo(puts.subList(0, 3));
  }

  @Test
  void a_failure_of_one_put_alone_is_its_own() {
    List<TestPut> puts = add(4, BLOCK);
    done(
        puts.get(0),
        Duration.ofSeconds(50),
        new ObjectStoreException(Kind.ACCESS_DENIED, "not this one"));

    assertThat(givenUp).isEmpty();
    assertThat(sent).isEqualTo(puts.subList(0, 2));
  }
}
