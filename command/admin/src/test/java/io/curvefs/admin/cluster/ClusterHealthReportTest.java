package io.curvefs.admin.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.admin.cluster.ReportedClusterStatus.InlineBacklog;
import io.curvefs.admin.cluster.ReportedClusterStatus.MetaserverStatus;
import io.curvefs.admin.cluster.ReportedClusterStatus.PeerConnectivity;
import io.curvefs.admin.cluster.ReportedClusterStatus.ServerHealthState;
import io.curvefs.metaserver.store.DamageMarker;
import io.curvefs.proto.BalanceReply;
import io.curvefs.proto.BalanceStep;
import io.curvefs.proto.GroupBalance;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.ReplicaIntegrity;
import io.curvefs.proto.ReplicaIntegrity.State;
import io.curvefs.proto.ReplicaMove;
import io.curvefs.proto.ReplicaRepair;
import io.curvefs.proto.Routing;
import io.curvefs.proto.ServerBalance;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.rpc.HostPort;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** What is said of clusters with groups 1 and 2 on servers 1, 2 and 3. */
class ClusterHealthReportTest {
  private static final double GIB = 1L << 30;
  private static final String REBUILD =
      "if a majority of the metaservers has lost its disks for good, run 'curvefs cluster rebuild' on a survivor;"
          + " see docs/operating/recover.md";
  private static final long MINUTE = 60_000;
  private static final PeerConnectivity CONNECTED = new PeerConnectivity(Set.of(), Set.of(), false);

  private final List<MetaserverStatus> servers = new ArrayList<>();
  private final Routing.Builder routing =
      Routing.newBuilder().addGroups(group(1, 1, 2, 3)).addGroups(group(2, 1, 2, 3));
  private final BalanceReply.Builder balance =
      BalanceReply.newBuilder().setReplicas(3).setLostMillis(10 * MINUTE);

  private static GroupInfo group(int id, Integer... servers) {
    return GroupInfo.newBuilder().setId(id).addAllServers(List.of(servers)).build();
  }

  private static MetaserverStatus server(
      int id, boolean answers, int groups, double behind, @Nullable Double free) {
    return new MetaserverStatus(
        id,
        new HostPort("host" + id, 6700),
        answers,
        Set.of(),
        groups,
        true,
        behind,
        Duration.ZERO,
        free,
        null,
        CONNECTED,
        InlineBacklog.NONE,
        ReportedIntegrity.NONE,
        "");
  }

  private void up(int id, Integer... leads) {
    up(id, ReportedIntegrity.NONE, leads);
  }

  private void up(int id, ReportedIntegrity integrity, Integer... leads) {
    servers.add(
        new MetaserverStatus(
            id,
            new HostPort("host" + id, 6700),
            true,
            Set.of(leads),
            3,
            true,
            0,
            Duration.ZERO,
            70 * GIB,
            ServerBalance.newBuilder().setServer(id).setHeartbeatAgeMillis(500).build(),
            CONNECTED,
            InlineBacklog.NONE,
            integrity,
            ""));
  }

  private void down(int id, int groups, ServerBalance.Builder told) {
    servers.add(
        new MetaserverStatus(
            id,
            new HostPort("host" + id, 6700),
            false,
            Set.of(),
            groups,
            false,
            0,
            Duration.ZERO,
            null,
            told.setServer(id).build(),
            CONNECTED,
            InlineBacklog.NONE,
            ReportedIntegrity.NONE,
            ""));
  }

  private static ServerBalance.Builder silent(long millis) {
    return ServerBalance.newBuilder().setHeartbeatAgeMillis(millis);
  }

  private List<String> lines() {
    return lines(null);
  }

  private List<String> lines(@Nullable String problem) {
    ClusterHealthReport verdict =
        new ClusterHealthReport(
            new ReportedClusterStatus(
                servers, routing.build(), balance.build(), List.of(), problem),
            Instant.ofEpochSecond(10_000));
    assertThat(verdict.isHealthy()).isEqualTo(verdict.lines().get(0).startsWith("healthy"));
    return verdict.lines();
  }

  private void third(PeerConnectivity links, long silentMillis) {
    third(links, silentMillis, Duration.ZERO);
  }

