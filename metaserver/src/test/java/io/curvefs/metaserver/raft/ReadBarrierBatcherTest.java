package io.curvefs.metaserver.raft;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class ReadBarrierBatcherTest {
  private final List<CompletableFuture<Void>> rounds = new ArrayList<>();
  private final ReadBarrierBatcher batcher =
      new ReadBarrierBatcher(this::startRound, Runnable::run);

  private CompletableFuture<Void> startRound() {
    CompletableFuture<Void> round = new CompletableFuture<>();
    rounds.add(round);
    return round;
  }

  @Test
  void barriers_share_the_next_round_but_never_one_that_started_earlier() {
    var first = batcher.barrier(batcher.mark());
    var later = Stream.generate(() -> batcher.barrier(batcher.mark())).limit(1000).toList();
    rounds.get(0).complete(null);
    assertThat(first).isCompleted();
    assertThat(later).noneMatch(CompletableFuture::isDone);
    rounds.get(1).complete(null);
    assertThat(later).allSatisfy(barrier -> assertThat(barrier).isCompleted());
    assertThat(rounds).hasSize(2);
    assertThat(batcher.pending()).isZero();
  }

  @Test
  void only_a_successful_round_after_the_mark_makes_a_barrier_free() {
    long before = batcher.mark();
    var failed = batcher.barrier(before);
    rounds.get(0).completeExceptionally(new IllegalStateException());
    assertThat(failed).isCompletedExceptionally();
    assertThat(batcher.barrier(before)).isNotDone();
    long during = batcher.mark();
    rounds.get(1).complete(null);
    assertThat(batcher.barrier(before)).isCompleted();
    assertThat(rounds).hasSize(2);
    assertThat(batcher.barrier(during)).isNotDone();
  }
}
