package io.curvefs.client.mount;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongSupplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class UnmountFlusherTest {
  private final CompletableFuture<Boolean> store = new CompletableFuture<>();

  @Test
  void a_flush_that_makes_no_progress_is_given_up() {
    assertThat(
            new UnmountFlusher(
                    "data", store::join, () -> 100, Duration.ofMillis(10), Long.MAX_VALUE)
                .run())
        .isFalse();
    store.complete(true);
  }

  @Test
  void a_flush_with_a_limit_is_given_up_although_it_makes_progress() {
    AtomicLong pages = new AtomicLong();
    UnmountFlusher flusher =
        new UnmountFlusher("data", store::join, pages::incrementAndGet, Duration.ofMillis(10), 3);

    assertThat(flusher.run()).isFalse();
    assertThat(pages).hasValue(4);
    store.complete(true);
  }

  @Test
  void the_runs_of_a_flush_share_its_limit() {
    AtomicLong polls = new AtomicLong();
    Semaphore ends = new Semaphore(0);
    LongSupplier progress =
        () -> {
          if (polls.incrementAndGet() == 2) {
            ends.release(); // the first run ends after its first timeout
          }
          return polls.get();
        };
    UnmountFlusher flusher =
        new UnmountFlusher(
            "data", ends::acquireUninterruptibly, progress, Duration.ofMillis(10), 50);

    assertThat(flusher.run()).isTrue();
    assertThat(flusher.run()).isFalse();

    assertThat(polls).as("one at the start of each run, and one for each timeout").hasValue(2 + 50);
    ends.release();
  }

  @Test
  void a_slow_flush_is_awaited() {
    AtomicLong dirty = new AtomicLong(5);
    LongSupplier shrinking =
        () -> {
          if (dirty.decrementAndGet() == 0) {
            store.complete(true);
          }
          return dirty.get();
        };
    assertThat(
            new UnmountFlusher(
                    "data", store::join, shrinking, Duration.ofMillis(10), Long.MAX_VALUE)
                .run())
        .isTrue();
  }
}
