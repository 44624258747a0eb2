package io.curvefs.metaserver.coordinator.membership;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.coordinator.SimulatedLoneGroup;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.JobStepRunner;
import io.curvefs.metaserver.coordinator.leader.PeriodicCoordinatorJob;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.proto.ActivateFileSystem;
import io.curvefs.proto.BalanceLimits;
import io.curvefs.proto.BalanceReply;
import io.curvefs.proto.BalanceRequest;
import io.curvefs.proto.BalanceStep;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CreateFileSystem;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FormCluster;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.GroupLoad;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.PartitionId;
import io.curvefs.proto.PartitionStats;
import io.curvefs.proto.ReconfigureGroupReply;
import io.curvefs.proto.ReconfigureGroupRequest;
import io.curvefs.proto.RegisterServer;
import io.curvefs.proto.ServerBalance;
import io.curvefs.proto.ServerHeartbeatRequest;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.simulation.InSimulation;
import io.curvefs.runtime.simulation.SimulatedProcess;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * The coordinator on a simulated log, after two servers have joined three. The servers are made up.
 */
@Tag("extended")
class BalanceRunnerTest {
  private static final int PARTITIONS = 24;
  private static final int MINUTE = 60;
  private static final long GIB = 1L << 30;

  @TempDir private Path directory;
  @RegisterExtension final InSimulation inSimulation = new InSimulation();

  private final SimulatedProcess process = inSimulation.simulation().driver();
  private final AtomicLong nanoTime = new AtomicLong();
  private final ScheduledExecutorService thread = process.newScheduledPool("jobs", 1);
  private final Map<Integer, Integer> leaders = new TreeMap<>();
  private final Set<Integer> up = new TreeSet<>();
  private Coordinator coordinator;
  private ReplicaMover moves;
  private GroupSplitter splits;
  private ClusterExpander expander;
  private BalanceStepExecutor jobs;

  /** The requests a second for partition 0. */
  private long hotRequests;

  private long hotRequestsTotal;
  private long groupBytes;
  private long server2FreeBytes = 500 * GIB;
  private boolean server2Differs;
  private boolean transfersFail;
  private boolean movesHang;
  private boolean splitsHang;

  @BeforeEach
  void start() throws Exception {
    coordinator = SimulatedLoneGroup.start(inSimulation.simulation(), directory, nanoTime::get);
    moves = new ReplicaMover(coordinator, this::steer, server -> null, nanoTime::get, thread);
    splits =
        new GroupSplitter(
            coordinator,
            this::steer,
            (server, request, timeout) -> CompletableFuture.completedFuture(null),
            thread);
    jobs =
        new BalanceStepExecutor(
            coordinator,
            this::steer,
            moves,
            splits,
            new ServerDrainer(coordinator, moves),
            process,
            thread);
    expander =
        new ClusterExpander(
            coordinator,
            new JobStepRunner(
                coordinator,
                (group, request, deadline) ->
                    CompletableFuture.completedFuture(ParticipateReply.getDefaultInstance()),
                process));
    FormCluster.Builder form = FormCluster.newBuilder().setUuid("some");
    for (int group = 1; group <= 3; group++) {
      form.addGroups(GroupInfo.newBuilder().setId(group).addAllServers(List.of(1, 2, 3)));
    }
    change(CoordinatorChange.newBuilder().setFormCluster(form));
    IntStream.rangeClosed(1, 5).forEach(this::join);
    FileSystem.Builder train = FileSystem.newBuilder().setName("train");
    IntStream.range(0, PARTITIONS).forEach(i -> train.addPartitionGroups(1 + i % 3));
    change(
        CoordinatorChange.newBuilder()
            .setCreateFileSystem(CreateFileSystem.newBuilder().setFileSystem(train)));
    change(
        CoordinatorChange.newBuilder()
            .setActivateFileSystem(ActivateFileSystem.newBuilder().setId(1)));
    pass(2);
  }

  private void tick(PeriodicCoordinatorJob job) {
    process.join(CompletableFuture.runAsync(job::tick, thread));
  }

