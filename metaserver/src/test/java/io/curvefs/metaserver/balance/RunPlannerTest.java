package io.curvefs.metaserver.balance;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.ClusterPlacementState.GroupView;
import io.curvefs.metaserver.balance.ClusterPlacementState.ReplicaCost;
import io.curvefs.metaserver.balance.ClusterPlacementState.ServerView;
import io.curvefs.metaserver.balance.RebalanceStep.AddReplica;
import io.curvefs.metaserver.balance.RebalanceStep.CreateGroup;
import io.curvefs.metaserver.balance.RebalanceStep.MoveLeader;
import io.curvefs.metaserver.balance.RebalanceStep.MoveReplica;
import io.curvefs.metaserver.balance.RebalanceStep.SplitGroup;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.function.Function;
import java.util.function.IntToDoubleFunction;
import java.util.function.ToDoubleFunction;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Three servers have all files in three groups, and more servers have joined. */
class RunPlannerTest {
  private static final BalanceThresholds LIMITS = BalanceThresholds.DEFAULT;

  private int zones = 1;
  private List<ServerId> firstServers = List.of(id(1), id(2), id(3));

  private static ServerId id(int id) {
    return new ServerId(id);
  }

  /** Places 200 directories with 250 files each at random. */
  private static long[] inodes(int partitions, int seed) {
    Random random = new Random(seed);
    long[] inodes = new long[partitions];
    for (int directory = 0; directory < 200; directory++) {
      inodes[random.nextInt(partitions)] += 251;
    }
    return inodes;
  }

  private ClusterPlacementState cluster(int servers, long[] inodes) {
    return cluster(servers, inodes, partition -> 0);
  }

  private ClusterPlacementState cluster(int servers, long[] inodes, IntToDoubleFunction requests) {
    List<GroupView> groups = new ArrayList<>();
    groups.add(
        new GroupView(
            RaftGroupId.COORDINATOR, firstServers, id(1), Set.of(), new ReplicaCost(0, 0, 0)));
    for (int group = 0; group < 3; group++) {
      List<PartitionLoad> partitions = new ArrayList<>();
      for (int i = group; i < inodes.length; i += 3) {
        partitions.add(
            new PartitionLoad(new PartitionKey(1, i), inodes[i], requests.applyAsDouble(i)));
      }
      long sum = partitions.stream().mapToLong(PartitionLoad::inodes).sum();
      double polls = 0.9;
      double operations = partitions.stream().mapToDouble(PartitionLoad::operationsPerSecond).sum();
      groups.add(
          new GroupView(
              new RaftGroupId(group + 1),
              firstServers,
              firstServers.get(group % firstServers.size()),
              Set.of(),
              new ReplicaCost(polls + operations, sum, 100 * sum, partitions)));
    }
    return new ClusterPlacementState(
        IntStream.rangeClosed(1, servers).mapToObj(this::server).toList(), groups, List.of());
  }

  private ServerView server(int id) {
    return new ServerView(
        id(id), "host" + id, "zone" + id % zones, false, Duration.ofDays(1), Duration.ZERO, 0, 0);
  }

  private static RunPlanner planner(Function<RaftGroupId, String> obstacle) {
    return new RunPlanner(LIMITS, 10_000_000, true, obstacle);
  }

  private static RunPlan plan(ClusterPlacementState cluster) {
    return planner(group -> null).plan(cluster);
  }

  private static double spread(ClusterPlacementState cluster, ToDoubleFunction<ServerId> load) {
    var all = cluster.servers().stream().map(ServerView::id).mapToDouble(load).summaryStatistics();
    return all.getMax() / all.getAverage();
  }

  private static double stored(ClusterPlacementState cluster) {
    return spread(
        cluster,
        server ->
            cluster.groups().stream()
                .filter(group -> group.members().contains(server))
                .mapToDouble(group -> (double) group.load().inodes())
                .sum());
  }

  private static double led(ClusterPlacementState cluster, ToDoubleFunction<ReplicaCost> load) {
    return spread(
        cluster,
        server ->
            cluster.groups().stream()
                .filter(group -> server.equals(group.leader()))
                .map(GroupView::load)
                .mapToDouble(load)
                .sum());
  }

  private static double ledInodes(ClusterPlacementState cluster) {
    return led(cluster, load -> (double) load.inodes());
  }

  private static long count(RunPlan plan, Class<?> kind) {
    return plan.steps().stream().filter(kind::isInstance).count();
  }

