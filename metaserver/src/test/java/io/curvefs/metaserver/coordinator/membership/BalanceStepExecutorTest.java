package io.curvefs.metaserver.coordinator.membership;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.coordinator.SimulatedLoneGroup;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.proto.BalanceReply;
import io.curvefs.proto.BalanceRequest;
import io.curvefs.proto.BalanceStep;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.FormCluster;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.GroupLoad;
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
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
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

/** The coordinator on a simulated log; what three metaservers report of six groups is made up. */
class BalanceStepExecutorTest {
  private static final int SERVERS = 3;
  private static final int GROUPS = 6;
  private static final int MINUTE = 60;

  @TempDir Path directory;
  @RegisterExtension final InSimulation inSimulation = new InSimulation();

  private final SimulatedProcess process = inSimulation.simulation().driver();
  private final AtomicLong nanoTime = new AtomicLong();
  private Coordinator coordinator;
  private BalanceStepExecutor jobs;

  /** By group; server 1 leads all at first, as after a restart of the others. */
  private final TreeMap<Integer, Integer> leaders = new TreeMap<>();

  private final Set<Integer> unmovable = new HashSet<>();

  /** Groups that were asked to move, in the order of that. */
  private final List<Integer> asked = new ArrayList<>();

  /** As the jobs have it: a tick of theirs may be waiting there. */
  private final ScheduledExecutorService thread = process.newScheduledPool("jobs", 1);

  @BeforeEach
  void start() throws Exception {
    coordinator = SimulatedLoneGroup.start(inSimulation.simulation(), directory, nanoTime::get);
    ScheduledExecutorService idle = process.newScheduledPool("idle", 1);
    ReplicaMover moves =
        new ReplicaMover(coordinator, this::steer, server -> null, nanoTime::get, idle);
    GroupSplitter splits =
        new GroupSplitter(
            coordinator,
            this::steer,
            (server, request, timeout) -> CompletableFuture.failedFuture(new AssertionError()),
            idle);
    jobs =
        new BalanceStepExecutor(
            coordinator,
            this::steer,
            moves,
            splits,
            new ServerDrainer(coordinator, moves),
            process,
            thread);
    FormCluster.Builder form = FormCluster.newBuilder().setUuid("some");
    for (int group = 1; group <= GROUPS; group++) {
      form.addGroups(GroupInfo.newBuilder().setId(group).addAllServers(List.of(1, 2, 3)));
      leaders.put(group, 1);
    }
    change(CoordinatorChange.newBuilder().setFormCluster(form));
    for (int id = 1; id <= SERVERS; id++) {
      register(id);
    }
  }

  private void register(int id) throws Exception {
    change(
        CoordinatorChange.newBuilder()
            .setRegisterServer(RegisterServer.newBuilder().setServer(server(id))));
  }

  private void change(CoordinatorChange.Builder change) throws Exception {
    process.join(coordinator.propose(Objects.requireNonNull(coordinator.leaderTerm()), change));
  }

  private static ServerInfo.Builder server(int id) {
    return ServerInfo.newBuilder().setId(id).setHost("host" + id).setPort(6700);
  }

  private CompletableFuture<ReconfigureGroupReply> steer(
      RaftGroupId group, ReconfigureGroupRequest request, Deadline deadline) {
    asked.add(group.value());
    if (unmovable.contains(group.value())) {
      return CompletableFuture.failedFuture(
          new ErrorCodeException(ErrorCode.WRONG_STATE, "it is catching up"));
    }
    leaders.put(group.value(), request.getLead().getId());
    return CompletableFuture.completedFuture(ReconfigureGroupReply.getDefaultInstance());
  }

  /** All servers report every second, and each is asked for one step a second at most. */
  private void pass(int seconds) throws Exception {
    for (int second = 0; second < seconds; second++) {
      nanoTime.addAndGet(TimeUnit.SECONDS.toNanos(1));
      report();
      process.join(CompletableFuture.runAsync(() -> {}, thread));
      int before = asked.size();
      process.join(CompletableFuture.runAsync(jobs::tick, thread));
      assertThat(asked.size() - before).isLessThanOrEqualTo(1);
    }
  }

  private void report() throws Exception {
    for (int id = 1; id <= SERVERS; id++) {
      int reporter = id;
      Objects.requireNonNull(coordinator.leaderTerm())
          .reports()
          .add(
              ServerHeartbeatRequest.newBuilder()
                  .setServer(server(id))
                  .setUpMillis(TimeUnit.NANOSECONDS.toMillis(nanoTime.get()))
                  .addAllGroups(
                      IntStream.rangeClosed(1, GROUPS)
                          .mapToObj(
                              group ->
                                  GroupLoad.newBuilder()
                                      .setGroup(group)
                                      .setLeader(leaders.get(group) == reporter)
                                      .setLastIndex(100)
                                      .setInodes(10)
                                      .build())
                          .toList())
                  .build());
    }
  }

