package io.curvefs.metaserver.balance;

import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.ClusterPlacementState.GroupView;
import io.curvefs.metaserver.balance.RebalanceStep.CreateGroup;
import io.curvefs.metaserver.balance.RebalanceStep.SplitGroup;
import io.curvefs.metaserver.balance.ServerShares.Measure;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Plans a whole balancing run: repairs, then splits, then the moves and leader transfers that
 * spread the measured load, and the new groups. The plan ends in a state that automatic balancing
 * leaves alone.
 *
 * @param groupInodesMax see {@link GroupPlacement#choose}
 * @param createsGroups whether the run adds the groups that the cluster lacks
 * @param splitObstacle returns why an existing group cannot be split, or null if it can. If the
 *     function itself is null, the run splits nothing
 */
public record RunPlanner(
    BalanceThresholds limits,
    long groupInodesMax,
    boolean createsGroups,
    @Nullable Function<RaftGroupId, @Nullable String> splitObstacle) {
  /** A smaller gain in {@link ServerShares#excess} may be noise, and is not worth any step. */
  private static final double GAIN_MIN = 0.05;

  /** A partition with more than this multiple of a server's mean load gets a warning. */
  private static final double PARTITION_SHARE_MAX = 1.5;

  public RunPlan plan(ClusterPlacementState picture) {
    List<RebalanceStep> steps = new ArrayList<>(Balancer.repairs(picture, limits));
    ClusterPlacementState repaired = picture.after(steps);
    SplitSearch.Result unsplit = SplitSearch.withoutSplits(repaired, limits);
    Map<RaftGroupId, String> obstacles = new LinkedHashMap<>();
    SplitSearch.Result best = searchSplits(repaired, unsplit, obstacles);
    ClusterPlacementState start = repaired;
    ClusterPlacementState end = repaired;
    if (best.cost() <= excess(repaired) - GAIN_MIN) {
      steps.addAll(best.splits());
      start = repaired.after(List.copyOf(best.splits()));
      end = best.placed();
    }
    end = end.after(newGroups(end));
    end = end.after(Balancer.forecast(end, limits).steps());
    steps.addAll(new PlacementDifference(start, limits, picture.nextGroupId()).stepsTo(end));
    return new RunPlan(steps, unsplit.placed(), obstacles, warnings(picture));
  }

  /** Whether the steps of an earlier plan are still possible, and nearly as good as a new plan. */
  public boolean isStillGood(RunPlan earlier, RunPlan fresh, ClusterPlacementState picture) {
    return !earlier.steps().isEmpty()
        && earlier.createsGroups() == fresh.createsGroups()
        && new StepSchedule(earlier.steps()).conflict(picture) == null
        && earlier.steps().stream()
            .filter(step -> step instanceof SplitGroup)
            .map(RebalanceStep::group)
            .filter(parent -> parent.value() < picture.nextGroupId().value())
            .allMatch(parent -> splitObstacle != null && splitObstacle.apply(parent) == null)
        && Balancer.repairs(picture.after(earlier.steps()), limits).isEmpty()
        && excess(picture.after(earlier.steps()))
            <= excess(picture.after(fresh.steps())) + 2 * GAIN_MIN;
  }

  private double excess(ClusterPlacementState state) {
    return new ServerShares(new BalanceModel(state, limits)).excess();
  }

  /** Also collects the obstacles, but only those without which the result would be better. */
  private SplitSearch.Result searchSplits(
      ClusterPlacementState state, SplitSearch.Result unsplit, Map<RaftGroupId, String> obstacles) {
    Function<RaftGroupId, @Nullable String> obstacle = splitObstacle;
    if (obstacle == null) {
      return unsplit;
    }
    Map<RaftGroupId, Optional<String>> known = new HashMap<>();
    Function<RaftGroupId, Optional<String>> cached =
        group -> known.computeIfAbsent(group, id -> Optional.ofNullable(obstacle.apply(id)));
    SplitSearch.Result best =
        SplitSearch.best(state, limits, unsplit, group -> cached.apply(group).isEmpty());
    if (known.values().stream().anyMatch(Optional::isPresent)) {
      SplitSearch.Result ideal = SplitSearch.best(state, limits, unsplit, group -> true);
      if (ideal.cost() <= best.cost() - GAIN_MIN) {
        ideal.splits().stream()
            .map(SplitGroup::group)
            .filter(parent -> parent.value() < state.nextGroupId().value())
            .forEach(parent -> cached.apply(parent).ifPresent(why -> obstacles.put(parent, why)));
      }
    }
    return best;
  }

  private List<RebalanceStep> newGroups(ClusterPlacementState state) {
    List<RebalanceStep> steps = new ArrayList<>();
    if (createsGroups) {
      int id = state.nextGroupId().value();
      for (List<ServerId> members :
          GroupPlacement.missingGroups(new BalanceModel(state, limits), groupInodesMax)) {
        steps.add(new CreateGroup(new RaftGroupId(id++), members, ""));
      }
    }
    return steps;
  }

  private List<String> warnings(ClusterPlacementState picture) {
    if (!SplitSearch.isWorthSplitting(picture)) {
      return List.of();
    }
    ServerShares shares = new ServerShares(new BalanceModel(picture, limits));
    List<String> warnings = new ArrayList<>();
    for (Measure measure : List.of(Measure.OPERATIONS, Measure.LED_INODES)) {
      String warning = null;
      double most = PARTITION_SHARE_MAX;
      for (GroupView group : picture.groups()) {
        for (PartitionLoad partition : group.load().partitions()) {
          if (shares.of(partition, measure) > most) {
            most = shares.of(partition, measure);
            warning =
                String.format(
                    Locale.ROOT,
                    "one partition of group %s has %.0f%% of the %s, and no split can divide it: to"
                        + " spread its files, copy them into many new directories",
                    group.id(),
                    100 * most / shares.ranking(measure).size(),
                    measure == Measure.OPERATIONS ? "requests" : "inodes");
          }
        }
      }
      if (warning != null) {
        warnings.add(warning);
      }
    }
    return warnings;
  }
}
