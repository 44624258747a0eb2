package io.curvefs.metaserver.coordinator.membership;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.table.CoordinatorStateMachine;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.metaserver.raft.RaftGroupReplica;
import io.curvefs.metaserver.raft.RaftHost;
import io.curvefs.metaserver.raft.RaftSettings;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.metaserver.store.SharedRocksDbMemory;
import io.curvefs.metaserver.testing.RaftHosts;
import io.curvefs.proto.ChangeMembers;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.DrainServerReply;
import io.curvefs.proto.DrainServerRequest;
import io.curvefs.proto.FormCluster;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.GroupLoad;
import io.curvefs.proto.ReconfigureGroupReply;
import io.curvefs.proto.ReconfigureGroupRequest;
import io.curvefs.proto.RegisterServer;
import io.curvefs.proto.ReplicaMove;
import io.curvefs.proto.ServerHeartbeatRequest;
import io.curvefs.proto.ServerInfo;
import io.curvefs.proto.SetBalancing;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.testing.FreePorts;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The coordinator on a real log cares for replicas; the servers and their groups are made up. */
@Timeout(60)
class ClusterCareTest {
  private static final int GROUPS = 4;
  private static final int MINUTE = 60;

  @TempDir private Path directory;

  private final SharedRocksDbMemory resources = new SharedRocksDbMemory(16 << 20, 16 << 20);
  private final AtomicLong nanoTime = new AtomicLong();
  private final ScheduledExecutorService thread = Executors.newSingleThreadScheduledExecutor();
  private final ScheduledExecutorService movesThread = Executors.newSingleThreadScheduledExecutor();
  private RaftHost host;
  private RaftGroupReplica<CoordinatorOutcome> raft;
  private Coordinator coordinator;
  private ReplicaMover moves;
  private ServerDrainer leaving;
  private BalanceStepExecutor jobs;

  /** Those that report. */
  private final Set<Integer> up = new TreeSet<>();

  /** By group, when it was moved. */
  private final Map<Integer, Integer> leaders = new HashMap<>();

  /** While set, leader transfers fail. */
  private boolean isPartitioned;

  private int failedTransfers;

  @BeforeEach
  void start() throws Exception {
    HostPort address = new HostPort("127.0.0.1", FreePorts.one());
    host =
        RaftHosts.start(
            address,
            "test",
            directory.resolve("logs"),
            resources,
            new RaftSettings(200, 3600, 0, 5_000),
            m -> {});
    raft =
        host.startGroup(
            new RaftGroupId(0),
            directory,
            List.of(address),
            new CoordinatorStateMachine(),
            kind -> {},
            problem -> {});
    coordinator =
        new Coordinator(
            LeasePeriods.DEFAULT.session(), Scheduler.SYSTEM, WallClock.SYSTEM, nanoTime::get);
    coordinator.attachReplica(raft);
    moves = new ReplicaMover(coordinator, this::steer, server -> null, nanoTime::get, movesThread);
    leaving = new ServerDrainer(coordinator, moves);
    GroupSplitter splits =
        new GroupSplitter(
            coordinator,
            this::steer,
            (server, request, timeout) -> CompletableFuture.failedFuture(new AssertionError()),
            movesThread);
    jobs =
        new BalanceStepExecutor(
            coordinator, this::steer, moves, splits, leaving, WallClock.SYSTEM, thread);
    while (coordinator.leaderTerm() == null) {
      LockSupport.parkNanos(100_000);
    }
  }

  @AfterEach
  void stop() {
    jobs.close();
    moves.close();
    raft.close();
    host.close();
    resources.close();
  }

  private void form(Integer... servers) throws Exception {
    FormCluster.Builder form = FormCluster.newBuilder().setUuid("some");
    for (int group = 1; group <= GROUPS; group++) {
      form.addGroups(GroupInfo.newBuilder().setId(group).addAllServers(List.of(servers)));
    }
    change(CoordinatorChange.newBuilder().setFormCluster(form));
    register(servers);
  }

