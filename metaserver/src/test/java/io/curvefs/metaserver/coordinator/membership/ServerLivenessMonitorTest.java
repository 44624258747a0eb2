package io.curvefs.metaserver.coordinator.membership;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.metaserver.coordinator.LoneGroup;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.FormCluster;
import io.curvefs.proto.RegisterServer;
import io.curvefs.proto.ServerHeartbeatRequest;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The coordinator on a real log; the beats of three metaservers, and the time, are made up. */
@Timeout(120)
class ServerLivenessMonitorTest {
  private static final String LOST = "server 3 on host3 is down: no heartbeat for 10 s";
  private static final String RETURNED = "server 3 on host3 is up again";

  @TempDir private Path directory;
  private final AtomicLong nanoTime = new AtomicLong();
  private final Coordinator coordinator =
      new Coordinator(
          LeasePeriods.DEFAULT.session(), Scheduler.SYSTEM, WallClock.SYSTEM, nanoTime::get);
  private final List<String> told = new ArrayList<>();
  private final ServerLivenessMonitor watch =
      new ServerLivenessMonitor(
          coordinator,
          Executors.newSingleThreadScheduledExecutor(),
          line -> told.add(line.substring(0, line.indexOf('.'))),
          told::add);
  private LoneGroup group;

  /** This server begins a term as the leader of a cluster of three. */
  @BeforeEach
  void elect() throws Exception {
    Coordinator.LeaderTerm before = coordinator.leaderTerm();
    group = new LoneGroup(Files.createTempDirectory(directory, "term"), coordinator);
    while (coordinator.leaderTerm() == null || Objects.equals(coordinator.leaderTerm(), before)) {
      Thread.sleep(1);
    }
    change(CoordinatorChange.newBuilder().setFormCluster(FormCluster.newBuilder().setUuid("some")));
    for (int id = 1; id <= 3; id++) {
      change(
          CoordinatorChange.newBuilder()
              .setRegisterServer(RegisterServer.newBuilder().setServer(server(id))));
    }
  }

  @AfterEach
  void stop() {
    watch.close();
    group.close();
  }

  private void change(CoordinatorChange.Builder change) throws Exception {
    coordinator.propose(coordinator.leaderTerm(), change).get();
  }

  private static ServerInfo.Builder server(int id) {
    return ServerInfo.newBuilder().setId(id).setHost("host" + id).setPort(6700);
  }

  private void pass(int seconds, int... beating) {
    for (int second = 0; second < seconds; second++) {
      nanoTime.addAndGet(TimeUnit.SECONDS.toNanos(1));
      for (int id : beating) {
        coordinator
            .leaderTerm()
            .reports()
            .add(ServerHeartbeatRequest.newBuilder().setServer(server(id)).build());
      }
      watch.tick();
    }
  }

  @Test
  void each_loss_and_each_return_is_one_line_and_a_short_silence_is_none() {
    pass(60, 1, 2, 3);
    pass(9, 1, 2);
    pass(1, 1, 2, 3);
    assertThat(told).isEmpty();

    pass(3600, 1, 2);
    pass(60, 1, 2, 3);
    pass(60, 1, 2);
    assertThat(told).containsExactly(LOST, RETURNED, LOST);
  }

  @Test
  void a_server_that_this_leader_never_heard_is_lost_and_a_new_term_neither_repeats_nor_revokes_it()
      throws Exception {
    pass(60, 1, 2);
    group.close();
    elect();
    pass(60, 1, 2);
    assertThat(told).containsExactly(LOST);

    pass(1, 1, 2, 3);
    assertThat(told).containsExactly(LOST, RETURNED);
  }

  @Test
  void a_server_that_joins_has_the_whole_timeout_for_its_first_heartbeat() throws Exception {
    pass(3600, 1, 2, 3);
    change(
        CoordinatorChange.newBuilder()
            .setRegisterServer(RegisterServer.newBuilder().setServer(server(4))));
    pass(9, 1, 2, 3);
    assertThat(told).isEmpty();

    pass(2, 1, 2, 3);
    assertThat(told).containsExactly("server 4 on host4 is down: no heartbeat for 10 s");
  }

  @Test
  void a_leader_that_has_heard_nobody_not_even_itself_blames_nobody() {
    pass(1, 1, 2, 3);
    pass(60);
    pass(1, 1, 2, 3);
    assertThat(told).isEmpty();
  }
}