  private void third(PeerConnectivity links, long silentMillis, Duration logWriteAge) {
    up(1, 0, 1);
    up(2, 2);
    servers.add(
        new MetaserverStatus(
            3,
            new HostPort("host3", 6700),
            true,
            Set.of(),
            3,
            true,
            0,
            logWriteAge,
            70 * GIB,
            silent(silentMillis).build(),
            links,
            InlineBacklog.NONE,
            ReportedIntegrity.NONE,
            ""));
  }

  @Test
  void a_follower_that_cannot_connect_to_its_peers_is_not_healthy() {
    third(new PeerConnectivity(Set.of(), Set.of(1, 2), true), 500);
    assertThat(lines())
        .singleElement()
        .asString()
        .startsWith(
            "server 3 cannot connect to the Raft port of servers 1 and 2 (host1:6701, host2:6701)");
    assertThat(servers.get(2).state().text()).isEqualTo("cut off");
  }

  @Test
  void one_broken_link_is_not_healthy() {
    third(new PeerConnectivity(Set.of(), Set.of(2), false), 500);
    assertThat(lines())
        .singleElement()
        .asString()
        .startsWith("server 3 cannot connect to the Raft port of server 2 (host2:6701)");
  }

  @Test
  void a_follower_without_a_leader_is_not_healthy_even_without_lag() {
    third(new PeerConnectivity(Set.of(2, 0, 1), Set.of(), false), 500);
    assertThat(lines())
        .singleElement()
        .asString()
        .startsWith("server 3 has no contact with the leader of groups 0-2");
  }

  @Test
  void a_running_server_whose_heartbeats_are_lost_is_not_healthy() {
    third(CONNECTED, MINUTE);
    assertThat(lines())
        .singleElement()
        .asString()
        .startsWith("server 3 is running, but its heartbeats do not reach the coordinator");
  }

  @Test
  void a_server_whose_disk_is_full_or_nearly_is_not_up() {
    assertThat(server(1, true, 3, 0, 2 * GIB).state()).isEqualTo(ServerHealthState.UP);
    assertThat(server(1, true, 3, 0, 2 * GIB - 1).state()).isEqualTo(ServerHealthState.NEARLY_FULL);
    assertThat(server(1, true, 3, 0, GIB - 1).state()).isEqualTo(ServerHealthState.FULL);
    assertThat(server(1, true, 3, 0, null).state())
        .as("an older one")
        .isEqualTo(ServerHealthState.UP);
    assertThat(server(1, true, 3, 1e6, 0.0).state()).isEqualTo(ServerHealthState.BEHIND);
    assertThat(server(1, false, 3, 0, null).state()).isEqualTo(ServerHealthState.DOWN);
  }

  @Test
  void a_cluster_that_is_busy_with_itself_is_healthy() {
    up(1, 1);
    up(2, 2);
    up(3);
    assertThat(lines()).containsExactly("healthy");

    routing.addMoves(ReplicaMove.newBuilder().setGroup(1).setRemove(1).setAdd(4));
    routing.addMoves(ReplicaMove.newBuilder().setGroup(2).setRemove(1).setAdd(4));
    balance.setPaused(Timestamp.newBuilder().setSeconds(10_000 - 3 * 3600));
    assertThat(lines())
        .containsExactly(
            "healthy; 2 replicas are being copied to server 4",
            "balancing was paused 3h ago: 'curvefs balance resume' restarts it");
  }

  @Test
  void the_most_urgent_comes_first() {
    up(1, 1, 2);
    servers.add(server(2, true, 3, 1e6, 70 * GIB));
    down(3, 3, silent(MINUTE));
    servers.add(server(4, true, 0, 0, 0.0));
    servers.add(server(5, true, 0, 0, 1.5 * GIB));
    assertThat(lines())
        .containsExactly(
            "the disk of server 4 is full, so other servers lead all groups: enlarge it, or remove files",
            "server 3 is down: start it, or if it is permanently lost, run 'curvefs cluster replace 3'",
            "server 2 is catching up: wait before you stop another server",
            "the disk of server 5 is nearly full: enlarge it, or remove files");
  }

  @Test
  void a_full_disk_is_named_although_its_server_is_behind() {
    up(1, 1, 2);
    servers.add(server(2, true, 3, 1e6, 0.0));
    servers.add(server(3, true, 3, 1e6, 1.5 * GIB));
    assertThat(lines())
        .containsExactly(
            "the disk of server 2 is full, so other servers lead all groups: enlarge it, or remove files",
            "servers 2 and 3 are catching up: wait before you stop another server",
            "the disk of server 3 is nearly full: enlarge it, or remove files");
  }

