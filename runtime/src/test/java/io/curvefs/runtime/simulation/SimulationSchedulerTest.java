package io.curvefs.runtime.simulation;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.runtime.time.QueueFullException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.slf4j.LoggerFactory;

@SuppressWarnings("FutureReturnValueIgnored") // the simulation reports failed tasks
class SimulationSchedulerTest {
  private static final Duration SECOND = Duration.ofSeconds(1);
  private static final Duration HOUR = Duration.ofHours(1);

  private final List<String> trace = new ArrayList<>();
  private final Simulation simulation = new Simulation(1, trace::add);
  private final SimulatedProcess driver = simulation.driver();
  private final SimulatedProcess process = simulation.newProcess("process", -100);
  private final List<String> steps = new ArrayList<>();

  @AfterEach
  void close() {
    simulation.close();
  }

  @Test
  void the_seed_alone_decides_a_race() {
    assertThat(race(7)).isEqualTo(race(7));
    assertThat(LongStream.range(0, 10).mapToObj(SimulationSchedulerTest::race).distinct())
        .hasSizeGreaterThan(5);
  }

  private static List<Integer> race(long seed) {
    List<Integer> order = new ArrayList<>();
    try (Simulation racing = new Simulation(seed)) {
      for (int i = 0; i < 5; i++) {
        int number = i;
        racing.driver().spawn(() -> order.add(number));
      }
      racing.run(() -> racing.driver().pause(SECOND));
    }
    return order;
  }

  @Test
  void a_timeout_expires_on_the_clock_of_its_process() {
    long start = process.nanoTime();
    simulation.run(
        () ->
            assertThatThrownBy(() -> process.await(new CompletableFuture<>(), HOUR))
                .isInstanceOf(TimeoutException.class));

    assertThat(Duration.ofNanos(process.nanoTime() - start)).isBetween(HOUR, HOUR.plusMillis(20));
    assertThat(Duration.ofNanos(simulation.nanos())).isGreaterThan(HOUR.plusMillis(300));
  }

  @Test
  void a_pool_limits_its_threads_and_its_queue_and_interrupts_them_at_shutdown() {
    ExecutorService pool = process.newPool("pool", 2, 1);
    Runnable task =
        () -> {
          steps.add("start");
          process.pause(HOUR);
          steps.add("interrupted " + Thread.currentThread().isInterrupted());
        };
    simulation.run(
        () -> {
          List.of(task, task, task).forEach(pool::execute);
          assertThatThrownBy(() -> pool.execute(task)).isInstanceOf(QueueFullException.class);
          driver.pause(SECOND);
          assertThat(pool.shutdownNow()).hasSize(1);
          assertThat(pool.awaitTermination(1, TimeUnit.SECONDS)).isTrue();
          assertThatThrownBy(() -> pool.execute(task))
              .isExactlyInstanceOf(RejectedExecutionException.class);
        });

    assertThat(steps).containsExactly("start", "start", "interrupted true", "interrupted true");
  }

  @Test
  void a_suspended_process_runs_its_timers_in_order_when_it_resumes() {
    ScheduledExecutorService timer = process.newScheduledPool("timer", 1);
    for (String name : List.of("a", "b", "c", "d")) {
      timer.schedule(() -> steps.add(name), 1, TimeUnit.SECONDS);
    }
    process.suspend();
    simulation.run(() -> driver.pause(HOUR));
    assertThat(steps).isEmpty();

    process.resume();
    simulation.run(() -> driver.pause(SECOND));
    assertThat(steps).containsExactly("a", "b", "c", "d");
  }

  @Test
  void a_killed_process_runs_no_code_until_the_simulation_is_closed() {
    process.after(SECOND).execute(() -> steps.add("timer"));
    process.spawn(
        () -> {
          try {
            process.kill();
            steps.add("survived");
          } finally {
            steps.add("unwound");
          }
        });
    simulation.run(() -> driver.pause(HOUR));
    assertThat(steps).isEmpty();

    simulation.close();
    assertThat(steps).containsExactly("unwound");
  }

  @Test
  void a_semaphore_excludes_tasks_that_wait_while_they_hold_it() {
    Semaphore mutex = process.newSemaphore(1, true);
    for (int i = 0; i < 3; i++) {
      process.spawn(
          () -> {
            mutex.acquire();
            steps.add("in");
            process.pause(SECOND);
            steps.add("out");
            mutex.release();
          });
    }
    simulation.run(() -> driver.pause(HOUR));

    assertThat(steps).containsExactly("in", "out", "in", "out", "in", "out");
  }

  @Test
  void an_exception_in_a_periodic_task_is_a_violation() {
    process
        .newScheduledPool("timer", 1)
        .scheduleWithFixedDelay(() -> steps.remove(0), 1, 1, TimeUnit.SECONDS);

    assertThatThrownBy(() -> simulation.run(() -> driver.pause(HOUR)))
        .hasMessageContaining("seed 1")
        .hasCauseInstanceOf(IndexOutOfBoundsException.class);
  }

  @Test
  void a_logged_bug_is_traced_and_is_a_violation() {
    process.spawn(
        () -> LoggerFactory.getLogger(getClass()).warn("step {}", 3, new NullPointerException()));

    assertThatThrownBy(() -> simulation.run(() -> driver.pause(HOUR)))
        .hasRootCauseInstanceOf(NullPointerException.class);
    assertThat(trace).singleElement().asString().contains("process", "WARN", "step 3");
  }

  @Test
  void a_deadlock_is_reported() {
    assertThatThrownBy(() -> simulation.run(() -> driver.join(new CompletableFuture<>())))
        .hasMessageContaining("deadlock");
  }

  @Test
  void a_wait_in_the_jdk_is_reported() {
    simulation.limitRealWaits(Duration.ofMillis(200));
    CompletableFuture<Void> real = new CompletableFuture<>();

    assertThatThrownBy(() -> simulation.run(real::join))
        .hasMessageContaining("blocks outside its Scheduler");
    real.complete(null);
  }

  @Test
  void use_from_another_thread_is_a_violation() {
    assertThatThrownBy(() -> CompletableFuture.runAsync(process::nanoTime).join())
        .hasMessageContaining("outside the simulation");
    assertThatThrownBy(() -> simulation.run(() -> {}))
        .hasMessageContaining("outside the simulation");
  }
}
