package io.curvefs.metaserver.service;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.error.ErrorCode;
import io.curvefs.proto.KeepOpenReply;
import io.curvefs.proto.KeepOpenRequest;
import io.curvefs.proto.SharedPollPart;
import io.curvefs.proto.SharedPollResult;
import io.curvefs.proto.Target;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.Test;

class SharedPollTest {
  private static final KeepOpenReply RENEWAL = KeepOpenReply.newBuilder().setLease(1).build();

  private record Part(
      KeepOpenRequest request,
      BooleanSupplier isAbandoned,
      CompletableFuture<KeepOpenReply> reply) {}

  private final List<Part> parts = new ArrayList<>();

  private CompletableFuture<KeepOpenReply> poll(Scheduler scheduler, int groups) {
    KeepOpenRequest.Builder request =
        KeepOpenRequest.newBuilder()
            .setTarget(Target.newBuilder().setFileSystem(5).setSession(6))
            .setWaitMillis(2000);
    for (int group = 1; group <= groups; group++) {
      request.addParts(SharedPollPart.newBuilder().setGroup(group).setTerm(10 + group));
    }
    return SharedPoll.handle(
        scheduler,
        request.build(),
        (part, isAbandoned) -> {
          CompletableFuture<KeepOpenReply> reply = new CompletableFuture<>();
          parts.add(new Part(part, isAbandoned, reply));
          return reply;
        });
  }

  @Test
  void a_part_has_its_own_group_and_term_and_the_session_of_the_whole() {
    assertThat(poll(Scheduler.SYSTEM, 2)).isNotDone();

    assertThat(parts.get(1).request)
        .isEqualTo(
            KeepOpenRequest.newBuilder()
                .setTarget(Target.newBuilder().setGroup(2).setFileSystem(5).setSession(6))
                .setTerm(12)
                .setWaitMillis(2000)
                .build());
  }

  @Test
  void a_recall_ends_the_poll_and_abandons_the_other_parts() {
    CompletableFuture<KeepOpenReply> response = poll(Scheduler.SYSTEM, 2);
    assertThat(parts.get(0).isAbandoned.getAsBoolean()).isFalse();

    parts.get(1).reply.complete(RENEWAL.toBuilder().addRecalled(7).build());

    assertThat(response).isDone();
    assertThat(response.join().getResultsList()).map(SharedPollResult::getGroup).containsExactly(2);
    assertThat(parts.get(0).isAbandoned.getAsBoolean()).isTrue();
  }

  @Test
  void a_lost_leadership_is_reported_at_once_and_only_for_its_group() {
    CompletableFuture<KeepOpenReply> response = poll(Scheduler.SYSTEM, 2);

    parts.get(0).reply.completeExceptionally(new NotLeaderException(null));

    assertThat(response).isDone();
    assertThat(response.join().getResultsList())
        .map(result -> result.getError().getCode())
        .containsExactly(ErrorCode.NOT_LEADER.code());
  }

  @Test
  void a_group_that_hangs_delays_the_others_only_briefly() {
    try (Simulation simulation = new Simulation(1)) {
      simulation.run(
          () -> {
            CompletableFuture<KeepOpenReply> response = poll(simulation.driver(), 3);
            parts.get(0).reply.complete(RENEWAL);
            parts.get(2).reply.complete(RENEWAL);
            assertThat(response).isNotDone();

            simulation.driver().pause(SharedPoll.STRAGGLER_WAIT.plus(Duration.ofMillis(10)));

            assertThat(response).isDone();
            assertThat(response.join().getResultsList())
                .map(SharedPollResult::getGroup)
                .containsExactly(1, 3);
          });
    }
  }

  @Test
  void too_many_parts_are_rejected() {
    assertThat(
            poll(Scheduler.SYSTEM, SharedPoll.PARTS_MAX + 1)
                .handle((reply, failure) -> RpcErrors.hasCode(failure, ErrorCode.BAD_REQUEST)))
        .isCompletedWithValue(true);
    assertThat(parts).isEmpty();
  }
}
