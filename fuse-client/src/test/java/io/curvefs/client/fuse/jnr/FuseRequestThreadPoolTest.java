package io.curvefs.client.fuse.jnr;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class FuseRequestThreadPoolTest {
  private final CountDownLatch unmounted = new CountDownLatch(1);
  private final CountDownLatch answer = new CountDownLatch(1);
  private final AtomicInteger stuck = new AtomicInteger();
  private final FuseRequestThreadPool threads =
      new FuseRequestThreadPool(4, this::loop, () -> {}, Duration.ofMillis(100));

  private FuseRequestThreadPool.ExitReason loop() {
    try {
      if (stuck.getAndDecrement() > 0) {
        answer.await();
      }
      unmounted.await();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    return FuseRequestThreadPool.ExitReason.UNMOUNTED;
  }

  private void begin(int requests) {
    for (int i = 0; i < requests; i++) {
      threads.requestStarted();
    }
  }

  @AfterEach
  void unmount() throws InterruptedException {
    answer.countDown();
    unmounted.countDown();
    threads.awaitEnd();
  }

  @Test
  void the_end_does_not_wait_for_a_request_that_is_stuck() throws InterruptedException {
    stuck.set(1);
    threads.start();
    unmounted.countDown();
    threads.awaitEnd();
    assertThat(threads.running()).as("those that are left behind").isPositive();
  }

  @Test
  @Tag("extended")
  void one_thread_is_always_free_up_to_a_limit() {
    threads.start();
    begin(3);
    assertThat(threads.running()).isEqualTo(4);
    begin(10);
    assertThat(threads.running()).isEqualTo(14);
    begin(FuseRequestThreadPool.THREADS_MAX);
    assertThat(threads.running()).isEqualTo(FuseRequestThreadPool.THREADS_MAX);
  }

  @Test
  void threads_that_were_not_needed_for_a_whole_period_retire() {
    threads.start();
    begin(10);
    for (int i = 0; i < 10; i++) {
      assertThat(threads.requestFinished()).isTrue();
    }
    threads.shrink();
    threads.shrink();
    int retired = 0;
    for (int i = 0; i < 20; i++) {
      threads.requestStarted();
      retired += threads.requestFinished() ? 0 : 1;
    }
    assertThat(retired).isEqualTo(11 - 4);
  }
}
