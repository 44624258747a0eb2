package io.curvefs.metaserver.coordinator.session;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.metaserver.coordinator.CoordinatorFixture;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CoordinatorOutcome;
import org.junit.jupiter.api.Test;

/** A worker of release 0.8 takes over the session of a newer one. */
class DowngradedWorkerTest extends CoordinatorFixture {
  private long leaseMillis(int session, boolean followsSplits) throws Exception {
    CoordinateRequest.Builder request = CoordinateRequest.newBuilder();
    request
        .getHeartbeatBuilder()
        .setSession(session)
        .getWorkerBuilder()
        .setFollowsSplits(followsSplits);
    return ask(request).getLeaseMillis();
  }

  private void apply(CoordinatorChange.Builder change) {
    assertThat(coordinator.propose(coordinator.leaderTerm(), change).join().getKind())
        .isEqualTo(CoordinatorOutcome.Kind.DONE);
  }

  @Test
  void it_is_refused_once_a_split_has_begun_and_a_newer_worker_keeps_the_session()
      throws Exception {
    create("a");
    int group = routing("a").getFileSystem().getPartitionGroups(0);
    CoordinatorChange.Builder register = CoordinatorChange.newBuilder();
    register.getRegisterServerBuilder().getServerBuilder().setId(1);
    apply(register);
    CoordinatorChange.Builder form = CoordinatorChange.newBuilder();
    form.getFormGroupsBuilder().addGroupsBuilder().setId(group).addServers(1);
    apply(form);
    int session = open("a");
    assertThat(leaseMillis(session, false)).isPositive();

    CoordinatorChange.Builder begin = CoordinatorChange.newBuilder();
    begin
        .getBeginSplitBuilder()
        .setParent(group)
        .setNextSession(session + 1)
        .addMovedBuilder()
        .setFileSystem(routing("a").getFileSystem().getId());
    apply(begin);

    assertThatThrownBy(() -> leaseMillis(session, false)).hasMessageContaining("needs release 0.9");
    assertThat(leaseMillis(session, true)).isPositive();
  }
}
