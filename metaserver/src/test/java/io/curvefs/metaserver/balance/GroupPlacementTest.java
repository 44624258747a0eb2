package io.curvefs.metaserver.balance;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.ClusterPlacementState.GroupView;
import io.curvefs.metaserver.balance.ClusterPlacementState.ReplicaCost;
import io.curvefs.metaserver.balance.ClusterPlacementState.ServerView;
import io.curvefs.testing.TestSeed;
import java.time.Duration;
import java.util.ArrayList;
import java.util.IntSummaryStatistics;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class GroupPlacementTest {
  private static final BalanceThresholds LIMITS = BalanceThresholds.DEFAULT;
  private static final long INODES_MAX = 1000;

  private final List<ServerView> servers = new ArrayList<>();
  private final List<GroupView> groups = new ArrayList<>();

  private void server(int id, String zone, boolean leaving, Duration silentFor) {
    server(id, zone, leaving, Duration.ofDays(1), silentFor);
  }

  private void server(int id, String zone, boolean leaving, Duration upFor, Duration silentFor) {
    servers.add(
        new ServerView(new ServerId(id), "host" + id, zone, leaving, upFor, silentFor, 0, 0));
  }

  private void servers(int count) {
    IntStream.rangeClosed(1, count).forEach(id -> server(id, "", false, Duration.ZERO));
  }

  private void group(List<ServerId> members, boolean isLed) {
    RaftGroupId id = new RaftGroupId(groups.size());
    groups.add(
        new GroupView(
            id, members, isLed ? members.get(0) : null, Set.of(), new ReplicaCost(0, 0, 0)));
  }

  /** The coordinator's, and some for data. */
  private void firstGroups(int count) {
    List<ServerId> first = List.of(new ServerId(1), new ServerId(2), new ServerId(3));
    IntStream.rangeClosed(0, count).forEach(id -> group(first, true));
  }

  private List<List<ServerId>> choose() {
    return GroupPlacement.choose(
        new ClusterPlacementState(servers, groups, List.of()), LIMITS, INODES_MAX);
  }

  /** Forms what is to be formed until there is enough. */
  private List<GroupView> grow() {
    int before = groups.size();
    for (List<List<ServerId>> more = choose(); !more.isEmpty(); more = choose()) {
      assertThat(more).hasSizeLessThanOrEqualTo(servers.size());
      more.forEach(members -> group(members, true));
    }
    return groups.subList(before, groups.size());
  }

  private IntSummaryStatistics replicas() {
    return servers.stream()
        .mapToInt(
            server ->
                (int) groups.stream().filter(one -> one.members().contains(server.id())).count())
        .summaryStatistics();
  }

  @Test
  void the_first_three_servers_keep_their_groups() {
    servers(3);
    server(4, "", true, Duration.ZERO);
    server(5, "", false, Duration.ofMinutes(1));
    server(6, "", false, Duration.ofMinutes(1), Duration.ZERO);
    firstGroups(3);

    assertThat(choose()).isEmpty();
  }

  private void setInodes(long inodes) {
    GroupView old = groups.get(1);
    groups.set(
        1,
        new GroupView(
            old.id(), old.members(), old.leader(), Set.of(), new ReplicaCost(0, inodes, 0)));
  }

  @ParameterizedTest
  @CsvSource({"2999, 3", "3000, 6", "5999, 6", "6000, 12", "12000, 24", "1000000000, 24"})
  void three_servers_double_their_groups_with_the_inodes_up_to_a_limit(long inodes, int expected) {
    servers(3);
    firstGroups(3);
    setInodes(inodes);

    assertThat(
            GroupPlacement.countMissing(
                new ClusterPlacementState(servers, groups, List.of()), LIMITS, INODES_MAX))
        .isEqualTo(expected - 3);
    assertThat(grow()).hasSize(expected - 3).allMatch(group -> group.members().size() == 3);
  }

  @Test
  void a_single_server_gains_groups_too() {
    servers(1);
    IntStream.rangeClosed(0, 1).forEach(id -> group(List.of(new ServerId(1)), true));
    setInodes(INODES_MAX);

    assertThat(grow()).hasSize(2).allMatch(group -> group.members().size() == 1);
  }

  @Test
  void three_servers_create_no_group_without_redundancy_while_one_is_down() {
    servers(2);
    server(3, "", false, Duration.ofHours(1));
    firstGroups(3);
    setInodes(3 * INODES_MAX);

    assertThat(choose()).isEmpty();
  }

  @Test
  void a_fourth_server_has_as_many_replicas_as_the_others_in_the_end() {
    servers(4);
    firstGroups(3);

    assertThat(grow()).hasSize(13);
    assertThat(replicas().getMax() - replicas().getMin()).isLessThanOrEqualTo(1);
  }

  @Test
  void nothing_is_formed_while_a_group_has_no_leader() {
    servers(4);
    firstGroups(3);
    group(List.of(new ServerId(1), new ServerId(2), new ServerId(4)), false);

    assertThat(choose()).isEmpty();
  }

  @Test
  void groups_are_even_on_servers_that_answer_and_in_different_zones() {
    for (long seed : TestSeed.range(100)) {
      Random random = new Random(seed);
      servers.clear();
      groups.clear();
      int zones = 3 + random.nextInt(3);
      for (int id = 1; id <= 2 * zones; id++) {
        server(id, "zone" + id % zones, false, Duration.ofSeconds(random.nextInt(5)));
      }
      firstGroups(1 + random.nextInt(10));
      int good = servers.size();
      server(good + 1, "", true, Duration.ZERO);
      server(good + 2, "", false, LIMITS.silentAfter());

      List<GroupView> formed = grow();

      assertThat(groups).as("seed %s", seed).hasSize(4 * good + 1);
      assertThat(formed)
          .as("seed %s", seed)
          .allMatch(group -> group.members().size() == 3)
          .allMatch(group -> group.members().stream().allMatch(id -> id.value() <= good))
          .allMatch(
              group ->
                  group.members().stream().map(id -> id.value() % zones).distinct().count() == 3);
      servers.subList(good, good + 2).clear();
      assertThat(replicas().getMax() - replicas().getMin())
          .as("seed %s", seed)
          .isLessThanOrEqualTo(2);
    }
  }
}