  private void change(CoordinatorChange.Builder change) {
    process.join(coordinator.propose(coordinator.leaderTerm(), change));
  }

  private static ServerInfo.Builder server(int id) {
    return ServerInfo.newBuilder().setId(id).setHost("host" + id);
  }

  private void join(int id) {
    change(
        CoordinatorChange.newBuilder()
            .setRegisterServer(RegisterServer.newBuilder().setServer(server(id))));
    up.add(id);
  }

  private CompletableFuture<ReconfigureGroupReply> steer(
      RaftGroupId group, ReconfigureGroupRequest request, Deadline deadline) {
    if ((request.hasLead() && transfersFail)
        || (request.hasChangeMembers() && movesHang)
        || (request.hasSeal() && splitsHang)) {
      return CompletableFuture.failedFuture(new ErrorCodeException(ErrorCode.UNREACHABLE, "cut"));
    }
    if (request.hasLead()) {
      leaders.put(group.value(), request.getLead().getId());
    }
    return CompletableFuture.completedFuture(
        ReconfigureGroupReply.newBuilder()
            .setHasAdded(request.getChangeMembers().hasAdded())
            .build());
  }

  private void pass(int seconds) throws Exception {
    for (int second = 0; second < seconds; second++) {
      nanoTime.addAndGet(TimeUnit.SECONDS.toNanos(1));
      hotRequestsTotal += hotRequests;
      up.forEach(this::report);
      tick(jobs);
      // The clock must not advance while a step waits for the log.
      while (!movesHang
          && coordinator.leaderTerm().balance().describeRunning().stream()
              .anyMatch(step -> !splitsHang || step.getKind() != BalanceStep.Kind.SPLIT)) {
        up.forEach(this::report);
        tick(moves);
        tick(splits);
        process.pause(Duration.ofMillis(1));
      }
      expander.formGroups(coordinator.leaderTerm());
      expander.spread(coordinator.leaderTerm(), coordinator.tables().fileSystem(1));
    }
  }

  private void report(int id) {
    CoordinatorTables tables = coordinator.tables();
    Set<Integer> groups = new TreeSet<>(tables.groupsOf(id));
    tables.runningMoves().stream()
        .filter(move -> move.getAdd() == id)
        .forEach(move -> groups.add(move.getGroup()));
    ServerHeartbeatRequest.Builder beat =
        ServerHeartbeatRequest.newBuilder()
            .setServer(server(id))
            .setUpMillis(TimeUnit.NANOSECONDS.toMillis(nanoTime.get()));
    if (groupBytes > 0) {
      beat.setDiskBytes(1000 * GIB).setDiskFreeBytes(id == 2 ? server2FreeBytes : 500 * GIB);
    }
    List<Integer> owners = tables.fileSystem(1).getPartitionGroupsList();
    for (int group : groups) {
      GroupLoad.Builder load = beat.addGroupsBuilder().setGroup(group).setLastIndex(100);
      load.setDiffers(server2Differs && id == 2).setDiskBytes(groupBytes);
      List<Integer> living = tables.membersOf(group).stream().filter(up::contains).toList();
      int leader = leaders.getOrDefault(group, 0);
      load.setLeader(
          !living.isEmpty()
              && id == (living.contains(leader) ? leader : living.get(group % living.size())));
      for (int i = 0; load.getLeader() && i < owners.size(); i++) {
        if (owners.get(i) == group) {
          long inodes = i < PARTITIONS ? 1500 + 50 * i : 0;
          load.setInodes(load.getInodes() + inodes)
              .addPartitions(
                  PartitionStats.newBuilder()
                      .setId(PartitionId.newBuilder().setFileSystem(1).setPartition(i))
                      .setInodes(inodes)
                      .setRequests(i == 0 ? hotRequestsTotal : 0));
        }
      }
    }
    coordinator.leaderTerm().reports().add(beat.build());
  }

  private BalanceReply ask(BalanceRequest.Builder request) {
    return process.join(jobs.handle(coordinator.leaderTerm(), request.build())).getBalance();
  }

