package io.curvefs.metaserver.coordinator.membership;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.coordinator.SimulatedLoneGroup;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.proto.ChangeMembers;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.FormCluster;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.GroupLoad;
import io.curvefs.proto.MoveReplicaRequest;
import io.curvefs.proto.ReconfigureGroupReply;
import io.curvefs.proto.ReconfigureGroupRequest;
import io.curvefs.proto.RegisterServer;
import io.curvefs.proto.ReplicaMove;
import io.curvefs.proto.ServerHeartbeatRequest;
import io.curvefs.proto.ServerInfo;
import io.curvefs.proto.SnapshotTraffic;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.simulation.InSimulation;
import io.curvefs.runtime.simulation.SimulatedProcess;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/** The coordinator's side of moves, on a simulated log, with groups that do as the test says. */
class ReplicaMoverTest {
  @TempDir private Path directory;
  @RegisterExtension final InSimulation inSimulation = new InSimulation();

  private final SimulatedProcess process = inSimulation.simulation().driver();
  private final AtomicLong nanos = new AtomicLong();
  private Coordinator coordinator;
  private ReplicaMover moves;

  /** Why no server can be reached. */
  private String unreachable;

  /** What the leaders of all groups answer. */
  private Function<ChangeMembers, ReconfigureGroupReply.Builder> groups;

  private CompletableFuture<ReconfigureGroupReply> steer(
      RaftGroupId group, ReconfigureGroupRequest request, Deadline deadline) {
    try {
      return CompletableFuture.completedFuture(groups.apply(request.getChangeMembers()).build());
    } catch (IllegalStateException e) {
      return CompletableFuture.failedFuture(e.getCause());
    }
  }

  private static ReconfigureGroupReply.Builder refuse(ErrorCode refusal, String why) {
    throw new IllegalStateException(new ErrorCodeException(refusal, why));
  }

  @BeforeEach
  void start() throws Exception {
    coordinator = SimulatedLoneGroup.start(inSimulation.simulation(), directory, process::nanoTime);
    FormCluster.Builder form = FormCluster.newBuilder().setUuid("some");
    for (int group = 1; group <= 2; group++) {
      form.addGroups(GroupInfo.newBuilder().setId(group).addAllServers(List.of(1, 2, 3)));
    }
    propose(CoordinatorChange.newBuilder().setFormCluster(form));
    for (int server = 1; server <= 5; server++) {
      propose(
          CoordinatorChange.newBuilder()
              .setRegisterServer(
                  RegisterServer.newBuilder().setServer(ServerInfo.newBuilder().setId(server))));
    }
    beat(4, 0, 1, 2);
    beat(5, 0, 1, 2);
    startMoves();
  }

  private void propose(CoordinatorChange.Builder change) {
    assertThat(process.join(coordinator.propose(coordinator.leaderTerm(), change)).getKind())
        .isEqualTo(CoordinatorOutcome.Kind.DONE);
  }

  /** As a server that becomes the coordinator's leader. */
  private void startMoves() {
    moves =
        new ReplicaMover(
            coordinator,
            this::steer,
            server -> unreachable,
            nanos::get,
            process.newScheduledPool("moves", 1));
    moves.start();
  }

  /** The servers that are to get replicas have begun with them. */
  private void beat(int server, int... replicas) {
    ServerHeartbeatRequest.Builder beat =
        ServerHeartbeatRequest.newBuilder().setServer(ServerInfo.newBuilder().setId(server));
    IntStream.of(replicas).forEach(group -> beat.addGroups(GroupLoad.newBuilder().setGroup(group)));
    coordinator.leaderTerm().reports().add(beat.build());
  }

  private void until(BooleanSupplier condition) {
    while (!condition.getAsBoolean()) {
      process.pause(Duration.ofMillis(1));
    }
  }

  private ReplicaMove begin(int group, int from, int to) {
    return process
        .join(
            moves.handle(
                coordinator.leaderTerm(),
                MoveReplicaRequest.newBuilder().setGroup(group).setFrom(from).setTo(to).build()))
        .getMove();
  }

  private ReplicaMove end(int group) {
    until(() -> coordinator.tables().move(group).getState() != ReplicaMove.State.RUNNING);
    return coordinator.tables().move(group);
  }

  @Test
  void the_next_leader_finishes_what_one_has_begun_and_routing_follows() {
    groups = change -> refuse(ErrorCode.BUSY, "it is changing its members");
    ReplicaMove move = begin(1, 2, 4);
    assertThat(begin(1, 2, 4)).as("asked again").isEqualTo(move);
    long epoch = coordinator.tables().cluster().getRoutingEpoch();
    moves.close();
    assertThat(coordinator.tables().membersOf(1)).containsExactly(1, 2, 3);

    groups =
        change -> {
          assertThat(change.getAdded().getId()).isEqualTo(4);
          assertThat(change.getRemoved().getId()).isEqualTo(2);
          return ReconfigureGroupReply.newBuilder().setHasAdded(true);
        };
    startMoves();
    assertThat(end(1).getState()).isEqualTo(ReplicaMove.State.DONE);
    assertThat(coordinator.tables().membersOf(1)).containsExactly(1, 3, 4);
    assertThat(coordinator.tables().membersOf(2)).containsExactly(1, 2, 3);
    assertThat(coordinator.tables().coordinators()).containsExactly(1, 2, 3);
    assertThat(coordinator.tables().cluster().getRoutingEpoch()).isEqualTo(epoch + 1);
    assertThat(begin(1, 2, 4).getState()).as("asked late").isEqualTo(ReplicaMove.State.DONE);
  }

