package io.curvefs.metaserver.coordinator.session;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.coordinator.CoordinatorFixture;
import io.curvefs.proto.CloseSession;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.runtime.rpc.Deadline;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
@Tag("extended")
class SessionExpiryJobTest extends CoordinatorFixture {
  private final CompletableFuture<ParticipateReply> response = new CompletableFuture<>();
  private final Set<Integer> inFlight = ConcurrentHashMap.newKeySet();
  private final Set<Integer> timedOut = ConcurrentHashMap.newKeySet();

  @Override
  protected CompletableFuture<ParticipateReply> ask(
      RaftGroupId group, ParticipateRequest request, Deadline deadline) {
    if (request.getTimedOut()) {
      timedOut.add(request.getExpireSession().getSession());
    }
    if (request.hasExpireSession() && group.value() == 1 && brokenGroups.isEmpty()) {
      inFlight.add(request.getExpireSession().getSession());
      return response;
    }
    return super.ask(group, request, deadline);
  }

  @Test
  void a_group_is_notified_of_many_ended_sessions_before_its_first_response() throws Exception {
    create("a");
    brokenGroups.add(1);
    for (int i = 0; i < 70; i++) {
      close(open("a"));
    }
    brokenGroups.clear();
    until(() -> inFlight.size() >= 64);
    assertThat(coordinator.tables().endedSessions()).hasSize(70);

    response.complete(ParticipateReply.getDefaultInstance());
    until(() -> coordinator.tables().endedSessions().isEmpty());
    assertThat(inFlight).hasSize(70);
    assertThat(timedOut).isEmpty();
  }

  @Test
  void a_session_that_an_earlier_leader_has_ended_counts_as_timed_out() throws Exception {
    create("a");
    int session = open("a");
    response.complete(ParticipateReply.getDefaultInstance());

    coordinator
        .propose(
            coordinator.leaderTerm(),
            CoordinatorChange.newBuilder()
                .setCloseSession(CloseSession.newBuilder().setId(session)))
        .get();

    until(() -> coordinator.tables().endedSessions().isEmpty());
    assertThat(timedOut).containsExactly(session);
  }
}
