package io.curvefs.client.meta.session;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.time.HostClock;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A host and three servers. Every error is the milliseconds by which a clock is ahead. */
class ClusterClockTest {
  private static final long START_MILLIS = 1_800_000_000_000L;
  private static final long MINUTE = 60_000;
  private static final long DOWN = Long.MIN_VALUE;
  private static final long NO_TIME = Long.MAX_VALUE;

  private final List<CompletableFuture<Long>> requests = new ArrayList<>();
  private final ClusterClock clock = new ClusterClock(new Host(), this::ask);
  private long elapsed;
  private long hostError;
  private int measurements;

  private final class Host implements HostClock {
    @Override
    public Timestamp now() {
      return WallClock.of(Instant.ofEpochMilli(START_MILLIS + elapsed + hostError));
    }

    @Override
    public long nanoTime() {
      return bootNanos();
    }

    @Override
    public long bootNanos() {
      return elapsed * 1_000_000;
    }
  }

  private List<CompletableFuture<Long>> ask() {
    measurements++;
    requests.clear();
    for (int i = 0; i < 3; i++) {
      requests.add(new CompletableFuture<>());
    }
    return List.copyOf(requests);
  }

  /** Lets the first servers read their clocks now, and respond after a delay. */
  private void respondAfter(long delay, long... errors) {
    long readAt = START_MILLIS + elapsed;
    elapsed += delay;
    for (int i = 0; i < errors.length; i++) {
      if (errors[i] == DOWN) {
        requests.get(i).completeExceptionally(new IOException("down"));
      } else {
        requests.get(i).complete(errors[i] == NO_TIME ? 0 : (readAt + errors[i]) * 1000);
      }
    }
  }

  private void measure(long... errors) {
    CompletableFuture<Boolean> ended = clock.measure();
    respondAfter(0, errors);
    assertThat(ended).isCompleted();
  }

  private long error() {
    return clock.millis() - START_MILLIS - elapsed;
  }

  @ParameterizedTest
  @CsvSource({"-60000", "60000", "-101", "-1800000000000"})
  void a_wrong_host_is_corrected_as_soon_as_a_majority_agrees(long wrongBy) {
    hostError = wrongBy;
    measure(0, 0);

    elapsed += MINUTE;
    assertThat(error()).isZero();
    assertThat(clock.hostOffsetMillis()).isEqualTo(wrongBy);
  }

  @Test
  void a_host_within_the_tolerance_keeps_its_own_time() {
    hostError = -100;
    measure(0, 0, 0);

    assertThat(error()).isEqualTo(-100);
    assertThat(clock.hostOffsetMillis()).isZero();
  }

  @ParameterizedTest
  @CsvSource({
    "0, 30000",
    "0, -30000",
    "-60000, 30000",
    "-60000, -30000",
    "-60000, -60000",
    "-60000, -90000"
  })
  void one_wrong_server_shifts_nothing_even_while_another_is_down(long host, long server) {
    hostError = host;
    measure(server, 0, 0);
    assertThat(error()).isZero();

    measure(server, 0, DOWN);
    assertThat(error()).isZero();

    measure(server, DOWN, DOWN);
    assertThat(error()).isZero();
  }

  @Test
  void servers_that_disagree_move_a_new_mount_only_as_far_as_both_prove() {
    hostError = -MINUTE;
    measure(DOWN, 30_000, 0);

    assertThat(error()).isZero();
  }

  @ParameterizedTest
  @CsvSource({"4000, 0", "0, 4000", "2000, 2000"})
  void a_slow_round_trip_shifts_neither_a_right_host_nor_a_corrected_one(long out, long back) {
    for (long host : new long[] {0, -2000}) {
      hostError = host;
      if (host != 0) {
        measure(0, 0, 0);
      }
      var unused = clock.measure();
      elapsed += out;
      respondAfter(back, 0, 0, 0);

      assertThat(error()).isZero();
    }
  }

  @ParameterizedTest
  @CsvSource({"-60000, 0", "0, -60000", "60000, -60000"})
  void a_step_of_the_hosts_clock_changes_no_time_and_is_measured_at_once(long from, long to) {
    hostError = from;
    measure(0, 0, 0);

    hostError = to;
    assertThat(error()).isZero();

    clock.measureIfDue();
    assertThat(measurements).isEqualTo(2);
    respondAfter(0, 0, 0, 0);
    assertThat(error()).isZero();
    assertThat(clock.hostOffsetMillis()).isEqualTo(to);
  }

  @Test
  void a_repaired_host_is_believed_if_the_servers_disagree() {
    hostError = -MINUTE;
    measure(-2 * MINUTE, 0, DOWN);
    assertThat(error()).isEqualTo(-MINUTE);

    hostError = 0;
    measure(-2 * MINUTE, 0, DOWN);
    assertThat(error()).isZero();
  }

  @Test
  void servers_that_give_no_time_leave_the_hosts_clock_in_charge() {
    hostError = -MINUTE;
    measure(NO_TIME, NO_TIME);
    assertThat(error()).isEqualTo(-MINUTE);

    measure(0, 0, NO_TIME);
    assertThat(error()).isZero();

    measure(30_000, NO_TIME, NO_TIME);
    assertThat(error()).isEqualTo(-MINUTE);
    hostError = 0;
    assertThat(error()).isZero();
  }

  @Test
  void a_measurement_is_repeated_after_a_minute_or_once_it_has_failed() {
    measure(0, 0, 0);
    elapsed += MINUTE - 1;
    clock.measureIfDue();
    assertThat(measurements).isEqualTo(1);

    elapsed++;
    clock.measureIfDue();
    clock.measureIfDue();
    assertThat(measurements).isEqualTo(2);

    respondAfter(0, 0, DOWN, DOWN);
    clock.measureIfDue();
    assertThat(measurements).isEqualTo(3);
  }
}
