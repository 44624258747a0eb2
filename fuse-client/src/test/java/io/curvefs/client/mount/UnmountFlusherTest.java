package io.curvefs.client.mount;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongSupplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class UnmountFlusherTest {
  private final CompletableFuture<Boolean> store = new CompletableFuture<>();

  @Test
  void a_flush_that_makes_no_progress_is_given_up() {
    assertThat(new UnmountFlusher("data", store::join, () -> 100, Duration.ofMillis(10)).run())
        .isFalse();
    store.complete(true);
  }

  @Test
  void a_flush_with_a_limit_is_given_up_although_it_makes_progress() {
    AtomicLong pages = new AtomicLong();
    UnmountFlusher flusher =
        new UnmountFlusher("data", store::join, pages::incrementAndGet, Duration.ofMillis(10));

    assertThat(flusher.run(3)).isFalse();
    assertThat(pages).hasValue(4);
    store.complete(true);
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
    assertThat(new UnmountFlusher("data", store::join, shrinking, Duration.ofMillis(10)).run())
        .isTrue();
  }
}
