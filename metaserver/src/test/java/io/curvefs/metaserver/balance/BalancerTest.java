package io.curvefs.metaserver.balance;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.ClusterPlacementState.GroupView;
import io.curvefs.metaserver.balance.ClusterPlacementState.ReplicaCost;
import io.curvefs.metaserver.balance.ClusterPlacementState.ServerView;
import io.curvefs.metaserver.balance.RebalanceStep.AddReplica;
import io.curvefs.metaserver.balance.RebalanceStep.MoveLeader;
import io.curvefs.metaserver.balance.RebalanceStep.MoveReplica;
import io.curvefs.metaserver.balance.RebalanceStep.RemoveReplica;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class BalancerTest {
  private static final Duration LONG = Duration.ofDays(1);
  private static final long DISK = 100L << 30;
  private static final long FULL = (1L << 30) - 1;

  private final List<ServerView> servers = new ArrayList<>();
  private final List<GroupView> groups = new ArrayList<>();
  private final List<RebalanceStep> underWay = new ArrayList<>();
  private BalanceThresholds limits = BalanceThresholds.DEFAULT;

  @Test
  void one_server_that_leads_all_gives_leaders_to_the_others() {
    servers(3);
    for (int i = 1; i <= 6; i++) {
      group(i, 100, 1, 2, 3);
    }

    Balancer.Forecast forecast = Balancer.forecast(picture(), limits);

    assertThat(forecast.steps()).hasSize(4).allMatch(step -> step instanceof MoveLeader);
    assertThat(forecast.steps().get(0).reason())
        .isEqualTo("server 1 leads 3.0 times the mean load, server 2 0.0 times the mean load");
    assertThat(forecast.before().ratio()).isEqualTo(3);
    assertThat(forecast.after().ratio()).isEqualTo(1);
  }

  @Test
  void leaders_are_spread_by_operations_and_not_by_number() {
    servers(3);
    group(1, 9000, 1, 2, 3);
    group(2, 3000, 1, 2, 3);
    group(3, 3000, 2, 1, 3);
    group(4, 3000, 2, 1, 3);
    group(5, 9000, 3, 1, 2);

    assertThat(plan()).hasSize(1).allMatch(step -> step.group().equals(new RaftGroupId(2)));
  }

  @Test
  void under_a_light_load_no_transfer_concentrates_the_inodes_on_one_leader() {
    servers(3);
    group(1, 90, 1, 2, 3);
    group(2, 30, 1, 2, 3);
    group(3, 30, 2, 1, 3);
    group(4, 30, 2, 1, 3);
    group(5, 90, 3, 1, 2);

    assertThat(plan()).isEmpty();
  }

  @Test
  void idle_groups_are_spread_too() {
    servers(3);
    group(1, 0, 1, 2, 3);
    group(2, 0, 1, 2, 3);
    group(3, 0, 1, 2, 3);

    assertThat(Balancer.forecast(picture(), limits).after().ratio()).isEqualTo(1);
  }

  @Test
  void a_leader_stays_when_little_would_be_gained() {
    servers(2);
    limits = limits(2);
    for (int i = 1; i <= 20; i++) {
      group(i, i <= 10 ? 100 : 96, i <= 10 ? 1 : 2, i <= 10 ? 2 : 1);
    }
    group(21, 10, 1, 2);

    assertThat(plan()).isEmpty();
  }

  @Test
  void servers_that_just_started_or_leave_or_are_silent_or_behind_get_no_leader() {
    server(1, "a", LONG, Duration.ZERO, false);
    server(2, "a", Duration.ofSeconds(20), Duration.ZERO, false);
    server(3, "a", LONG, Duration.ofSeconds(20), false);
    for (int i = 1; i <= 4; i++) {
      group(i, 100, 1, 2, 3);
    }
    assertThat(plan()).isEmpty();

    servers.clear();
    groups.clear();
    servers(3);
    for (int i = 1; i <= 4; i++) {
      groups.add(new GroupView(new RaftGroupId(i), ids(1, 2, 3), id(1), Set.of(id(2)), load(100)));
    }
    assertThat(plan()).hasSize(1).allMatch(step -> ((MoveLeader) step).to().equals(id(3)));
  }

  @Test
  void a_server_with_a_full_disk_gets_no_leader_unless_all_are_full() {
    servers(3);
    for (int i = 1; i <= 6; i++) {
      group(i, 100, 1, 2, 3);
    }
    servers.set(1, withFree(servers.get(1), FULL));
    assertThat(Balancer.forecast(picture(), limits).steps())
        .hasSize(3)
        .allMatch(step -> ((MoveLeader) step).to().equals(id(3)));

    servers.set(1, withFree(servers.get(1), FULL + 1));
    assertThat(Balancer.forecast(picture(), limits).after().ratio()).isEqualTo(1);
    assertThat(Balancer.forecast(picture(), limits).steps()).hasSize(4);

    servers.replaceAll(server -> withFree(server, FULL));
    assertThat(Balancer.forecast(picture(), limits).steps()).hasSize(4);
  }

  @Test
  void a_leaving_server_gives_its_leader_to_a_full_one_only_as_the_last_resort() {
    server(1, "a", LONG, Duration.ZERO, true);
    server(2, "a", LONG, Duration.ZERO, false);
    server(3, "a", Duration.ofSeconds(20), Duration.ZERO, false);
    server(4, "a", Duration.ofSeconds(20), Duration.ZERO, false);
    group(1, 100, 1, 2, 3);
    servers.set(1, withFree(servers.get(1), FULL));
    assertThat(plan()).hasSize(1).allMatch(step -> ((MoveLeader) step).to().equals(id(3)));

    servers.set(2, withFree(servers.get(2), FULL));
    assertThat(plan()).hasSize(1).allMatch(step -> ((MoveLeader) step).to().equals(id(2)));
  }

  @Test
  void a_server_gives_or_gets_one_leader_at_a_time() {
    servers(3);
    for (int i = 1; i <= 6; i++) {
      group(i, 100, 1, 2, 3);
    }
    List<RebalanceStep> first = plan();
    assertThat(first).hasSize(1);

    underWay.addAll(first);

    assertThat(plan()).isEmpty();
  }

  @Test
  void a_lost_member_is_replaced_and_a_restarted_one_is_not() {
    servers(4);
    group(1, 100, 1, 2, 3);
    silence(3, Duration.ofMinutes(9));
    assertThat(plan()).isEmpty();

    silence(3, Duration.ofMinutes(12));

    assertThat(plan())
        .containsExactly(
            new MoveReplica(new RaftGroupId(1), id(3), id(4), "server 3 is silent for 12 minutes"));
  }

  @Test
  void nothing_is_replaced_without_a_majority() {
    servers(5);
    group(1, 100, 1, 2, 3);
    silence(2, Duration.ofHours(1));
    silence(3, Duration.ofSeconds(30));

    assertThat(plan()).isEmpty();
  }

  @Test
  void lost_replicas_of_many_groups_are_replaced_at_the_same_time() {
    servers(7);
    group(1, 100, 1, 2, 7);
    group(2, 100, 2, 3, 7);
    group(3, 100, 3, 1, 7);
    silence(7, Duration.ofHours(1));

    assertThat(plan()).hasSize(3).allMatch(step -> ((MoveReplica) step).from().equals(id(7)));
  }

  @Test
  void a_leaving_server_gives_its_leaders_away_then_its_replicas() {
    servers(4);
    group(1, 100, 1, 2, 3);
    leave(1);
    List<RebalanceStep> first = plan();
    assertThat(first).hasSize(1).allMatch(step -> step instanceof MoveLeader);

    groups.set(0, groups.get(0).after(first.get(0)));

    assertThat(plan())
        .containsExactly(
            new MoveReplica(new RaftGroupId(1), id(1), id(4), "server 1 is leaving the cluster"));
  }

  @Test
  void the_only_replica_of_a_leaving_server_moves_at_once() {
    servers(2);
    limits = limits(1);
    group(1, 100, 1);
    leave(1);

    assertThat(plan()).hasSize(1).allMatch(step -> step instanceof MoveReplica);
    assertThat(picture().after(plan()).groups().get(0).leader()).isEqualTo(id(2));
  }

  @Test
  void a_server_cannot_leave_while_a_group_has_no_other_place() {
    servers(3);
    group(1, 100, 1, 2, 3);
    assertThat(Balancer.groupsWithoutReplacement(picture(), limits, id(3)))
        .containsExactly(new RaftGroupId(1));

    server(4, "", LONG, Duration.ZERO, false);

    assertThat(Balancer.groupsWithoutReplacement(picture(), limits, id(3))).isEmpty();
  }

  @Test
  void a_group_grows_with_its_cluster() {
    servers(1);
    group(0, 100, 1);
    group(1, 100, 1);
    assertThat(plan()).isEmpty();

    server(2, "", Duration.ZERO, Duration.ZERO, false);
    server(3, "", Duration.ZERO, Duration.ZERO, false);

    assertThat(plan()).hasSize(2).allMatch(step -> step instanceof AddReplica);
    ClusterPlacementState grown = picture().after(Balancer.forecast(picture(), limits).steps());
    assertThat(grown.groups()).allMatch(group -> group.members().size() == 3);
  }

  @Test
  void three_servers_become_three_others() {
    servers(6);
    for (int i = 0; i <= 6; i++) {
      group(i, 100, 1, 2, 3);
    }
    leave(1);
    leave(2);
    leave(3);

    ClusterPlacementState later = picture().after(Balancer.forecast(picture(), limits).steps());

    assertThat(later.groups())
        .allSatisfy(
            group -> {
              assertThat(group.members()).containsExactlyInAnyOrder(id(4), id(5), id(6));
              assertThat(group.leader()).isIn(id(4), id(5), id(6));
            });
  }

  @Test
  void a_member_too_many_goes_and_five_members_stay() {
    servers(5);
    group(1, 100, 1, 2, 3, 4, 5);
    assertThat(plan()).isEmpty();

    groups.clear();
    group(1, 100, 1, 2, 3, 4);

    assertThat(plan()).hasSize(1).allMatch(step -> step instanceof RemoveReplica);
  }

  @Test
  void a_group_sheds_replicas_that_are_not_wanted_any_more() {
    servers(5);
    group(1, 100, 1, 2, 3, 4, 5);
    group(2, 100, 5, 4, 3, 2, 1);
    for (int replicas : new int[] {3, 1}) {
      limits =
          BalanceThresholds.DEFAULT.with(
              replicas, true, BalanceThresholds.DEFAULT.lostAfter(), 0.85);
      assertThat(picture().after(Balancer.forecast(picture(), limits).steps()).groups())
          .allMatch(group -> group.members().size() == replicas)
          .allMatch(group -> group.members().contains(group.leader()));
    }
  }

  @Test
  void replicas_are_kept_in_different_zones() {
    server(1, "a", LONG, Duration.ZERO, false);
    server(2, "a", LONG, Duration.ZERO, false);
    server(3, "b", LONG, Duration.ZERO, false);
    group(1, 100, 1, 2, 3);
    assertThat(plan()).isEmpty();

    server(4, "c", LONG, Duration.ZERO, false);

    assertThat(plan())
        .containsExactly(
            new MoveReplica(new RaftGroupId(1), id(2), id(4), "replicas share a zone or a host"));
  }

  @Test
  void a_new_server_fills() {
    servers(6);
    for (int i = 0; i < 30; i++) {
      group(i + 1, 100, 1 + i % 5, 1 + (i + 1) % 5, 1 + (i + 2) % 5);
    }

    ClusterPlacementState later = picture().after(Balancer.forecast(picture(), limits).steps());

    assertThat(later.groups()).filteredOn(g -> g.members().contains(id(6))).hasSizeBetween(12, 16);
    assertThat(later.groups()).filteredOn(g -> id(6).equals(g.leader())).hasSizeBetween(4, 6);
  }

  @Test
  void a_full_disk_is_emptied() {
    servers(4);
    for (int i = 1; i <= 4; i++) {
      long bytes = 2L << 30;
      groups.add(
          new GroupView(
              new RaftGroupId(i),
              ids(1, 2, 3),
              id(1),
              Set.of(),
              new ReplicaCost(100, 1000, bytes)));
    }
    servers.set(2, withFree(servers.get(2), DISK / 10));

    assertThat(plan())
        .anySatisfy(
            step -> {
              assertThat(step).isInstanceOf(MoveReplica.class);
              assertThat(step.reason()).isEqualTo("the disk of server 3 is 90 % full");
            });
  }

  @Test
  void a_missing_replica_goes_to_a_rather_full_disk_when_there_is_no_other() {
    servers(3);
    group(1, 100, 1, 2);
    servers.set(2, withFree(servers.get(2), DISK / 10));
    assertThat(plan()).hasSize(1).allMatch(step -> step instanceof AddReplica);

    servers.set(2, withFree(servers.get(2), DISK / 100));

    assertThat(plan()).isEmpty();
  }

  private ClusterPlacementState picture() {
    return new ClusterPlacementState(servers, groups, underWay);
  }

  private List<RebalanceStep> plan() {
    return Balancer.plan(picture(), limits);
  }

  private static BalanceThresholds limits(int replicas) {
    return BalanceThresholds.DEFAULT.with(
        replicas, false, BalanceThresholds.DEFAULT.lostAfter(), 0.85);
  }

  private void servers(int count) {
    IntStream.rangeClosed(1, count).forEach(id -> server(id, "", LONG, Duration.ZERO, false));
  }

  private void server(int id, String zone, Duration up, Duration silent, boolean leaving) {
    servers.add(new ServerView(id(id), "host" + id, zone, leaving, up, silent, DISK, DISK / 2));
  }

  private void silence(int id, Duration silent) {
    ServerView server = servers.get(id - 1);
    servers.remove(id - 1);
    server(id, server.zone(), LONG, silent, false);
    servers.add(id - 1, servers.remove(servers.size() - 1));
  }

  private void leave(int id) {
    servers.remove(id - 1);
    server(id, "", LONG, Duration.ZERO, true);
    servers.add(id - 1, servers.remove(servers.size() - 1));
  }

  private static ServerView withFree(ServerView server, long free) {
    return new ServerView(
        server.id(),
        server.host(),
        server.zone(),
        server.leaving(),
        server.upFor(),
        server.silentFor(),
        server.diskBytes(),
        free);
  }

  /** The first member leads. */
  private void group(int id, double operationsPerSecond, Integer... members) {
    groups.add(
        new GroupView(
            new RaftGroupId(id),
            ids(members),
            id(members[0]),
            Set.of(),
            load(operationsPerSecond)));
  }

  private static ReplicaCost load(double operationsPerSecond) {
    return new ReplicaCost(operationsPerSecond, 1000, 0);
  }

  private static ServerId id(int id) {
    return new ServerId(id);
  }

  private static List<ServerId> ids(Integer... ids) {
    return Stream.of(ids).map(ServerId::new).toList();
  }
}