  /** Executes a plan, with elections whose winners it could not know. */
  private static ClusterPlacementState run(ClusterPlacementState start, RunPlan plan, int seed) {
    Random random = new Random(seed);
    StepSchedule schedule = new StepSchedule(plan.steps());
    ClusterPlacementState cluster = start;
    List<RebalanceStep> taken = new ArrayList<>();
    for (int round = 0; !schedule.remaining().isEmpty(); round++) {
      assertThat(round).as("rounds").isLessThanOrEqualTo(plan.steps().size());
      assertThat(schedule.conflict(cluster)).isNull();
      Map<RaftGroupId, GroupView> before = cluster.groupsById();
      List<RebalanceStep> started = schedule.start(cluster, LIMITS, group -> true);
      assertThat(started.size() == 1 || started.stream().noneMatch(SplitGroup.class::isInstance))
          .as("a split runs alone")
          .isTrue();
      taken.addAll(started);
      cluster = cluster.after(started);
      List<GroupView> groups = new ArrayList<>();
      for (GroupView group : cluster.groups()) {
        GroupView old = before.get(group.id());
        List<ServerId> members = group.members();
        boolean elects = old == null || !members.contains(old.leader());
        groups.add(elects ? group.ledBy(members.get(random.nextInt(members.size()))) : group);
      }
      cluster = cluster.withGroups(groups);
    }
    assertThat(plan.steps())
        .containsAll(taken.stream().filter(step -> !(step instanceof MoveLeader)).toList());
    assertThat(placement(cluster)).isEqualTo(placement(start.after(plan.steps())));
    return cluster;
  }

  private static List<List<Object>> placement(ClusterPlacementState cluster) {
    return cluster.groups().stream()
        .map(group -> List.<Object>of(group.id(), Set.copyOf(group.members()), group.leader()))
        .toList();
  }

  private static void assertSettled(ClusterPlacementState cluster, int seed) {
    assertThat(Balancer.plan(cluster, LIMITS)).as("automatic steps, seed %s", seed).isEmpty();
    assertThat(plan(cluster).steps()).as("a second run, seed %s", seed).isEmpty();
  }

  @ParameterizedTest
  @CsvSource({"5, 12, 7", "5, 24, 7", "6, 12, 8", "6, 24, 8", "12, 24, 19"})
  void an_idle_cluster_spreads_its_inodes_as_planned(int servers, int partitions, int splitsMax) {
    for (int seed = 0; seed < 30 / servers; seed++) {
      ClusterPlacementState cluster = cluster(servers, inodes(partitions, seed));
      RunPlan plan = plan(cluster);

      ClusterPlacementState after = run(cluster, plan, seed);

      assertThat(stored(after)).as("seed %s", seed).isLessThanOrEqualTo(1.25);
      assertThat(ledInodes(after)).as("seed %s", seed).isLessThanOrEqualTo(1.4);
      assertThat(count(plan, SplitGroup.class)).as("seed %s", seed).isLessThanOrEqualTo(splitsMax);
      assertThat(after.groups()).as("splits replace new groups").hasSize(1 + 4 * servers);
      assertSettled(after, seed);
    }
  }

  @ParameterizedTest
  @CsvSource({"12, 12", "24, 12", "24, 24"})
  void with_few_partitions_the_largest_one_sets_the_limit(int servers, int partitions) {
    for (int seed = 0; seed < 24 / servers; seed++) {
      long[] inodes = inodes(partitions, seed);
      ClusterPlacementState cluster = cluster(servers, inodes);
      double largest = spread(cluster, id -> id.value() > partitions ? 0 : inodes[id.value() - 1]);

      ClusterPlacementState after = run(cluster, plan(cluster), seed);

      assertThat(ledInodes(after)).as("seed %s", seed).isLessThanOrEqualTo(1.15 * largest);
      assertThat(stored(after)).as("seed %s", seed).isLessThanOrEqualTo(1.4);
      assertSettled(after, seed);
    }
  }

  @Test
  void a_job_in_a_few_directories_does_not_keep_the_other_files_from_being_spread() {
    for (int seed = 0; seed < 12; seed++) {
      Random random = new Random(seed);
      double[] requests = new double[24];
      for (int directory = 0; directory < 1 + seed % 4; directory++) {
        requests[random.nextInt(24)] += 20 + random.nextInt(200);
      }
      ClusterPlacementState cluster = cluster(5, inodes(24, seed), i -> requests[i]);

      ClusterPlacementState after = run(cluster, plan(cluster), seed);

      assertThat(stored(after)).as("seed %s", seed).isLessThanOrEqualTo(1.25);
      assertThat(ledInodes(after)).as("seed %s", seed).isLessThanOrEqualTo(1.45);
      assertSettled(after, seed);
    }
  }

