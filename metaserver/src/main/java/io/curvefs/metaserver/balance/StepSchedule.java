package io.curvefs.metaserver.balance;

import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.ClusterPlacementState.GroupView;
import io.curvefs.metaserver.balance.RebalanceStep.AddReplica;
import io.curvefs.metaserver.balance.RebalanceStep.AssignLeader;
import io.curvefs.metaserver.balance.RebalanceStep.CreateGroup;
import io.curvefs.metaserver.balance.RebalanceStep.MoveLeader;
import io.curvefs.metaserver.balance.RebalanceStep.MoveReplica;
import io.curvefs.metaserver.balance.RebalanceStep.RemoveReplica;
import io.curvefs.metaserver.balance.RebalanceStep.SplitGroup;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The steps of a run that have not started. Each group takes its steps in order, and different
 * groups proceed in parallel. A split runs alone. Not thread-safe.
 */
public final class StepSchedule {
  private List<RebalanceStep> remaining;

  public StepSchedule(List<RebalanceStep> steps) {
    remaining = List.copyOf(steps);
  }

  public List<RebalanceStep> remaining() {
    return remaining;
  }

  /** Returns what makes the remaining steps impossible, or null if nothing does. */
  public @Nullable String conflict(ClusterPlacementState picture) {
    Map<RaftGroupId, GroupView> groups = picture.after(List.of()).groupsById();
    for (RebalanceStep step : remaining) {
      if (step instanceof SplitGroup || step instanceof CreateGroup) {
        RaftGroupId first = step instanceof SplitGroup split ? split.first() : step.group();
        if (!first.equals(ClusterPlacementState.nextId(groups.keySet()))) {
          return "the cluster has added or split a group";
        }
      }
      if (!(step instanceof CreateGroup) && !fits(step, groups.get(step.group()))) {
        return "group " + step.group() + " has been moved or split";
      }
      ClusterPlacementState.apply(step, groups);
    }
    return null;
  }

  private static boolean fits(RebalanceStep step, @Nullable GroupView group) {
    if (group == null) {
      return false;
    }
    List<ServerId> members = group.members();
    if (step instanceof MoveReplica move) {
      return members.contains(move.from()) && !members.contains(move.to());
    } else if (step instanceof AddReplica add) {
      return !members.contains(add.to());
    } else if (step instanceof RemoveReplica remove) {
      return members.contains(remove.from());
    }
    ServerId leader = newLeader(step);
    return leader == null || members.contains(leader);
  }

  private static @Nullable ServerId newLeader(RebalanceStep step) {
    if (step instanceof MoveLeader move) {
      return move.to();
    }
    return step instanceof AssignLeader assign ? assign.to() : null;
  }

  /**
   * Removes and returns the steps that can start now. A leader transfer then names the present
   * leader, and is dropped if its target already leads. There must be no {@link #conflict}.
   *
   * @param canSplit whether nothing is in the way of a group's split
   */
  public List<RebalanceStep> start(
      ClusterPlacementState picture, BalanceThresholds limits, Predicate<RaftGroupId> canSplit) {
    if (picture.inFlight().stream().anyMatch(SplitGroup.class::isInstance)) {
      return List.of();
    }
    if (!remaining.isEmpty() && remaining.get(0) instanceof SplitGroup split) {
      GroupView parent = picture.groupsById().get(split.group());
      if (!picture.inFlight().isEmpty()
          || parent == null
          || parent.leader() == null
          || !canSplit.test(split.group())) {
        return List.of();
      }
      remaining = remaining.subList(1, remaining.size());
      return List.of(split);
    }
    BalanceModel cluster = new BalanceModel(picture, limits);
    InFlightRebalanceSteps inFlight = new InFlightRebalanceSteps(cluster, picture);
    Map<RaftGroupId, GroupView> groups = picture.groupsById();
    // New groups start in batches, because their elections keep their members busy.
    int creations =
        picture.inFlight().stream().noneMatch(CreateGroup.class::isInstance)
                && picture.groups().stream().allMatch(cluster::hasLeader)
            ? picture.servers().size()
            : 0;
    Set<RaftGroupId> waiting = new HashSet<>();
    List<RebalanceStep> left = new ArrayList<>();
    boolean isBehindSplit = false;
    for (RebalanceStep step : remaining) {
      isBehindSplit |= step instanceof SplitGroup;
      boolean hasStarted =
          !isBehindSplit
              && !waiting.contains(step.group())
              && !inFlight.isChanging(step.group())
              && (step instanceof CreateGroup
                  ? creations-- > 0 && inFlight.begin(step)
                  : begin(step, groups.get(step.group()), cluster, inFlight));
      if (!hasStarted) {
        waiting.add(step.group());
        left.add(step);
      }
    }
    remaining = List.copyOf(left);
    return List.copyOf(inFlight.started());
  }

  private static boolean begin(
      RebalanceStep step,
      @Nullable GroupView group,
      BalanceModel cluster,
      InFlightRebalanceSteps inFlight) {
    ServerId leader = group == null ? null : group.leader();
    if (group == null || leader == null || !cluster.hasMajority(group.members())) {
      return false;
    }
    ServerId to = newLeader(step);
    if (to != null) {
      return to.equals(leader)
          || (!group.lagging().contains(to)
              && inFlight.begin(new MoveLeader(group.id(), leader, to, step.reason())));
    }
    return group.lagging().stream().noneMatch(cluster::isResponsive)
        && cluster.hasMajority(group.after(step).members())
        && inFlight.begin(step);
  }
}
