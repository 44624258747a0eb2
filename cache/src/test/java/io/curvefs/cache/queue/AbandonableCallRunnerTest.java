package io.curvefs.cache.queue;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.cache.Threads;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.Test;

class AbandonableCallRunnerTest {
  private static final Duration LONG = Duration.ofSeconds(20);

  @Test
  void who_waits_gets_what_the_work_gives_or_throws() throws Exception {
    assertThat(
            AbandonableCallRunner.await("it", AbandonableCallRunner.start("test", () -> 7), LONG))
        .isEqualTo(7);
    IOException failure = new IOException("of the disk");
    CompletableFuture<Integer> failing =
        AbandonableCallRunner.start(
            "test",
            () -> {
              throw failure;
            });
    assertThatThrownBy(() -> AbandonableCallRunner.await("it", failing, LONG)).isSameAs(failure);
  }

  @Test
  void work_that_does_not_end_is_left_behind_and_may_still_be_done() throws Exception {
    CountDownLatch answer = new CountDownLatch(1);
    CompletableFuture<Boolean> work =
        AbandonableCallRunner.start(
            "test",
            () -> {
              Threads.await(answer);
              return true;
            });
    assertThatThrownBy(() -> AbandonableCallRunner.await("it", work, Duration.ofMillis(1)))
        .isInstanceOf(AbandonableCallRunner.WorkTimeoutException.class)
        .hasMessageStartingWith("it has not responded");
    answer.countDown();
    assertThat(AbandonableCallRunner.await("it", work, LONG)).isTrue();
  }
}