  private BalanceReply status() {
    return ask(BalanceRequest.newBuilder().setMaySplit(true));
  }

  private BalanceReply plan() {
    return ask(BalanceRequest.newBuilder().setMaySplit(true).setRemembersPlan(true));
  }

  private BalanceReply run(boolean maySplit) {
    return ask(BalanceRequest.newBuilder().setKind(BalanceRequest.Kind.RUN).setMaySplit(maySplit));
  }

  private BalanceReply finish() throws Exception {
    for (int second = 0; coordinator.leaderTerm().balance().isRunning(); second++) {
      assertThat(second).as("the run ends").isLessThan(10 * MINUTE);
      pass(1);
    }
    return status();
  }

  private static List<List<Long>> shares(BalanceReply reply) {
    return reply.getServersList().stream()
        .map(one -> List.of(one.getInodes(), one.getLedInodes(), (long) one.getLeaders()))
        .toList();
  }

  private static List<List<Long>> plannedShares(BalanceReply reply) {
    return reply.getServersList().stream()
        .map(
            one ->
                List.of(
                    one.getInodesPlanned(),
                    one.getLedInodesPlanned(),
                    (long) one.getLeadersPlanned()))
        .toList();
  }

  @Test
  void a_run_does_what_the_plan_showed_and_automatic_balancing_leaves_it_so() throws Exception {
    BalanceReply plan = plan();

    assertThat(run(true).getPlannedList()).isEqualTo(plan.getPlannedList());

    BalanceReply after = finish();

    assertThat(after.getFailedList()).isEmpty();
    assertThat(after.getDeviationsList()).isEmpty();
    assertThat(after.getRunEnded() && after.getSettled()).isTrue();
    assertThat(after.getPlannedList()).isEmpty();
    assertThat(after.getGroupsList()).hasSize(1 + 20);
    assertThat(shares(after)).isEqualTo(plannedShares(plan));
    assertThat(coordinator.leaderTerm().reports().loads()).as("retired groups").hasSize(1 + 20);
    pass(3 * MINUTE);
    assertThat(shares(status())).isEqualTo(shares(after));
  }

  @Test
  void a_run_spreads_the_leaders_again_if_elections_have_moved_them_meanwhile() throws Exception {
    run(true);
    while (status().getPlannedCount() > 0) {
      pass(1);
    }
    leaders.replaceAll((group, leader) -> 1);

    BalanceReply after = finish();

    assertThat(after.getDeviationsList()).singleElement().asString().contains("has elected");
    assertThat(after.getServersList()).map(ServerBalance::getLedInodes).allMatch(led -> led > 5000);
  }

  @Test
  void neither_a_run_without_splits_nor_the_default_settings_split_a_group() throws Exception {
    run(false);
    finish();
    pass(3 * MINUTE);

    assertThat(coordinator.tables().splits()).isEmpty();
    assertThat(status().getSettled()).isTrue();
    assertThat(status().getPlanned(0).getKind()).isEqualTo(BalanceStep.Kind.SPLIT);
  }

  @Test
  void automatic_splits_come_before_new_groups() throws Exception {
    change(
        CoordinatorChange.newBuilder().setSetLimits(BalanceLimits.newBuilder().setAutoSplit(true)));
    pass(3 * MINUTE);

    BalanceReply after = finish();

    assertThat(coordinator.tables().splits()).isNotEmpty();
    assertThat(after.getGroupsList()).hasSize(1 + 20);
    assertThat(after.getServersList()).map(ServerBalance::getLedInodes).allMatch(led -> led > 5000);
  }

  @Test
  void a_run_says_why_it_differs_from_the_plan() throws Exception {
    plan();
    join(6);
    pass(1);

    assertThat(run(true).getDeviationsList())
        .singleElement()
        .asString()
        .contains("'curvefs balance plan'", "server 6 has become available");
  }

