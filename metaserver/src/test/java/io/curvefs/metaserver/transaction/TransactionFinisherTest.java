package io.curvefs.metaserver.transaction;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.testing.LocalGroup;
import io.curvefs.proto.Decision;
import io.curvefs.proto.ForgetTransactions;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ParticipateReply.TransactionStatus;
import io.curvefs.proto.PrepareTransaction;
import io.curvefs.proto.TransactionId;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class TransactionFinisherTest {
  private static final TransactionId ID =
      TransactionId.newBuilder().setHomeGroup(1).setTerm(3).setNumber(9).build();

  private final Deque<TransactionStatus> answers = new ArrayDeque<>();
  private final BlockingQueue<String> told = new LinkedBlockingQueue<>();
  private final TransactionFinisher finisher =
      new TransactionFinisher(
          Scheduler.SYSTEM,
          (group, request, deadline) -> {
            if (request.hasFinish()) {
              told.add(group + (request.getFinish().getCommit() ? " commits" : " lets go"));
              return CompletableFuture.completedFuture(ParticipateReply.getDefaultInstance());
            }
            assertThat(group).isEqualTo(new RaftGroupId(ID.getHomeGroup()));
            return CompletableFuture.completedFuture(
                ParticipateReply.newBuilder().setStatus(answers.remove()).build());
          });

  private List<String> toldOfTwo() throws InterruptedException {
    finisher.finishInDoubt(ID, List.of(new RaftGroupId(2), new RaftGroupId(3)));
    return List.of(
        String.valueOf(told.poll(60, TimeUnit.SECONDS)),
        String.valueOf(told.poll(60, TimeUnit.SECONDS)));
  }

  @Test
  void participants_hear_at_once_what_the_next_leader_knows_of_a_decision() throws Exception {
    answers.addAll(
        List.of(TransactionStatus.RUNNING, TransactionStatus.RUNNING, TransactionStatus.ABORTED));
    assertThat(toldOfTwo()).containsExactly("2 lets go", "3 lets go");
    answers.add(TransactionStatus.COMMITTED);
    assertThat(toldOfTwo()).containsExactly("2 commits", "3 commits");
  }

  @Test
  void finished_transactions_are_forgotten_in_one_entry(@TempDir Path directory) throws Exception {
    try (LocalGroup local = new LocalGroup(directory)) {
      for (int number = 1; number <= 20; number++) {
        Decision.Builder decision =
            Decision.newBuilder().setId(ID.toBuilder().setNumber(number)).addParticipants(2);
        local.apply(
            LogEntry.newBuilder()
                .setMutation(
                    Mutation.newBuilder()
                        .setFileSystem(LocalGroup.FILE_SYSTEM)
                        .setDecision(decision)));
      }
      long index = local.group().raft().position().lastIndex();
      finisher.resume(local.group());
      finisher.resume(local.group());
      assertThat(told).hasSize(20);

      finisher.forget(local.group(), local.leadership());
      finisher.forget(local.group(), local.leadership());
      local.apply(LogEntry.newBuilder().setForget(ForgetTransactions.getDefaultInstance()));
      assertThat(local.group().rows().scan(RowKeys.decisions(), null, 1)).isEmpty();
      assertThat(local.group().raft().position().lastIndex()).isEqualTo(index + 2);
    }
  }

  @Test
  void rows_that_nobody_will_change_are_found_in_the_second_look(@TempDir Path directory)
      throws Exception {
    try (LocalGroup local = new LocalGroup(directory)) {
      LeaderState leadership = local.leadership();
      local
          .group()
          .propose(
              leadership,
              WallClock.SYSTEM.now(),
              PrepareTransaction.newBuilder().setId(ID),
              null,
              false)
          .get(60, TimeUnit.SECONDS);
      answers.add(TransactionStatus.ABORTED);
      finisher.resolve(local.group(), leadership);
      assertThat(answers).as("its driver may have just begun").hasSize(1);
      finisher.resolve(local.group(), leadership);
      assertThat(answers).isEmpty();
      local.apply(LogEntry.newBuilder().setForget(ForgetTransactions.getDefaultInstance()));
      assertThat(leadership.prepared()).isEmpty();
      assertThat(local.group().rows().scan(RowKeys.prepared(), null, 1)).isEmpty();
    }
  }
}
