package io.curvefs.metaserver.balance;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.ClusterPlacementState.ReplicaCost;
import io.curvefs.metaserver.balance.SimulatedCluster.Policy;
import io.curvefs.testing.TestSeed;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Iterator;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;

/**
 * Random clusters under the policy. {@link SimulatedCluster} refuses each single step that would do
 * harm; here is what becomes of them.
 */
class BalanceSimulationTest {
  /** Added to the seed of each case, which also determines the size of its cluster. */
  private static final long SEED_OFFSET = TestSeed.get() - 1;

  private static final int ROUNDS_MAX = 1000;

  @Test
  void leaders_end_evenly_spread() {
    for (int seed = 0; seed < 30; seed++) {
      SimulatedCluster cluster = randomCluster(Balancer::plan, seed, 3 + seed);

      cluster.settle(ROUNDS_MAX);

      assertEven(cluster, seed);
    }
  }

  @Test
  void where_no_group_has_more_than_a_fifth_of_the_mean_no_server_has_a_tenth_more_than_it() {
    for (int seed = 0; seed < 20; seed++) {
      SimulatedCluster cluster = randomCluster(Balancer::plan, seed, 3 + seed, 8);
      for (int i = 0; i < 100 && cluster.heaviestGroup() > 0.2; i++) {
        double most = cluster.mostOperations() * 0.19 / cluster.heaviestGroup();
        cluster.change(
            load ->
                new ReplicaCost(
                    Math.min(most, load.operationsPerSecond()), load.inodes(), load.bytes()));
      }
      assertThat(cluster.heaviestGroup()).isLessThanOrEqualTo(0.2);

      cluster.settle(ROUNDS_MAX);

      assertThat(cluster.leaderRatio()).as("seed %s", seed).isLessThanOrEqualTo(1.10);
    }
  }

  @Test
  void two_hundred_servers_settle_within_an_hour() {
    SimulatedCluster cluster = randomCluster(Balancer::plan, 1, 200);

    int rounds = cluster.settle(3600 / SimulatedCluster.ROUND_SECONDS);

    assertThat(rounds).isPositive();
    assertEven(cluster, 1);
  }

  @Test
  void load_that_shifts_is_spread_again_and_load_that_trembles_is_left_alone() {
    for (int seed = 0; seed < 4; seed++) {
      Random random = new Random(SEED_OFFSET + seed);
      SimulatedCluster cluster = randomCluster(Balancer::plan, seed, 12);
      cluster.settle(ROUNDS_MAX);
      cluster.change(load -> randomLoad(random));
      cluster.settle(ROUNDS_MAX);
      assertEven(cluster, seed);

      List<ReplicaCost> loads =
          cluster.groups().stream().map(ClusterPlacementState.GroupView::load).toList();
      tremble(cluster, loads, 40, random); // some server may be close to a limit, once
      int before = cluster.steps();
      tremble(cluster, loads, 60, random);

      assertThat(cluster.steps() - before).as("steps, seed %s", seed).isLessThanOrEqualTo(1);
    }
  }

  private static void tremble(
      SimulatedCluster cluster, List<ReplicaCost> loads, int rounds, Random random) {
    for (int round = 0; round < rounds; round++) {
      Iterator<ReplicaCost> next = loads.iterator();
      cluster.change(
          any -> {
            ReplicaCost load = next.next();
            double operations = load.operationsPerSecond() * (0.98 + random.nextDouble() / 25);
            return new ReplicaCost(operations, load.inodes(), load.bytes());
          });
      cluster.passRound();
    }
  }

