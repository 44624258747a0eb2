package io.curvefs.runtime.time;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.concurrent.ExecutorService;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class EagerThreadPoolTest {
  @Test
  void blocked_tasks_get_a_thread_each_up_to_the_maximum_and_the_rest_wait() throws Exception {
    ExecutorService pool = EagerThreadPool.of("test", 20);
    Semaphore started = new Semaphore(0);
    Semaphore finish = new Semaphore(0);
    for (int i = 0; i < 30; i++) {
      pool.execute(
          () -> {
            started.release();
            finish.acquireUninterruptibly();
          });
    }
    assertThat(started.tryAcquire(20, 60, TimeUnit.SECONDS)).isTrue();
    assertThat(started.availablePermits()).isZero();
    finish.release(30);
    assertThat(started.tryAcquire(10, 60, TimeUnit.SECONDS)).isTrue();
    pool.shutdownNow();
    assertThatThrownBy(() -> pool.execute(() -> {})).isInstanceOf(RejectedExecutionException.class);
  }
}