  private List<Long> leads() {
    return IntStream.rangeClosed(1, SERVERS)
        .mapToObj(id -> leaders.values().stream().filter(leader -> leader == id).count())
        .toList();
  }

  private BalanceReply ask(BalanceRequest.Kind kind) throws Exception {
    return ask(BalanceRequest.newBuilder().setKind(kind));
  }

  private BalanceReply ask(BalanceRequest.Builder request) throws Exception {
    return process
        .await(jobs.handle(Objects.requireNonNull(coordinator.leaderTerm()), request.build()))
        .getBalance();
  }

  private static BalanceRequest.Builder lead(int group, int server) {
    return BalanceRequest.newBuilder()
        .setKind(BalanceRequest.Kind.LEAD)
        .setGroup(group)
        .setServer(server);
  }

  @Test
  @Tag("extended")
  void leaders_are_spread_without_a_command_and_then_left_alone() throws Exception {
    pass(MINUTE - 1);
    assertThat(asked).as("a server that has just been started gets nothing").isEmpty();

    pass(3 * MINUTE);
    assertThat(leads()).containsExactly(2L, 2L, 2L);
    BalanceReply reply = ask(BalanceRequest.Kind.SHOW);
    assertThat(reply.getPlannedList()).isEmpty();
    assertThat(reply.getHistoryList())
        .hasSize(4)
        .allMatch(step -> step.getFrom() == 1 && step.getProblem().isEmpty());

    pass(30 * MINUTE);
    assertThat(asked).hasSize(4);
  }

  @Test
  void while_paused_only_a_command_moves_leaders() throws Exception {
    pass(1);
    assertThat(ask(BalanceRequest.Kind.PAUSE).hasPaused()).isTrue();
    pass(10 * MINUTE);
    assertThat(asked).isEmpty();
    assertThat(coordinator.tables().cluster().hasBalancingPaused()).isTrue();

    BalanceReply begun = ask(BalanceRequest.Kind.RUN);
    assertThat(begun.getPlannedCount()).isEqualTo(4);
    assertThat(begun.getServersList()).allMatch(server -> server.getLeadersPlanned() == 2);
    assertThat(begun.getSpread()).as("no server has any requests").isEqualTo(1);
    pass(10);
    assertThat(leads()).containsExactly(2L, 2L, 2L);
    assertThat(ask(BalanceRequest.Kind.SHOW).getRunning()).isFalse();
    assertThat(ask(BalanceRequest.Kind.RESUME).hasPaused()).isFalse();
  }

  @Test
  @Tag("extended")
  void a_group_that_cannot_be_moved_is_let_be_for_a_while_and_holds_up_no_other() throws Exception {
    unmovable.addAll(List.of(1, 2, 3));
    pass(4 * MINUTE);
    assertThat(leads()).containsExactly(3L, 2L, 1L);
    assertThat(asked).containsOnlyOnce(1, 2, 3);
    assertThat(ask(BalanceRequest.Kind.SHOW).getHistoryList())
        .extracting(BalanceStep::getProblem)
        .contains("it is catching up");

    unmovable.clear();
    pass(10 * MINUTE);
    assertThat(leads()).containsExactly(2L, 2L, 2L);
  }

  @Test
  void one_group_is_moved_on_command() throws Exception {
    pass(1);
    ask(lead(5, 3));
    assertThat(leaders.get(5)).isEqualTo(3);
    leaders.put(5, 2); // before any heartbeat has reported the transfer
    ask(lead(5, 3));
    assertThat(leaders.get(5)).isEqualTo(3);
    assertThatThrownBy(() -> ask(lead(9, 3))).hasMessageContaining("there is no group 9");
    assertThatThrownBy(() -> ask(lead(5, 4)))
        .hasMessageContaining("server 4 is not a member of group 5: its members are [1, 2, 3]");
    unmovable.add(2);
    assertThatThrownBy(() -> ask(lead(2, 3))).hasMessageContaining("it is catching up");
  }

  @Test
  void each_server_is_told_of_with_how_long_it_is_up_or_silent() throws Exception {
    register(4); // without groups, and never heard of
    pass(MINUTE);
    nanoTime.addAndGet(TimeUnit.SECONDS.toNanos(2));
    List<ServerBalance> servers = ask(BalanceRequest.Kind.SHOW).getServersList();
    assertThat(servers).extracting(ServerBalance::getServer).containsExactly(1, 2, 3, 4);
    assertThat(servers.subList(0, 3))
        .allMatch(
            server ->
                server.getUpMillis() == 60_000
                    && server.getHeartbeatAgeMillis() == 2_000
                    && !server.getAwaitingHeartbeat()
                    && server.getInodes() == 10 * GROUPS);
    ServerBalance last = servers.get(3);
    assertThat(last.getAwaitingHeartbeat()).isTrue();
    assertThat(last.getHeartbeatAgeMillis()).isEqualTo(62_000);
    assertThat(last.getGroups()).isZero();
  }
}