  private void register(Integer... servers) throws Exception {
    for (int id : servers) {
      change(
          CoordinatorChange.newBuilder()
              .setRegisterServer(RegisterServer.newBuilder().setServer(server(id))));
      up.add(id);
    }
  }

  private void change(CoordinatorChange.Builder change) throws Exception {
    coordinator
        .propose(Objects.requireNonNull(coordinator.leaderTerm()), change)
        .get(60, TimeUnit.SECONDS);
  }

  private static ServerInfo server(int id) {
    return ServerInfo.newBuilder().setId(id).setHost("host" + id).setPort(6700).build();
  }

  /** Each group does at once what it is told. */
  private CompletableFuture<ReconfigureGroupReply> steer(
      RaftGroupId group, ReconfigureGroupRequest request, Deadline deadline) {
    if (request.hasLead()) {
      if (isPartitioned) {
        failedTransfers++;
        return CompletableFuture.failedFuture(
            new ErrorCodeException(ErrorCode.WRONG_STATE, "no route to the follower"));
      }
      leaders.put(group.value(), request.getLead().getId());
      return CompletableFuture.completedFuture(ReconfigureGroupReply.getDefaultInstance());
    }
    ChangeMembers change = request.getChangeMembers();
    return CompletableFuture.completedFuture(
        ReconfigureGroupReply.newBuilder()
            .setHasAdded(change.hasAdded())
            .setQueriedOnly(change.getQueryOnly())
            .build());
  }

  private void pass(int seconds) throws Exception {
    for (int second = 0; second < seconds; second++) {
      nanoTime.addAndGet(TimeUnit.SECONDS.toNanos(1));
      up.forEach(this::report);
      thread.submit(jobs::tick).get();
      // A step runs before its move is committed, and the clock must not advance meanwhile.
      while (!coordinator.leaderTerm().balance().describeRunning().isEmpty()
          || !coordinator.tables().runningMoves().isEmpty()) {
        up.forEach(this::report); // with the replicas that they are to get
        movesThread.submit(moves::tick).get();
      }
    }
  }

  private void report(int id) {
    CoordinatorTables tables = coordinator.tables();
    Set<Integer> groups = new TreeSet<>(tables.groupsOf(id));
    tables.runningMoves().stream()
        .filter(move -> move.getAdd() == id)
        .map(ReplicaMove::getGroup)
        .forEach(groups::add);
    ServerHeartbeatRequest.Builder beat =
        ServerHeartbeatRequest.newBuilder()
            .setServer(server(id))
            .setUpMillis(TimeUnit.NANOSECONDS.toMillis(nanoTime.get()));
    for (int group : groups) {
      beat.addGroups(
          GroupLoad.newBuilder()
              .setGroup(group)
              .setLeader(leader(tables, group) == id)
              .setLastIndex(100));
    }
    coordinator.leaderTerm().reports().add(beat.build());
  }

  private int leader(CoordinatorTables tables, int group) {
    List<Integer> living = tables.membersOf(group).stream().filter(up::contains).toList();
    Integer moved = leaders.get(group);
    return moved != null && living.contains(moved) ? moved : living.isEmpty() ? 0 : living.get(0);
  }

  private List<List<Integer>> members() {
    CoordinatorTables tables = coordinator.tables();
    return IntStream.rangeClosed(0, GROUPS).mapToObj(tables::membersOf).toList();
  }

  private DrainServerReply empty(DrainServerRequest.Builder request) throws Exception {
    return leaving
        .handle(Objects.requireNonNull(coordinator.leaderTerm()), request.build())
        .get(60, TimeUnit.SECONDS)
        .getDrain();
  }

  private static DrainServerRequest.Builder server4() {
    return DrainServerRequest.newBuilder().setId(4);
  }

