package io.curvefs.metaserver.coordinator.membership;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.metaserver.coordinator.LoneGroup;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.proto.BalanceLimits;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.FormCluster;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.rpc.ProtocolVersion;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.slice.FormatVersion;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** A cluster of two servers that an early release has formed, and a release with a new format. */
@Timeout(60)
class FormatRaiserTest {
  private static final int NEXT = FormatVersion.PREVIOUS + 1;

  private final Coordinator coordinator =
      new Coordinator(LeasePeriods.DEFAULT.session(), Scheduler.SYSTEM);
  private final FormatRaiser raiser = new FormatRaiser(coordinator, NEXT);
  private LoneGroup group;

  @BeforeEach
  void form(@TempDir Path directory) throws Exception {
    group = new LoneGroup(directory, coordinator);
    while (coordinator.leaderTerm() == null) {
      LockSupport.parkNanos(1_000_000);
    }
    GroupInfo.Builder data = GroupInfo.newBuilder().setId(1).addAllServers(List.of(1, 2));
    propose(
        CoordinatorChange.newBuilder().setFormCluster(FormCluster.newBuilder().addGroups(data)));
  }

  @AfterEach
  void stop() throws Exception {
    group.close();
  }

  private void propose(CoordinatorChange.Builder change) {
    coordinator.propose(coordinator.leaderTerm(), change).join();
  }

  private static ServerInfo server(int id, int protocol) {
    return ServerInfo.newBuilder().setId(id).setProtocol(protocol).build();
  }

  private void register(int id, int protocol) {
    propose(ServerJoinLeaveHandler.register(server(id, protocol)));
  }

  private void hold(int version) {
    propose(
        CoordinatorChange.newBuilder()
            .setSetLimits(BalanceLimits.newBuilder().setFormatHold(version)));
  }

  /** Returns the version at which the coordinator would answer a request. */
  private int settle() {
    CompletableFuture<?> raise;
    while ((raise = raiser.raiseIfDue(coordinator.leaderTerm())) != null) {
      raise.join();
    }
    return coordinator.tables().cluster().getFormatVersion();
  }

  @Test
  void old_data_is_raised_whatever_the_stored_servers_and_the_stored_hold_say() throws Exception {
    register(1, 16);
    hold(FormatVersion.PREVIOUS - 1);

    assertThat(settle()).isEqualTo(FormatVersion.PREVIOUS);

    assertThat(coordinator.tables().cluster().getLimits().getFormatHold()).isZero();
    FormatRaiser.requireSupportedBy(server(2, ProtocolVersion.PREVIOUS), coordinator.tables());
  }

  @Test
  void a_new_format_waits_for_every_member_and_for_the_hold_and_then_keeps_older_servers_out() {
    register(1, ProtocolVersion.CURRENT);
    assertThat(settle()).as("server 2 has never reported").isEqualTo(FormatVersion.PREVIOUS);
    register(2, ProtocolVersion.PREVIOUS);
    assertThat(settle()).isEqualTo(FormatVersion.PREVIOUS);
    hold(FormatVersion.PREVIOUS);
    register(2, ProtocolVersion.CURRENT);
    assertThat(settle()).isEqualTo(FormatVersion.PREVIOUS);

    hold(0);

    assertThat(settle()).isEqualTo(NEXT);
    assertThatThrownBy(
            () ->
                FormatRaiser.requireSupportedBy(
                    server(2, ProtocolVersion.PREVIOUS), coordinator.tables()))
        .hasMessageContaining("upgrade it");
  }

  @Test
  void the_raise_of_old_data_keeps_a_hold_for_the_previous_release() {
    hold(FormatVersion.PREVIOUS);

    assertThat(settle()).isEqualTo(FormatVersion.PREVIOUS);

    assertThat(coordinator.tables().cluster().getLimits().getFormatHold())
        .isEqualTo(FormatVersion.PREVIOUS);
  }

  @Test
  void reads_are_tracked_from_the_raise_on_in_an_existing_file_system_and_always_in_a_new_one() {
    register(1, ProtocolVersion.CURRENT);
    assertThat(settle()).isEqualTo(FormatVersion.PREVIOUS);
    create("old");
    assertThat(coordinator.tables().fileSystem("old").hasReadsTrackedSince()).isFalse();

    long before = Scheduler.SYSTEM.now().getSeconds();
    register(2, ProtocolVersion.CURRENT);
    assertThat(settle()).isEqualTo(NEXT);
    create("new");

    assertThat(coordinator.tables().fileSystem("old").getReadsTrackedSince())
        .isBetween(before, Scheduler.SYSTEM.now().getSeconds());
    assertThat(coordinator.tables().fileSystem("new").hasReadsTrackedSince()).isTrue();
    assertThat(coordinator.tables().fileSystem("new").getReadsTrackedSince()).isZero();
  }

  private void create(String name) {
    CoordinatorChange.Builder change = CoordinatorChange.newBuilder();
    change.getCreateFileSystemBuilder().getFileSystemBuilder().setName(name);
    propose(change);
  }
}
