package io.curvefs.tools.bench;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

class ParallelRunnerTest {
  @Test
  void all_workers_run_at_once_and_the_first_failure_interrupts_the_others() {
    IOException first = new IOException();
    CyclicBarrier all = new CyclicBarrier(3);
    AtomicInteger interrupted = new AtomicInteger();
    ParallelRunner.WorkerTask task =
        worker -> {
          try {
            all.await();
            if (worker == 0) {
              throw first;
            }
            new CountDownLatch(1).await();
          } catch (InterruptedException e) {
            interrupted.incrementAndGet();
            throw e;
          }
        };
    try (ParallelRunner runner = new ParallelRunner()) {
      assertThatThrownBy(() -> runner.run(3, task)).isSameAs(first);
    }
    assertThat(interrupted).hasValue(2);
  }

  @Test
  void a_closed_runner_starts_nothing() {
    ParallelRunner runner = new ParallelRunner();
    runner.close();
    assertThatThrownBy(() -> runner.run(1, worker -> {}))
        .isInstanceOf(InterruptedIOException.class);
  }
}
