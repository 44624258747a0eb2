package io.curvefs.metaserver.balance;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.RebalanceStep.AddReplica;
import io.curvefs.metaserver.balance.RebalanceStep.CreateGroup;
import io.curvefs.metaserver.balance.RebalanceStep.MoveLeader;
import io.curvefs.metaserver.balance.RebalanceStep.MoveReplica;
import io.curvefs.metaserver.balance.RebalanceStep.RemoveReplica;
import io.curvefs.metaserver.balance.RebalanceStep.SplitGroup;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * Tracks the steps in flight. A group has at most one change at a time. A server takes part in at
 * most one replica move and, independently, one leader transfer, because replica moves are slow and
 * transfers are not.
 */
final class InFlightRebalanceSteps {
  private final BalanceModel cluster;
  private final Set<RaftGroupId> groups = new HashSet<>();
  private final Set<ServerId> leaders = new HashSet<>();
  private final Set<ServerId> replicas = new HashSet<>();
  private final List<RebalanceStep> started = new ArrayList<>();

  InFlightRebalanceSteps(BalanceModel cluster, ClusterPlacementState picture) {
    this(cluster, picture.inFlight());
    groups.addAll(picture.frozenGroups());
  }

  InFlightRebalanceSteps(BalanceModel cluster, List<RebalanceStep> steps) {
    this.cluster = cluster;
    steps.forEach(this::markBusy);
  }

  boolean isChanging(RaftGroupId group) {
    return groups.contains(group);
  }

  boolean movesLeader(ServerId server) {
    return leaders.contains(server);
  }

  boolean movesReplica(ServerId server) {
    return replicas.contains(server);
  }

  /** Starts a step and returns true, unless its group or servers are busy. */
  @CanIgnoreReturnValue
  boolean begin(RebalanceStep step) {
    Set<ServerId> busy = step instanceof MoveLeader ? leaders : replicas;
    if (groups.contains(step.group()) || servers(step).stream().anyMatch(busy::contains)) {
      return false;
    }
    markBusy(step);
    started.add(step);
    return true;
  }

  /** Returns the newly started steps, excluding those that were already in flight. */
  List<RebalanceStep> started() {
    return started;
  }

  private void markBusy(RebalanceStep step) {
    groups.add(step.group());
    if (step instanceof SplitGroup split) {
      groups.add(split.first());
      groups.add(split.second());
    }
    (step instanceof MoveLeader ? leaders : replicas).addAll(servers(step));
  }

  /** Returns the servers that a step keeps busy, which excludes an unresponsive replica source. */
  private List<ServerId> servers(RebalanceStep step) {
    if (step instanceof MoveLeader move) {
      return List.of(move.from(), move.to());
    } else if (step instanceof MoveReplica move) {
      return cluster.isResponsive(move.from())
          ? List.of(move.from(), move.to())
          : List.of(move.to());
    } else if (step instanceof AddReplica add) {
      return List.of(add.to());
    } else if (step instanceof RemoveReplica remove) {
      return cluster.isResponsive(remove.from()) ? List.of(remove.from()) : List.of();
    } else if (step instanceof CreateGroup || step instanceof SplitGroup) {
      return List.of();
    }
    throw new IllegalArgumentException("unknown step: " + step);
  }
}
