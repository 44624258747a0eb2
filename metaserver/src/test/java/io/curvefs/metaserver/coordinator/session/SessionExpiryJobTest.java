package io.curvefs.metaserver.coordinator.session;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.coordinator.CoordinatorFixture;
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

  @Override
  protected CompletableFuture<ParticipateReply> ask(
      RaftGroupId group, ParticipateRequest request, Deadline deadline) {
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
  }
}
