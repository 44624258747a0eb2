package io.curvefs.objectstore.s3;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class DeletionLimiterTest {
  private final AtomicLong nanos = new AtomicLong();
  private final DeletionLimiter limiter = new DeletionLimiter(nanos::get);

  /** Starts requests of this size until one would have to wait, and returns their keys. */
  private int fill(int requestKeys) {
    int keys = 0;
    try {
      while (true) {
        keys += limiter.acquire(requestKeys, Duration.ZERO);
      }
    } catch (IOException e) {
      assertThat(e).hasCauseInstanceOf(TimeoutException.class);
      return keys;
    }
  }

  private int keysInFlightMax() {
    int keys = fill(1000);
    limiter.release(keys);
    return keys;
  }

  @Test
  void each_second_of_throttling_leaves_a_quarter_of_the_keys_in_flight() {
    assertThat(keysInFlightMax()).isEqualTo(16_000);
    for (int expected : new int[] {4000, 1000, 250, 62, 16, 16}) {
      limiter.throttled();
      limiter.throttled();
      assertThat(keysInFlightMax()).isEqualTo(expected);
      nanos.addAndGet(DeletionLimiter.REDUCTION_INTERVAL.toNanos());
    }
  }

  @Test
  void the_reduction_starts_from_the_keys_in_flight_and_waits_for_them() throws IOException {
    int keys = limiter.acquire(384, Duration.ZERO);
    limiter.throttled();

    assertThat(fill(1)).isZero();
    limiter.release(keys);
    assertThat(fill(1)).isEqualTo(96);
  }

  @Test
  void the_limit_doubles_only_while_the_store_does_not_throttle() throws IOException {
    int keys = limiter.acquire(1000, Duration.ZERO);
    limiter.throttled();
    limiter.release(keys);
    nanos.addAndGet(DeletionLimiter.DOUBLING_TIME.toNanos() - 1);
    assertThat(keysInFlightMax()).isEqualTo(250);

    nanos.incrementAndGet();
    for (int expected : new int[] {500, 1000, 2000, 4000, 8000, 16_000, 16_000}) {
      assertThat(keysInFlightMax()).isEqualTo(expected);
      nanos.addAndGet(DeletionLimiter.DOUBLING_TIME.toNanos());
    }
    nanos.addAndGet(Duration.ofDays(400).toNanos());
    assertThat(keysInFlightMax()).isEqualTo(16_000);
  }
}
