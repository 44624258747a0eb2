package io.curvefs.cli.parallel;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.curvefs.cli.parallel.WorkerPool.InterruptPolicy;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class FailFastTasksTest {
  private static final CompletableFuture<?> NOW = CompletableFuture.completedFuture(null);

  private final WorkerPool pool = new WorkerPool(Scheduler.SYSTEM, "test", 2, InterruptPolicy.FAIL);
  private final CompletableFuture<Boolean> gate = new CompletableFuture<>();
  private final List<String> events = new CopyOnWriteArrayList<>();

  @AfterEach
  void close() {
    gate.complete(true);
    pool.close();
  }

  @Test
  void a_start_waits_for_capacity() throws IOException {
    FailFastTasks tasks = new FailFastTasks(pool, 3);
    AtomicInteger ended = new AtomicInteger();
    for (int started = 1; started <= 200; started++) {
      tasks.start(ended::incrementAndGet);
      assertThat(started - ended.get()).isLessThanOrEqualTo(3);
    }
    tasks.awaitIdle();
    assertThat(ended).hasValue(200);
  }

  @Test
  void a_task_runs_on_the_caller_only_while_weights_fill_the_capacity() throws IOException {
    FailFastTasks tasks = new FailFastTasks(pool, 4);
    Thread caller = Thread.currentThread();
    FailFastTasks.Task where =
        () -> events.add(caller.equals(Thread.currentThread()) ? "here" : "pool");
    var unused = tasks.startAfter(NOW, 3, gate::join);
    tasks.startOrRunHere(gate::join);
    tasks.startOrRunHere(where);
    assertThat(tasks.awaitIdle(Duration.ZERO)).isFalse();
    gate.complete(true);
    assertThat(tasks.awaitIdle(Duration.ofMinutes(1))).isTrue();
    tasks.startOrRunHere(where);
    tasks.awaitIdle();
    assertThat(events).containsExactly("here", "pool");
  }

  @Test
  void a_task_waits_for_its_dependencies_without_a_thread() throws IOException {
    FailFastTasks tasks = new FailFastTasks(pool, 3);
    CompletableFuture<?> first = tasks.startAfter(NOW, 1, gate::join);
    var unused = tasks.startAfter(first, 1, () -> events.add("dependent"));
    tasks.startAfter(NOW, 1, () -> events.add("independent")).join();
    gate.complete(true);
    tasks.awaitIdle();
    assertThat(events).containsExactly("independent", "dependent");
  }

  @Test
  void the_first_failure_is_thrown_once_the_running_tasks_have_ended() {
    IOException first = new IOException();
    CompletableFuture<Boolean> running = new CompletableFuture<>();
    FailFastTasks tasks =
        new FailFastTasks(
            pool,
            3,
            () -> {
              events.add("cancelled");
              gate.complete(true);
            });
    FailFastTasks.Task slow =
        () -> {
          running.complete(true);
          gate.join();
          events.add("ended");
          throw new IOException("a later failure");
        };
    FailFastTasks.Task starter =
        () -> {
          var unused =
              tasks.startAfter(tasks.startAfter(NOW, 1, slow), 1, () -> events.add("queued"));
          running.join();
          throw first;
        };
    assertThatThrownBy(() -> tasks.runAll(starter)).isSameAs(first);

    assertThatThrownBy(() -> tasks.start(() -> events.add("late")))
        .hasMessage("the test has stopped");
    assertThatThrownBy(() -> tasks.runAll(() -> events.add("late"))).isSameAs(first);
    assertThat(events).containsExactly("cancelled", "ended");
  }

  @Test
  void an_error_in_a_task_is_not_lost() {
    FailFastTasks tasks = new FailFastTasks(pool, 1);
    Error error = new OutOfMemoryError();
    FailFastTasks.Task failing =
        () -> {
          throw error;
        };
    assertThatThrownBy(() -> tasks.runAll(() -> tasks.start(failing)))
        .isInstanceOf(IllegalStateException.class)
        .hasCause(error);
  }

  @Test
  void a_closed_pool_fails_the_tasks_and_holds_no_capacity() {
    FailFastTasks tasks = new FailFastTasks(pool, 1);
    pool.close();
    assertThatThrownBy(() -> tasks.runAll(() -> tasks.start(() -> events.add("ran"))))
        .hasRootCauseInstanceOf(RejectedExecutionException.class);
    assertThat(events).isEmpty();
  }

  @Test
  void an_interrupt_ends_a_wait_and_stays_set() throws IOException {
    FailFastTasks tasks = new FailFastTasks(pool, 1);
    tasks.start(gate::join);
    Thread.currentThread().interrupt();
    Throwable thrown = catchThrowable(tasks::awaitIdle);
    assertThat(Thread.interrupted()).isTrue();
    assertThat(thrown).isInstanceOf(InterruptedIOException.class).hasMessage("interrupted");
  }

  @Test
  void a_policy_that_returns_continues_the_wait_and_the_interrupt_stays_set() throws IOException {
    try (WorkerPool patient =
        new WorkerPool(Scheduler.SYSTEM, "test", 1, cause -> gate.complete(true))) {
      FailFastTasks tasks = new FailFastTasks(patient, 1);
      tasks.start(() -> events.add("ended: " + gate.join()));
      Thread.currentThread().interrupt();
      Throwable thrown = catchThrowable(tasks::awaitIdle);
      assertThat(Thread.interrupted()).isTrue();
      assertThat(thrown).isNull();
      assertThat(events).containsExactly("ended: true");
    }
  }
}