  @Test
  void the_plan_names_an_obstacle_and_the_run_splits_once_it_is_gone() throws Exception {
    groupBytes = 10 * GIB;
    server2FreeBytes = 12 * GIB - 1;
    pass(1);
    assertThat(run(true).getObstaclesList())
        .singleElement()
        .asString()
        .startsWith("cannot split groups 1, 2, 3: ");
    pass(1);
    server2FreeBytes = 500 * GIB;

    assertThat(finish().getDeviationsList()).anyMatch(why -> why.endsWith("can be split now"));
    assertThat(coordinator.tables().splits()).isNotEmpty();
  }

  @Test
  void no_group_is_split_while_its_replicas_differ() throws Exception {
    server2Differs = true;
    pass(1);

    BalanceReply plan = plan();

    assertThat(plan.getObstaclesList()).isNotEmpty().allMatch(why -> why.contains("differ"));
    assertThat(plan.getPlannedList()).noneMatch(step -> step.getKind() == BalanceStep.Kind.SPLIT);
  }

  @Test
  void a_group_is_split_only_if_each_member_has_room_for_a_second_copy() throws Exception {
    List<PartitionId> moved =
        List.of(PartitionId.newBuilder().setFileSystem(1).setPartition(3).build());
    groupBytes = 10 * GIB;
    server2FreeBytes = 12 * GIB - 1;
    pass(1);

    assertThat(plan().getObstaclesList())
        .isNotEmpty()
        .allMatch(why -> why.contains("metaserver 2"));
    assertThatThrownBy(() -> process.join(splits.split(coordinator.leaderTerm(), 1, moved)))
        .hasMessageContainingAll("cannot split group 1", "metaserver 2", "12.0 GiB");
    assertThat(coordinator.tables().splits()).isEmpty();

    server2FreeBytes = 12 * GIB;
    pass(1);

    assertThat(process.join(splits.split(coordinator.leaderTerm(), 1, moved)).getDone()).isTrue();
  }

  @Test
  void the_requests_of_each_partition_are_measured() throws Exception {
    hotRequests = 500;
    pass(10);

    assertThat(plan().getWarningsList())
        .singleElement()
        .asString()
        .startsWith("one partition of group 1 has 100% of the requests");
  }

  @Test
  void a_run_ends_although_its_steps_fail() throws Exception {
    transfersFail = true;
    run(true);

    BalanceReply after = finish();

    assertThat(after.getFailedList()).isNotEmpty();
    assertThat(after.getDeviationsList()).anyMatch(why -> why.endsWith("failed"));
  }

  @Test
  void a_run_ends_although_a_move_hangs() throws Exception {
    movesHang = true;
    run(false);

    assertThat(finish().getFailedList())
        .map(BalanceStep::getProblem)
        .contains("no progress for 5 minutes");
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void other_groups_are_repaired_while_a_split_hangs(boolean autoSplit) throws Exception {
    change(
        CoordinatorChange.newBuilder()
            .setSetLimits(BalanceLimits.newBuilder().setAutoSplit(autoSplit)));
    splitsHang = true;
    int parent = run(true).getPlanned(0).getGroup();
    pass(1);
    while (coordinator.tables().runningSplit() == null) {
      process.pause(Duration.ofMillis(10));
    }

    up.remove(3);
    pass(11 * MINUTE);

    assertThat(coordinator.tables().groupsOf(3))
        .filteredOn(group -> group != 0)
        .containsExactly(parent);
    assertThat(status().getInProgressList())
        .map(BalanceStep::getProblem)
        .anyMatch(why -> why.contains("cut"));
  }

  @Test
  void no_split_cancels_the_splits_of_a_run_but_a_request_without_a_choice_only_joins_it()
      throws Exception {
    splitsHang = true;
    run(true);

    assertThat(ask(BalanceRequest.newBuilder().setKind(BalanceRequest.Kind.RUN)).getPlannedList())
        .map(BalanceStep::getKind)
        .contains(BalanceStep.Kind.SPLIT);
    assertThat(run(false).getDeviationsList()).singleElement().asString().contains("taken over");
    splitsHang = false;

    assertThat(finish().getFailedList()).isEmpty();
    assertThat(coordinator.tables().splits()).as("those that had begun").hasSizeLessThan(2);
  }
}
