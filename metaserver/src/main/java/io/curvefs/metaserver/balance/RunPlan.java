package io.curvefs.metaserver.balance;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.balance.RebalanceStep.CreateGroup;
import io.curvefs.metaserver.balance.RebalanceStep.SplitGroup;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * All steps of a balancing run, in the order in which they may start.
 *
 * @param withoutSplits the best placement that needs no split, which shows what the splits gain
 * @param obstacles why groups are not split although that would improve the balance
 * @param warnings what no step can improve, and what the admin can do about it
 */
public record RunPlan(
    List<RebalanceStep> steps,
    ClusterPlacementState withoutSplits,
    Map<RaftGroupId, String> obstacles,
    List<String> warnings) {
  public RunPlan {
    steps = List.copyOf(steps);
    obstacles = Collections.unmodifiableMap(new LinkedHashMap<>(obstacles));
    warnings = List.copyOf(warnings);
  }

  public boolean createsGroups() {
    return steps.stream().anyMatch(CreateGroup.class::isInstance);
  }

  public boolean hasSplits() {
    return steps.stream().anyMatch(SplitGroup.class::isInstance);
  }
}
