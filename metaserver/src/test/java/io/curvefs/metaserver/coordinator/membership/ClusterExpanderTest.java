package io.curvefs.metaserver.coordinator.membership;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.coordinator.LoneGroup;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.JobStepRunner;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.proto.ActivateFileSystem;
import io.curvefs.proto.Client;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.CreateFileSystem;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FormCluster;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.GroupLoad;
import io.curvefs.proto.OpenSession;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.proto.RegisterServer;
import io.curvefs.proto.ServerHeartbeatRequest;
import io.curvefs.proto.ServerInfo;
import io.curvefs.proto.Session;
import io.curvefs.proto.SetBalancing;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * Raft groups and partitions that are added, on a real log, with groups that do as the test says.
 */
@Timeout(60)
class ClusterExpanderTest {
  @TempDir private Path directory;

  private LoneGroup group;
  private Coordinator coordinator;

  /** Partitions that groups were told to make, with the group. */
  private final Map<Integer, Integer> made = new TreeMap<>();

  /** A group that does not answer. */
  private int broken;

  /** The inodes that the leader of group 1 reports. */
  private long inodes;

  private CompletableFuture<ParticipateReply> ask(
      RaftGroupId group, ParticipateRequest request, Deadline deadline) {
    if (group.value() == broken) {
      return CompletableFuture.failedFuture(
          new ErrorCodeException(ErrorCode.UNREACHABLE, "broken"));
    }
    int partition = request.getCreatePartition().getPartition();
    assertThat(made.getOrDefault(partition, group.value())).isEqualTo(group.value());
    made.put(partition, group.value());
    return CompletableFuture.completedFuture(ParticipateReply.getDefaultInstance());
  }

  @BeforeEach
  void start() throws Exception {
    coordinator =
        new Coordinator(
            LeasePeriods.DEFAULT.session(), Scheduler.SYSTEM, WallClock.SYSTEM, () -> 0);
    group = new LoneGroup(directory, coordinator);
    while (coordinator.leaderTerm() == null) {
      LockSupport.parkNanos(1_000_000);
    }
    FormCluster.Builder form = FormCluster.newBuilder().setUuid("some");
    for (int group = 1; group <= 14; group++) {
      form.addGroups(GroupInfo.newBuilder().setId(group).addAllServers(List.of(1, 2, 3)));
    }
    propose(CoordinatorChange.newBuilder().setFormCluster(form));
    IntStream.rangeClosed(1, 4).forEach(this::register);
    propose(
        CoordinatorChange.newBuilder()
            .setCreateFileSystem(
                CreateFileSystem.newBuilder()
                    .setFileSystem(
                        FileSystem.newBuilder()
                            .setName("train")
                            .addAllPartitionGroups(
                                IntStream.rangeClosed(1, 14).boxed().toList()))));
    propose(
        CoordinatorChange.newBuilder()
            .setActivateFileSystem(ActivateFileSystem.newBuilder().setId(1)));
    beat(14);
  }

  @AfterEach
  void stop() {
    group.close();
  }

  private int propose(CoordinatorChange.Builder change) {
    CoordinatorOutcome outcome = coordinator.propose(coordinator.leaderTerm(), change).join();
    assertThat(outcome.getKind()).isEqualTo(CoordinatorOutcome.Kind.DONE);
    return outcome.getId();
  }

  private void register(int server) {
    propose(
        CoordinatorChange.newBuilder()
            .setRegisterServer(
                RegisterServer.newBuilder().setServer(ServerInfo.newBuilder().setId(server))));
  }

  /** All servers are heard of; each leads the groups of which it is the first member. */
  private void beat(int lastLed) {
    for (int server = 1; server <= 4; server++) {
      ServerHeartbeatRequest.Builder beat =
          ServerHeartbeatRequest.newBuilder()
              .setServer(ServerInfo.newBuilder().setId(server))
              .setUpMillis(Duration.ofDays(1).toMillis())
              .setRoutingEpoch(coordinator.tables().cluster().getRoutingEpoch());
      for (int group = 0; group <= lastLed; group++) {
        if (coordinator.tables().membersOf(group).indexOf(server) == 0) {
          beat.addGroups(
              GroupLoad.newBuilder()
                  .setGroup(group)
                  .setLeader(true)
                  .setTerm(1)
                  .setInodes(group == 1 ? inodes : 0));
        }
      }
      coordinator.leaderTerm().reports().add(beat.build());
    }
  }