  @Test
  void one_hot_partition_gets_a_leader_almost_to_itself_and_a_warning() {
    ClusterPlacementState cluster = cluster(6, inodes(24, 1), i -> i == 7 ? 10_000 : 500);
    RunPlan plan = plan(cluster);

    ClusterPlacementState after = run(cluster, plan, 1);

    double hotAlone = 6 * 10_000.0 / (10_000 + 23 * 500);
    assertThat(led(after, ReplicaCost::operationsPerSecond)).isLessThan(1.06 * hotAlone);
    assertThat(stored(after)).isLessThanOrEqualTo(1.25);
    assertThat(plan.warnings())
        .singleElement()
        .asString()
        .startsWith("one partition of group 2 has 47% of the requests");
    assertSettled(after, 1);
  }

  @Test
  void automatic_balancing_keeps_the_result_when_requests_arrive_later() {
    for (int seed = 0; seed < 6; seed++) {
      long[] inodes = inodes(24, seed);
      List<RebalanceStep> steps = plan(cluster(5, inodes)).steps();
      double perInode = 0.001 * Math.pow(3, seed);
      ClusterPlacementState busy = cluster(5, inodes, i -> perInode * inodes[i]).after(steps);

      ClusterPlacementState later = busy.after(Balancer.forecast(busy, LIMITS).steps());

      assertThat(stored(later)).as("seed %s", seed).isLessThanOrEqualTo(1.3);
      assertThat(ledInodes(later)).as("seed %s", seed).isLessThanOrEqualTo(1.4);
    }
  }

  @Test
  void an_even_or_tiny_cluster_is_not_split() {
    long[] even = new long[12];
    Arrays.fill(even, 4000);
    assertThat(plan(cluster(3, even)).steps()).isEmpty();
    assertThat(plan(cluster(5, new long[] {90, 80, 70, 90, 80, 70})).hasSplits()).isFalse();
  }

  @Test
  void without_splits_a_run_still_spreads_what_it_can() {
    ClusterPlacementState cluster = cluster(5, inodes(24, 1));
    RunPlan plan = planner(null).plan(cluster);

    assertThat(plan.hasSplits()).isFalse();
    assertThat(plan.obstacles()).isEmpty();
    assertThat(count(plan, CreateGroup.class)).isEqualTo(17);
    assertThat(count(plan, MoveReplica.class)).isLessThanOrEqualTo(4);
    assertThat(stored(run(cluster, plan, 1))).isLessThan(1.3);
  }

  @Test
  void an_obstacle_is_named_only_if_the_split_would_help() {
    RunPlanner planner = planner(group -> group.value() == 2 ? "volumes" : null);

    RunPlan plan = planner.plan(cluster(6, inodes(24, 1)));

    assertThat(plan.obstacles()).isEqualTo(Map.of(new RaftGroupId(2), "volumes"));
    assertThat(plan.steps())
        .noneMatch(step -> step instanceof SplitGroup && step.group().value() == 2);
    assertThat(planner.plan(cluster(3, inodes(24, 1))).obstacles()).isEmpty();
  }

  @Test
  void replicas_stay_in_different_zones() {
    zones = 3;
    ClusterPlacementState cluster = cluster(6, inodes(24, 1));

    ClusterPlacementState after = run(cluster, plan(cluster), 1);

    assertThat(after.groups())
        .allSatisfy(
            group ->
                assertThat(group.members())
                    .map(member -> member.value() % 3)
                    .containsExactlyInAnyOrder(0, 1, 2));
    assertThat(ledInodes(after)).isLessThanOrEqualTo(1.4);
  }

  @Test
  void a_single_server_replicates_its_groups_before_it_splits_them() {
    firstServers = List.of(id(1));
    ClusterPlacementState cluster = cluster(5, inodes(24, 1));
    RunPlan plan = plan(cluster);

    ClusterPlacementState after = run(cluster, plan, 1);

    assertThat(plan.steps().subList(0, 8)).allMatch(AddReplica.class::isInstance);
    assertThat(after.groups()).allMatch(group -> group.members().size() == 3);
    assertThat(ledInodes(after)).isLessThanOrEqualTo(1.4);
  }

  @Test
  void a_plan_conflicts_with_a_split_that_it_does_not_know() {
    ClusterPlacementState cluster = cluster(5, inodes(24, 1));
    RunPlan plan = plan(cluster);

    ClusterPlacementState changed = cluster.after(plan.steps().subList(0, 1));

    assertThat(new StepSchedule(plan.steps()).conflict(changed)).contains("split a group");
    assertThat(planner(group -> null).isStillGood(plan, plan, cluster)).isTrue();
    assertThat(planner(group -> "a backup").isStillGood(plan, plan, cluster)).isFalse();
  }
}
