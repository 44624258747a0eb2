package io.curvefs.metaserver.membership;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class ThrottledQueryTest {
  private final Queue<Runnable> timer = new ArrayDeque<>();
  private int sent;

  @Test
  void callers_during_an_interval_share_one_query_that_is_sent_after_their_calls() {
    ThrottledQuery<Integer> query =
        new ThrottledQuery<>(() -> CompletableFuture.completedFuture(++sent), timer::add);
    assertThat(query.get()).isCompletedWithValue(1);
    List<CompletableFuture<Integer>> waiting = Stream.generate(query::get).limit(1000).toList();
    timer.remove().run();
    assertThat(waiting).allMatch(response -> response.getNow(0) == 2);

    timer.remove().run();
    assertThat(timer).isEmpty();
    assertThat(query.get()).isCompletedWithValue(3);
  }
}
