package io.curvefs.cli.parallel;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.curvefs.cli.parallel.WorkerPool.InterruptPolicy;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Also tests the {@link WorkerPool} below the tasks. */
class OrderedTasksTest {
  private final WorkerPool pool = new WorkerPool(Scheduler.SYSTEM, "test", 2, InterruptPolicy.FAIL);
  private final List<Integer> results = new ArrayList<>();

  @AfterEach
  void close() {
    pool.close();
  }

  @Test
  void results_arrive_in_submission_order_although_a_later_call_ends_first() throws IOException {
    OrderedTasks<Integer> tasks = new OrderedTasks<>(pool, results::add);
    CompletableFuture<Integer> first = new CompletableFuture<>();
    tasks.add(first::get);
    tasks.addResult(2);
    tasks.add(() -> 3);
    tasks.add(() -> first.complete(1) ? 4 : -1); // on the thread that has finished the third
    tasks.finish();
    assertThat(results).containsExactly(1, 2, 3, 4);
  }

  @Test
  void two_calls_per_thread_are_pending_and_no_further_thread_starts() throws IOException {
    OrderedTasks<Integer> tasks = new OrderedTasks<>(pool, results::add);
    Set<Thread> threads = ConcurrentHashMap.newKeySet();
    CountDownLatch gate = new CountDownLatch(1);
    for (int added = 1; added <= 20; added++) {
      tasks.add(
          () -> {
            threads.add(Thread.currentThread());
            gate.await();
            return 0;
          });
      assertThat(results).hasSize(Math.max(0, added - 4));
      if (added == 4) {
        gate.countDown();
      }
    }
    tasks.finish();
    assertThat(threads).hasSizeLessThanOrEqualTo(2).allMatch(Thread::isDaemon);
  }

  @Test
  void pending_bytes_are_bounded_but_one_larger_call_may_run_alone() throws IOException {
    OrderedTasks<Integer> tasks = new OrderedTasks<>(pool, 100, 10, results::add);
    tasks.add(4, () -> 1);
    tasks.add(6, () -> 2);
    assertThat(results).isEmpty();
    tasks.add(1, () -> 3);
    assertThat(results).containsExactly(1);
    tasks.add(50, () -> 4);
    assertThat(results).containsExactly(1, 2, 3);
    tasks.finish();
    assertThat(results).containsExactly(1, 2, 3, 4);
  }

  @Test
  void a_failure_is_thrown_in_place_of_its_result() throws IOException {
    OrderedTasks<Integer> tasks = new OrderedTasks<>(pool, results::add);
    IOException expected = new IOException();
    AssertionError unexpected = new AssertionError();
    tasks.add(() -> 1);
    tasks.add(
        () -> {
          throw expected;
        });
    tasks.add(
        () -> {
          throw unexpected;
        });
    assertThatThrownBy(tasks::finish).isSameAs(expected);
    assertThat(results).containsExactly(1);
    assertThatThrownBy(tasks::finish)
        .isInstanceOf(IllegalStateException.class)
        .hasCause(unexpected);
  }

  @Test
  void an_interrupted_wait_for_the_bucket_fails_like_a_request() {
    try (WorkerPool bucket = WorkerPool.forBucket(Scheduler.SYSTEM, 1)) {
      Thread.currentThread().interrupt();
      Throwable thrown = catchThrowable(() -> bucket.await(new CompletableFuture<>()));
      assertThat(Thread.interrupted()).isTrue();
      assertThat(thrown)
          .isInstanceOf(ObjectStoreException.class)
          .hasMessage("interrupted while waiting for the bucket");
    }
  }

  @Test
  void closing_interrupts_running_calls_and_drops_queued_ones() throws InterruptedException {
    CountDownLatch running = new CountDownLatch(2);
    Callable<Integer> blocked =
        () -> {
          running.countDown();
          return new CompletableFuture<Integer>().get();
        };
    List<CompletableFuture<Integer>> started = List.of(pool.submit(blocked), pool.submit(blocked));
    running.await();
    CompletableFuture<Integer> queued = pool.submit(() -> 1);
    pool.close();
    for (CompletableFuture<Integer> call : started) {
      assertThatThrownBy(call::join).hasCauseInstanceOf(InterruptedException.class);
    }
    assertThat(pool.threads.awaitTermination(1, TimeUnit.MINUTES)).isTrue();
    assertThat(queued).isNotDone();
  }
}
