package io.curvefs.runtime.flow;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import org.junit.jupiter.api.Test;

class CircuitBreakerTest {
  private Instant now = Instant.EPOCH;
  private final CircuitBreaker breaker =
      new CircuitBreaker("testing", Duration.ofSeconds(30), () -> now);

  private void fail(int times) {
    for (int i = 0; i < times; i++) {
      breaker.failed(new IOException("no"));
    }
  }

  @Test
  void it_opens_after_errors_in_a_row_only() {
    for (int i = 0; i < 10; i++) {
      fail(CircuitBreaker.ERRORS_MAX - 1);
      assertThat(breaker.tryAcquire()).isTrue();
      breaker.succeeded();
    }
    fail(CircuitBreaker.ERRORS_MAX);
    assertThat(breaker.tryAcquire()).isFalse();
  }

  @Test
  void an_open_breaker_lets_one_probe_through_per_interval() {
    fail(CircuitBreaker.ERRORS_MAX);
    now = now.plus(Duration.ofSeconds(29));
    assertThat(breaker.tryAcquire()).isFalse();
    now = now.plus(Duration.ofSeconds(1));
    assertThat(breaker.tryAcquire()).isTrue();
    assertThat(breaker.tryAcquire()).isFalse();
    breaker.succeeded();
    assertThat(breaker.tryAcquire()).isTrue();
    assertThat(breaker.tryAcquire()).isTrue();
  }

  @Test
  void to_ask_takes_no_probe() {
    assertThat(breaker.isAvailable()).isTrue();
    fail(CircuitBreaker.ERRORS_MAX);
    assertThat(breaker.isAvailable()).isFalse();
    now = now.plus(Duration.ofSeconds(30));
    assertThat(breaker.isAvailable()).isTrue();
    assertThat(breaker.isAvailable()).isTrue();
    assertThat(breaker.tryAcquire()).isTrue();
    assertThat(breaker.isAvailable()).isFalse();
  }

  @Test
  void a_clock_that_goes_back_does_not_keep_it_open() {
    fail(CircuitBreaker.ERRORS_MAX);
    now = now.plus(Duration.ofDays(-365));
    assertThat(breaker.tryAcquire()).isTrue();
    assertThat(breaker.tryAcquire()).isFalse();
    now = now.plus(Duration.ofSeconds(30));
    assertThat(breaker.tryAcquire()).isTrue();
  }
}