  @Test
  void a_server_that_is_down_is_to_be_started_or_forgotten() {
    up(1, 1);
    up(2, 2);
    down(3, 3, silent(11 * MINUTE));
    assertThat(lines())
        .containsExactly(
            "server 3 is down: start it, or start a new server with --join to take over its replicas");

    routing.addMoves(ReplicaMove.newBuilder().setGroup(1).setRemove(3).setAdd(4));
    assertThat(lines())
        .containsExactly(
            "server 3 is down: its replicas are being rebuilt on other servers; start it, or remove it with 'curvefs"
                + " cluster remove 3'",
            "1 replica is being copied to server 4");

    servers.remove(2);
    down(3, 0, silent(15 * MINUTE));
    down(4, 0, silent(15 * MINUTE));
    routing.clearMoves();
    assertThat(lines())
        .containsExactly(
            "servers 3 and 4 are down: start them, or remove them with 'curvefs cluster remove"
                + " ID'");
  }

  @Test
  void a_server_that_only_this_host_does_not_reach_is_told_from_one_that_is_down() {
    up(1, 1);
    up(2, 2);
    down(3, 3, silent(900));
    assertThat(lines())
        .containsExactly(
            "server 3 is down: start it, or if it is running, check why this host cannot reach its port");
  }

  @Test
  void a_group_without_a_leader_names_the_servers_that_it_needs() {
    routing.setGroups(1, group(2, 2, 3, 4, 5, 6));
    up(1);
    up(2);
    down(3, 3, silent(MINUTE));
    down(4, 3, silent(MINUTE));
    down(5, 3, silent(MINUTE));
    up(6);
    assertThat(lines())
        .containsExactly(
            "group 1 has no leader, its files are unavailable: an election is in progress, try again in a few"
                + " seconds",
            "group 2 has no leader, its files are unavailable: start server 3, 4 or 5",
            REBUILD);

    balance.setReplicas(0);
    balance.addGroups(GroupBalance.newBuilder().setGroup(1).setLeader(2));
    balance.addGroups(GroupBalance.newBuilder().setGroup(2).setLeader(3));
    assertThat(lines())
        .as("as servers reported a moment ago")
        .containsExactly(
            "group 2 has no leader, its files are unavailable: start server 3, 4 or 5", REBUILD);

    servers.remove(5);
    assertThat(lines()).first().asString().endsWith("start server 6 for the first time");
  }

  @Test
  void a_cluster_without_a_coordinator_needs_servers_or_their_addresses() {
    routing.clear();
    balance.clear();
    down(1, 0, ServerBalance.newBuilder());
    assertThat(lines("no metaserver answers at host1:6700"))
        .containsExactly(
            "no metaserver responds: start it, or pass other addresses with --meta",
            "no metaserver answers at host1:6700");
    down(2, 0, ServerBalance.newBuilder());
    up(3);
    assertThat(lines("no leader"))
        .containsExactly(
            "no quorum, so nothing can be read or written: start servers 1 and 2", REBUILD);
    servers.set(0, server(1, true, 0, 0, 70 * GIB));
    servers.set(1, server(2, true, 0, 0, 70 * GIB));
    assertThat(lines("no leader")).as("with new disks").containsExactly("no leader", REBUILD);
    servers.subList(0, 2).clear();
    assertThat(lines("no leader")).containsExactly("no leader");
  }

  @Test
  void the_servers_of_a_new_cluster_may_be_waiting_for_the_token() {
    routing.clear();
    balance.clear();
    servers.add(server(1, true, 0, 0, 70 * GIB));
    down(2, 0, ServerBalance.newBuilder());
    down(3, 0, ServerBalance.newBuilder());
    assertThat(lines("no leader"))
        .containsExactly(
            "no quorum, so nothing can be read or written: start servers 2 and 3",
            "in a new cluster, a server also appears down while it waits for the first server's"
                + " token: its log has the command that copies the token");
  }