  @Test
  void whatever_servers_do_all_groups_are_whole_in_the_end() {
    for (int seed = 0; seed < 4; seed++) {
      Random random = new Random(SEED_OFFSET + seed);
      SimulatedCluster cluster = randomCluster(Balancer::plan, seed, 12);
      List<ServerId> restarting = new ArrayList<>();
      for (int round = 0; round < 300; round++) {
        List<ServerId> servers = cluster.servers();
        ServerId any = servers.get(random.nextInt(servers.size()));
        if (round % 100 == 20) {
          cluster.stop(any); // for good, and another one comes
          restarting.remove(any);
          cluster.join("host" + servers.size(), cluster.zoneOf(any), true);
        } else if (round == 270) {
          cluster.leave(any);
        } else if (random.nextInt(10) == 0 && cluster.isUp(any)) {
          cluster.stop(any);
          restarting.add(any);
        }
        if (!restarting.isEmpty() && random.nextInt(4) == 0) {
          cluster.start(restarting.remove(0));
        }
        cluster.passRound();
      }
      restarting.forEach(cluster::start);

      cluster.settle(ROUNDS_MAX);

      assertThat(cluster.isWhole()).as("seed %s: %s", seed, cluster.groups()).isTrue();
    }
  }

  /** Ours goes on when it is where the original ends; that is not counted. */
  @Test
  void the_original_policy_needs_more_steps_for_less() {
    int ourSteps = 0;
    int originalSteps = 0;
    for (int seed = 0; seed < 20; seed++) {
      SimulatedCluster original = randomCluster(OriginalPolicy::plan, seed, 3 + seed);
      original.settle(ROUNDS_MAX);
      originalSteps += original.steps();
      SimulatedCluster ours = randomCluster(Balancer::plan, seed, 3 + seed);
      for (int i = 0; i < ROUNDS_MAX && ours.leaderRatio() > original.leaderRatio(); i++) {
        ours.passRound();
      }
      ourSteps += ours.steps();
      ours.settle(ROUNDS_MAX);
      assertThat(ours.leaderRatio()).as("%s", seed).isLessThan(original.leaderRatio());
    }
    assertThat(ourSteps).isLessThan(originalSteps);
  }

  /**
   * A server leads at most half the heaviest group more than the mean, or that group alone, and a
   * twentieth.
   */
  private static void assertEven(SimulatedCluster cluster, int seed) {
    double heaviest = cluster.heaviestGroup();
    double most = 1.05 + Math.max(heaviest / 2, heaviest - 1);
    assertThat(cluster.leaderRatio()).as("seed %s", seed).isLessThanOrEqualTo(most);
  }

  /** Servers in 1, 3 or 4 zones, with 4 to 8 groups each of very different loads. */
  private static SimulatedCluster randomCluster(Policy policy, int seed, int servers) {
    return randomCluster(policy, seed, servers, 4 + new Random(SEED_OFFSET + seed).nextInt(5));
  }

  private static SimulatedCluster randomCluster(
      Policy policy, int seed, int servers, int groupsEach) {
    Random random = new Random(SEED_OFFSET + seed);
    SimulatedCluster cluster =
        new SimulatedCluster(BalanceThresholds.DEFAULT, policy, SEED_OFFSET + seed);
    int zones = Math.min(servers, List.of(1, 3, 4).get(random.nextInt(3)));
    List<List<ServerId>> byZone = new ArrayList<>();
    for (int i = 0; i < servers; i++) {
      if (i < zones) {
        byZone.add(new ArrayList<>());
      }
      byZone.get(i % zones).add(cluster.join("host" + i, "zone" + i % zones, false));
    }
    for (int i = 0; i < servers * groupsEach; i++) {
      cluster.form(randomLoad(random), members(byZone, random));
    }
    return cluster;
  }

  /** Most groups have little to do, a few have much; what they hold has nothing to do with that. */
  private static ReplicaCost randomLoad(Random random) {
    double operations = 500 * Math.exp(random.nextGaussian());
    long inodes = (long) (1e6 * Math.exp(random.nextGaussian()));
    return new ReplicaCost(operations, inodes, 600 * inodes);
  }

  private static List<ServerId> members(List<List<ServerId>> byZone, Random random) {
    List<ServerId> members = new ArrayList<>();
    List<List<ServerId>> zones = new ArrayList<>(byZone);
    Collections.shuffle(zones, random);
    for (int i = 0; members.size() < 3; i++) {
      List<ServerId> zone = zones.get(i % zones.size());
      ServerId member = zone.get(random.nextInt(zone.size()));
      if (!members.contains(member)) {
        members.add(member);
      }
    }
    return members;
  }
}
