package io.curvefs.metaserver.balance;

import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;

/** Plans the next steps towards a fully replicated and evenly loaded cluster. */
public final class Balancer {
  /** Maximum number of planning rounds that a {@link #forecast} simulates. */
  private static final int ROUNDS_MAX = 1000;

  private Balancer() {}

  /**
   * Returns the steps that can start now, in addition to those in flight. Empty if the cluster is
   * balanced, or if steps in flight must finish first.
   */
  public static List<RebalanceStep> plan(ClusterPlacementState picture, BalanceThresholds limits) {
    BalanceModel cluster = new BalanceModel(picture, limits);
    InFlightRebalanceSteps inFlight = new InFlightRebalanceSteps(cluster, picture);
    ServerShares shares = new ServerShares(cluster);
    // first: leader transfers are quick and need a group with no other change in flight
    new LeaderBalancer(cluster, inFlight).begin(shares);
    ReplicaLoads loads = new ReplicaLoads(cluster);
    if (new ReplicaRepairPlanner(cluster, loads, inFlight).begin()) {
      new ReplicaBalancer(cluster, loads, shares, inFlight).begin();
    }
    return List.copyOf(inFlight.started());
  }

  /** Simulates all steps until the cluster is balanced, assuming that nothing else changes. */
  public static Forecast forecast(ClusterPlacementState picture, BalanceThresholds limits) {
    List<RebalanceStep> steps = simulate(picture, state -> plan(state, limits));
    return new Forecast(
        steps, leaderLoadSpread(picture, limits), leaderLoadSpread(picture.after(steps), limits));
  }

  /** Simulates all steps that are needed regardless of the load. */
  static List<RebalanceStep> repairs(ClusterPlacementState picture, BalanceThresholds limits) {
    return simulate(
        picture,
        state -> {
          BalanceModel cluster = new BalanceModel(state, limits);
          InFlightRebalanceSteps inFlight = new InFlightRebalanceSteps(cluster, state);
          new LeaderBalancer(cluster, inFlight).beginDrains();
          new ReplicaRepairPlanner(cluster, new ReplicaLoads(cluster), inFlight).begin();
          return inFlight.started();
        });
  }

  private static List<RebalanceStep> simulate(
      ClusterPlacementState picture, Function<ClusterPlacementState, List<RebalanceStep>> round) {
    List<RebalanceStep> steps = new ArrayList<>();
    ClusterPlacementState last = picture.after(List.of());
    for (int i = 0; i < ROUNDS_MAX; i++) {
      List<RebalanceStep> next = round.apply(last);
      if (next.isEmpty()) {
        break;
      }
      steps.addAll(next);
      last = last.after(next);
    }
    return steps;
  }

  /** Returns how evenly leader load, in operations/s, is spread over the servers. */
  public static LoadSpread leaderLoadSpread(
      ClusterPlacementState picture, BalanceThresholds limits) {
    BalanceModel cluster = new BalanceModel(picture, limits);
    return new LeaderBalancer(cluster, new InFlightRebalanceSteps(cluster, List.of())).spread();
  }

  /**
   * Returns the groups whose replica on a leaving server has no replacement server. The server must
   * not leave while there are any.
   */
  public static List<RaftGroupId> groupsWithoutReplacement(
      ClusterPlacementState picture, BalanceThresholds limits, ServerId leaving) {
    BalanceModel cluster = new BalanceModel(picture, limits);
    InFlightRebalanceSteps nothing = new InFlightRebalanceSteps(cluster, List.of());
    return new ReplicaRepairPlanner(cluster, new ReplicaLoads(cluster), nothing)
        .groupsWithoutReplacement(leaving);
  }

  /**
   * The simulated result of automatic balancing.
   *
   * @param steps the steps in the order in which they start
   * @param before the current spread of leader load
   * @param after the spread once all steps are done
   */
  public record Forecast(List<RebalanceStep> steps, LoadSpread before, LoadSpread after) {
    public Forecast {
      steps = List.copyOf(steps);
    }
  }
}
