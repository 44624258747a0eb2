package io.curvefs.runtime.flow;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class ExponentialBackoffTest {
  private final ExponentialBackoff backoff = new ExponentialBackoff(5, 30);

  @Test
  void delays_double_up_to_the_maximum() {
    assertThat(IntStream.range(0, 5).mapToLong(backoff::delay))
        .containsExactly(5L, 10L, 20L, 30L, 30L);
    assertThat(LongStream.iterate(0, backoff::after).limit(6))
        .containsExactly(0L, 5L, 10L, 20L, 30L, 30L);
  }

  @Test
  void many_retries_do_not_overflow() {
    assertThat(IntStream.range(3, 200).mapToLong(backoff::delay)).containsOnly(30L);
  }
}