  /** A round of a leader of the coordinator that remembers nothing of earlier ones. */
  private void round() throws IOException {
    ClusterExpander growth =
        new ClusterExpander(
            coordinator, new JobStepRunner(coordinator, this::ask, WallClock.SYSTEM));
    growth.formGroups(coordinator.leaderTerm());
    growth.spread(coordinator.leaderTerm(), fileSystem());
  }

  private FileSystem fileSystem() {
    return coordinator.tables().fileSystem(1);
  }

  private List<Integer> groups() {
    return coordinator.tables().groups().stream().map(GroupInfo::getId).toList();
  }

  @Test
  void directories_go_to_new_groups_once_every_mount_has_heard_of_them() throws Exception {
    int session =
        propose(
            CoordinatorChange.newBuilder()
                .setOpenSession(
                    OpenSession.newBuilder().setSession(Session.newBuilder().setFileSystem(1))));
    coordinator.leaderTerm().leases().begin(new SessionId(session));
    round();
    assertThat(groups()).hasSize(16).contains(15, 16);
    assertThat(coordinator.tables().membersOf(15)).contains(4).hasSize(3);
    assertThat(coordinator.tables().coordinators()).containsExactly(1, 2, 3);
    assertThat(made).as("groups without a leader").isEmpty();

    beat(16);
    broken = 16;
    try {
      round();
    } catch (ErrorCodeException e) { // the next round makes the same partition again
      assertThat(e).hasMessage("broken");
    }
    assertThat(fileSystem().getPartitionGroupsCount()).isEqualTo(14);
    broken = 0;
    round();
    assertThat(made).isEqualTo(Map.of(14, 15, 15, 16));
    assertThat(fileSystem().getPartitionGroupsList()).hasSize(16).endsWith(15, 16);

    round();
    assertThat(fileSystem().getOpenPartitions()).isEqualTo(14);
    long epoch = fileSystem().getPartitionsEpoch();
    assertThat(epoch).isEqualTo(coordinator.tables().cluster().getRoutingEpoch());
    coordinator
        .leaderTerm()
        .leases()
        .recordStatus(
            new SessionId(session), Client.newBuilder().setRoutingEpoch(epoch - 1).build());
    round();
    assertThat(fileSystem().getOpenPartitions()).isEqualTo(14);
    coordinator
        .leaderTerm()
        .leases()
        .recordStatus(new SessionId(session), Client.newBuilder().setRoutingEpoch(epoch).build());
    round();
    assertThat(fileSystem().getOpenPartitions()).as("metaservers have not heard").isEqualTo(14);
    beat(16);
    round();
    assertThat(fileSystem().getOpenPartitions()).isZero();
    round();
    assertThat(groups()).hasSize(16);
  }

  private int pendingGroups() {
    return ClusterExpander.pendingGroups(
        coordinator.leaderTerm().reports().picture(coordinator.tables(), List.of()),
        coordinator.tables());
  }

  @Test
  void inodes_add_the_planned_groups_once_balancing_is_resumed() throws Exception {
    inodes = 120_000_000;
    beat(14);
    propose(
        CoordinatorChange.newBuilder().setSetBalancing(SetBalancing.newBuilder().setPaused(true)));
    round();
    assertThat(groups()).hasSize(14);
    assertThat(pendingGroups()).isZero();

    propose(CoordinatorChange.newBuilder().setSetBalancing(SetBalancing.getDefaultInstance()));
    assertThat(pendingGroups()).isEqualTo(10);
    for (int i = 0; i < 10; i++) {
      round();
      beat(groups().size());
    }
    assertThat(groups()).hasSize(24);
    assertThat(fileSystem().getPartitionGroupsList()).hasSize(24);
    assertThat(pendingGroups()).isZero();
  }

  @Test
  void nothing_grows_while_balancing_is_paused() throws Exception {
    propose(
        CoordinatorChange.newBuilder().setSetBalancing(SetBalancing.newBuilder().setPaused(true)));
    round();
    assertThat(groups()).hasSize(14);

    propose(CoordinatorChange.newBuilder().setSetBalancing(SetBalancing.getDefaultInstance()));

    round();
    assertThat(groups()).hasSize(16);
  }
}