  @Test
  void a_lone_server_gets_two_others_for_all_it_has() throws Exception {
    form(1);
    register(2);
    pass(5 * MINUTE);
    assertThat(members()).as("two are less safe than one").containsOnly(List.of(1));

    register(3);
    pass(5 * MINUTE);
    assertThat(members()).containsOnly(List.of(1, 2, 3));
  }

  @Test
  @Tag("extended")
  void who_is_silent_for_ten_minutes_is_done_without_and_who_restarts_is_not() throws Exception {
    form(1, 2, 3);
    register(4);
    pass(3 * MINUTE);
    List<List<Integer>> before = members();

    up.remove(2);
    pass(9 * MINUTE);
    up.add(2);
    pass(MINUTE);
    assertThat(members()).isEqualTo(before);

    up.remove(2);
    pass(12 * MINUTE);
    assertThat(members()).containsOnly(List.of(1, 3, 4));
    up.remove(3);
    pass(12 * MINUTE);
    assertThat(members()).as("nobody is left to take it").containsOnly(List.of(1, 3, 4));
  }

  @Test
  void a_server_is_emptied_and_forgotten_also_while_balancing_is_paused() throws Exception {
    form(1, 2, 3, 4);
    register(5);
    change(
        CoordinatorChange.newBuilder().setSetBalancing(SetBalancing.newBuilder().setPaused(true)));
    pass(3 * MINUTE);

    assertThat(empty(server4()).getReplicas()).isEqualTo(GROUPS + 1);
    assertThatThrownBy(() -> empty(DrainServerRequest.newBuilder().setId(9)))
        .hasMessageContaining("no metaserver 9");
    pass(MINUTE);
    assertThat(members())
        .allSatisfy(group -> assertThat(group).hasSizeBetween(3, 4).doesNotContain(4));
    assertThat(coordinator.tables().server(4)).isNull();
    assertThat(coordinator.tables().cluster().getDrainingServersList()).isEmpty();
    assertThat(empty(server4()).getRemoved()).isTrue();
  }

  @Test
  void a_drain_reports_a_failed_step_and_resumes_soon_after_a_partition() throws Exception {
    form(2, 3, 4);
    register(5);
    leaders.put(1, 4);
    pass(3);
    isPartitioned = true;
    empty(server4());
    pass(40);
    assertThat(failedTransfers).as("retries back off").isBetween(2, 5);
    assertThat(empty(server4()).getProblem())
        .contains("leader transfer of group 1 failed", "no route to the follower");

    isPartitioned = false;
    pass(30);
    assertThat(members()).containsOnly(List.of(2, 3, 5));
  }

  @Test
  void a_drain_names_the_unresponsive_server_that_it_waits_for() throws Exception {
    form(2, 3, 4);
    register(5);
    pass(3);
    empty(server4());
    up.remove(5);
    nanoTime.addAndGet(TimeUnit.SECONDS.toNanos(15));
    pass(1);
    assertThat(empty(server4()).getProblem()).contains("no heartbeat from metaserver 5");
  }

  @Test
  void what_has_no_other_home_stays() throws Exception {
    form(2, 3, 4);
    pass(3);
    assertThatThrownBy(() -> empty(server4()))
        .hasMessageContaining("groups 0, 1, 2, 3, 4")
        .hasMessageContaining("--join");
    register(5);
    pass(3);
    assertThatThrownBy(() -> empty(server4().setLost(true))).hasMessageContaining("is responding");
    assertThat(empty(server4()).getReplicas()).isEqualTo(GROUPS + 1);
    empty(server4().setKeep(true));
    pass(3 * MINUTE);
    assertThat(coordinator.tables().server(4)).isNotNull();

    up.remove(4);
    pass(15);
    assertThat(empty(server4().setLost(true)).getProblem()).isEmpty();
    pass(MINUTE);
    assertThat(members()).containsOnly(List.of(2, 3, 5));
  }
}