  @Test
  void groups_get_more_replicas_where_there_are_servers_for_them() {
    up(1, 1, 2);
    balance.addGroups(GroupBalance.newBuilder().setGroup(0).addServers(1));
    balance.addGroups(GroupBalance.newBuilder().setGroup(1).addAllServers(List.of(1, 2)));
    balance.addGroups(GroupBalance.newBuilder().setGroup(2).addServers(1));
    up(2);
    assertThat(lines()).as("two are less safe than one").containsExactly("healthy");

    up(3);
    assertThat(lines())
        .containsExactly(
            "groups 0, 2 have 1 of 3 replicas: the cluster adds the missing ones automatically",
            "group 1 has 2 of 3 replicas: the cluster adds the missing ones automatically");
    balance.setPaused(Timestamp.newBuilder().setSeconds(9_999));
    assertThat(lines())
        .contains(
            "group 1 has 2 of 3 replicas: run 'curvefs balance resume' so that the cluster adds the missing ones");
    balance.clearPaused().setReplicas(0);
    assertThat(lines()).as("an older cluster, which cannot").containsExactly("healthy");
  }

  @Test
  void a_backlog_of_small_writes_is_a_problem_once_it_is_a_minute_old() {
    up(1, 0, 1);
    up(2);
    servers.add(leaderWithBacklog(Duration.ofSeconds(59)));
    assertThat(lines())
        .singleElement()
        .asString()
        .startsWith("healthy; 4")
        .contains("small writes");

    servers.set(2, leaderWithBacklog(Duration.ofSeconds(60)));
    assertThat(lines())
        .singleElement()
        .asString()
        .startsWith("4")
        .contains("object store errors", "write access");
  }

  private static ReplicaIntegrity.Builder replica(int group, State state) {
    return ReplicaIntegrity.newBuilder().setGroup(group).setState(state);
  }

  private static ReplicaIntegrity.Builder damaged(int group) {
    return replica(group, State.DAMAGED).setProblem("bad checksum");
  }

  private static ReportedIntegrity reports(ReplicaIntegrity.Builder... replicas) {
    return new ReportedIntegrity(
        Stream.of(replicas).map(ReplicaIntegrity.Builder::build).toList(), List.of());
  }

  private Optional<String> lastCheck() {
    return ReplicaIntegrityReport.lastCheck(
        new ReportedClusterStatus(servers, routing.build(), balance.build(), List.of(), null),
        Instant.ofEpochSecond(10_000));
  }

  private Map<String, Object> json(int index) {
    return ClusterStatusFormatter.toJson(servers, List.of()).get(index);
  }

  @Test
  void a_damaged_replica_is_named_with_its_cause_and_its_fix() {
    up(1, 0, 1, 2);
    up(2, reports(damaged(2)));
    up(3, reports(damaged(1).setNeedsAdmin(true), replica(2, State.AGREES)));

    assertThat(lines())
        .containsExactly(
            "the replica of group 2 on server 2 is damaged (bad checksum): the server repairs it automatically once the other members have a leader",
            "the replica of group 1 on server 3 is damaged (bad checksum): this disk has failed too often, so replace it as in docs/operating/recover.md, or delete groups/1/damaged-* in the data directory to allow more repairs");
    assertThat(json(2))
        .containsEntry("state", "damaged")
        .containsEntry("unchecked_replicas", 1L)
        .containsEntry(
            "damaged_replicas",
            List.of(
                Map.of(
                    "group", 1, "problem", "bad checksum", "needs_admin", true, "serving", false)));
  }

  @Test
  void a_group_without_a_sound_majority_is_not_said_to_hold_an_election() {
    up(1, 0, 1);
    up(2, reports(damaged(2)));
    up(3);
    assertThat(lines().get(0)).as("two sound members can elect").contains("election");

    servers.remove(2);
    down(3, 3, silent(MINUTE));
    assertThat(lines().get(0))
        .isEqualTo(
            "group 2 has no leader, its files are unavailable: the replica on server 2 is damaged; start server 3, or see 'Damaged data' in docs/operating/recover.md");

    servers.remove(2);
    up(3, reports(damaged(2)));
    balance.addGroups(
        GroupBalance.newBuilder().setGroup(2).setLeader(3).addAllServers(List.of(1, 2, 3)));
    assertThat(lines())
        .startsWith(
            "group 2 has no leader, its files are unavailable: the replicas on servers 2 and 3 are damaged; see 'Damaged data' in docs/operating/recover.md")
        .noneMatch(line -> line.contains("election") || line.contains("catching up"));
  }