  @Test
  void what_does_not_go_on_is_undone_and_says_why() {
    groups =
        change ->
            change.getQueryOnly()
                ? ReconfigureGroupReply.newBuilder().setQueriedOnly(true).setHasRemoved(true)
                : refuse(ErrorCode.WRONG_STATE, "server 4 does not take it");
    begin(0, 2, 4);
    until(
        () -> {
          nanos.addAndGet(ReplicaMover.STALL_TIMEOUT.toNanos() / 2);
          return coordinator.tables().runningMoves().isEmpty();
        });

    ReplicaMove undone = end(0);
    assertThat(undone.getState()).isEqualTo(ReplicaMove.State.ROLLED_BACK);
    assertThat(undone.getProblem()).contains("2 minutes", "server 4 does not take it");
    assertThat(coordinator.tables().coordinators()).containsExactly(1, 2, 3);
  }

  @Test
  void nobody_is_asked_to_take_a_server_that_raft_cannot_reach() {
    groups =
        change ->
            ReconfigureGroupReply.newBuilder()
                .setHasAdded(!change.getQueryOnly())
                .setQueriedOnly(true);
    unreachable = "port 6701 is closed";
    begin(1, 2, 4);
    until(
        () -> {
          nanos.addAndGet(ReplicaMover.STALL_TIMEOUT.toNanos() / 2);
          return coordinator.tables().runningMoves().isEmpty();
        });
    assertThat(end(1).getProblem()).contains("port 6701 is closed");
  }

  /** Otherwise the group would keep four members, and no other move could replace the lost one. */
  @Test
  void a_move_whose_new_member_is_lost_between_its_two_steps_still_ends() {
    groups =
        change ->
            ReconfigureGroupReply.newBuilder()
                .setHasAdded(true)
                .setHasRemoved(change.getQueryOnly())
                .setQueriedOnly(change.getQueryOnly());
    unreachable = "port 6701 is closed";
    begin(1, 2, 4);
    for (int i = 0; i < 100 && !coordinator.tables().runningMoves().isEmpty(); i++) {
      nanos.addAndGet(ReplicaMover.STALL_TIMEOUT.toNanos() / 10);
      process.pause(Duration.ofSeconds(2));
    }

    assertThat(coordinator.tables().membersOf(1)).containsExactly(1, 3, 4);
    assertThat(begin(1, 4, 5).getState()).isEqualTo(ReplicaMove.State.RUNNING);
  }

  @Test
  void a_busy_group_counts_as_progress_only_while_bytes_arrive() {
    groups = change -> refuse(ErrorCode.BUSY, "it is changing its members");
    receive(100);
    ReplicaMove move = begin(1, 2, 4);
    until(
        () -> {
          nanos.addAndGet(ReplicaMover.STALL_TIMEOUT.toNanos() / 2);
          return moves
              .withStallReason(move)
              .getProblem()
              .contains("4 has received nothing of group 1");
        });

    receive(200);
    until(() -> moves.withStallReason(move).getProblem().isEmpty());
    assertThat(coordinator.tables().runningMoves()).hasSize(1);
  }

  private void receive(long bytes) {
    SnapshotTraffic.Builder copy =
        SnapshotTraffic.newBuilder().setReceiving(true).setReceivedBytes(bytes);
    coordinator
        .leaderTerm()
        .reports()
        .add(
            ServerHeartbeatRequest.newBuilder()
                .setServer(ServerInfo.newBuilder().setId(4))
                .addGroups(GroupLoad.newBuilder().setGroup(1).setSnapshots(copy))
                .build());
  }

  @Test
  void a_group_has_one_move_at_a_time_and_a_server_gets_one() {
    groups = change -> refuse(ErrorCode.BUSY, "it is changing its members");
    begin(1, 2, 4);
    assertThatThrownBy(() -> begin(1, 1, 5)).hasMessageContaining("from metaserver 2 to");
    assertThatThrownBy(() -> begin(2, 1, 4)).hasMessageContaining("wait until it has finished");
    assertThat(begin(2, 2, 5).getState()).isEqualTo(ReplicaMove.State.RUNNING);
  }

  @Test
  void what_cannot_be_moved_is_named() {
    assertThatThrownBy(() -> begin(7, 1, 4)).hasMessageContaining("no Raft group 7");
    assertThatThrownBy(() -> begin(1, 1, 9)).hasMessageContaining("no metaserver 9");
    assertThatThrownBy(() -> begin(1, 1, 2)).hasMessageContaining("2 already has a replica");
    assertThatThrownBy(() -> begin(1, 5, 4)).hasMessageContaining("only metaservers 1, 2, 3 have");
  }
}