  @Test
  void a_coordinator_without_a_sound_majority_points_to_the_manual() {
    routing.clear();
    up(1);
    up(2, reports(damaged(0)));
    up(3, reports(damaged(0)));

    assertThat(lines("no response"))
        .hasSize(3)
        .startsWith(
            "group 0 has no leader, so nothing can be read or written: the replicas on servers 2 and 3 are damaged; see 'Damaged data' in docs/operating/recover.md");
  }

  @Test
  void replicas_that_differ_are_not_healthy() {
    up(1, reports(replica(1, State.DIFFERS)), 0, 1, 2);
    up(2, reports(replica(1, State.DIFFERS)));
    up(3, reports(replica(1, State.CHECKING)));

    assertThat(lines())
        .singleElement()
        .asString()
        .contains("group 1 differ", "servers 1 and 2", "cluster check", "backup", "Damaged data");
    assertThat(json(0)).containsEntry("differing_groups", List.of(1));
  }

  @Test
  void a_repair_is_noted_and_the_cluster_is_healthy() {
    ReplicaRepair.Builder repair =
        ReplicaRepair.newBuilder().setGroup(1).setProblem("bad checksum");
    up(1, 0, 1, 2);
    up(2);
    up(
        3,
        new ReportedIntegrity(
            List.of(replica(1, State.UNCHECKED).build()),
            List.of(repair.build(), repair.setGroup(2).setMillis(9_700_000).build())));

    assertThat(lines())
        .containsExactly(
            "healthy; server 3 repaired its damaged replica of group 2 5m ago (bad checksum), and 1 more in the last seven days: check its disk");
    assertThat(json(2).get("repairs").toString()).contains("time=1970-01-01T02:41:40Z");
  }

  @Test
  void the_new_copy_of_a_leader_whose_log_lagged_is_not_called_damage() {
    ReplicaRepair repair =
        ReplicaRepair.newBuilder().setProblem("ends" + DamageMarker.LAGGING_LOG).build();
    up(1, 0, 1, 2);
    up(2);
    up(3, new ReportedIntegrity(List.of(), List.of(repair)));

    assertThat(lines())
        .singleElement()
        .asString()
        .contains("server 3 caught up")
        .doesNotContain("damaged", "check its disk");
  }

  @Test
  void the_age_of_the_oldest_check_is_shown_and_never_makes_a_cluster_unhealthy() {
    up(1, 0, 1, 2);
    assertThat(lastCheck()).as("no replica runs").isEmpty();

    servers.clear();
    up(1, reports(replica(1, State.UNCHECKED)), 0, 1, 2);
    assertThat(lastCheck().orElseThrow()).startsWith("no replica has been checked yet");

    up(
        2,
        reports(
            replica(1, State.AGREES).setCheckedMillis(9_940_000),
            replica(2, State.VERIFIED).setCheckedMillis(9_400_000)));
    up(3);
    assertThat(lastCheck())
        .hasValue("oldest replica check: 10m ago; 1 of 3 replicas has not been checked yet");
    assertThat(lines()).containsExactly("healthy");
    assertThat(json(1)).containsEntry("oldest_check_time", "1970-01-01T02:36:40Z");
    assertThat(json(0)).containsEntry("unchecked_replicas", 1L);
  }

  private static MetaserverStatus leaderWithBacklog(Duration age) {
    return new MetaserverStatus(
        3,
        new HostPort("host3", 6700),
        true,
        Set.of(2),
        3,
        true,
        0,
        Duration.ZERO,
        null,
        null,
        CONNECTED,
        new InlineBacklog(4096, age),
        ReportedIntegrity.NONE,
        "");
  }

  @Test
  void a_split_is_a_problem_only_if_it_cannot_finish() {
    third(CONNECTED, 500);
    balance.addInProgressBuilder().setKind(BalanceStep.Kind.SPLIT).setGroup(2);
    assertThat(lines().get(0)).startsWith("healthy");

    balance.getInProgressBuilder(0).setProblem("no space left");

    assertThat(lines().get(0)).startsWith("the split of group 2").contains("no space left");
  }

  @ParameterizedTest
  @CsvSource({"30, healthy", "31, the disk of server 3 has not completed a write for 31s"})
  void a_follower_whose_log_write_hangs_is_not_healthy(long seconds, String verdict) {
    third(CONNECTED, 500, Duration.ofSeconds(seconds));

    assertThat(lines()).singleElement().asString().startsWith(verdict);
  }
}
