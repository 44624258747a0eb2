package io.curvefs.simulation;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.state.ChildRows;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.PartitionId;
import io.curvefs.proto.SplitGroupRequest;
import io.curvefs.runtime.simulation.Simulation;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/** Splits random data groups, as an admin would. Its methods run in the driver. */
public record Splits(SimulatedCluster cluster, AdminClient admin) {
  /** Every further group makes a run slower. */
  private static final int GROUPS_MAX = 8;

  /** Returns whether the runs of a seed split groups. */
  public static boolean areUsedBy(long seed) {
    return Math.floorMod(seed, 5) < 3;
  }

  /** Sometimes splits a group after a short delay, in the seeds that split groups. */
  public void splitWithChance(double probability) {
    Simulation simulation = cluster.simulation();
    if (areUsedBy(simulation.seed()) && simulation.chance(probability)) {
      simulation.driver().pause(simulation.between(Duration.ofMillis(10), Duration.ofSeconds(4)));
      pickGroup().ifPresent(this::split);
    }
  }

  /** Returns a group with several partitions, unless the cluster has enough groups. */
  Optional<RaftGroupId> pickGroup() {
    List<RaftGroupId> groups = new ArrayList<>(cluster.dataGroups());
    boolean hasRoom = groups.size() < GROUPS_MAX;
    groups.removeIf(group -> !isDivisible(group));
    return hasRoom && !groups.isEmpty()
        ? Optional.of(groups.get(cluster.simulation().random().nextInt(groups.size())))
        : Optional.empty();
  }

  boolean isDivisible(RaftGroupId group) {
    return SplitChecker.routedTo(cluster.tables(), group).size() > 1;
  }

  /** Moves a random choice of a group's partitions, and waits until that is done or refused. */
  void split(RaftGroupId group) {
    if (!isDivisible(group)) { // an earlier request has taken effect late
      return;
    }
    Simulation simulation = cluster.simulation();
    List<PartitionId> moved = new ArrayList<>(SplitChecker.routedTo(cluster.tables(), group));
    for (int kept = simulation.random().nextInt(1, moved.size()); kept > 0; kept--) {
      moved.remove(simulation.random().nextInt(moved.size()));
    }
    SplitGroupRequest.Builder request =
        SplitGroupRequest.newBuilder().setGroup(group.value()).addAllMoved(moved);
    simulation.trace(() -> "SPLIT of group " + group + " is requested");
    try {
      admin.coordinate(CoordinateRequest.newBuilder().setSplitGroup(request));
      simulation.count("splits.done");
      if (!ChildRows.ancestors(cluster.rows(group)).isEmpty()) {
        simulation.count("splits.of-a-child");
      }
    } catch (ErrorCodeException e) {
      simulation.trace(() -> "SPLIT of group " + group + " fails: " + e);
      if (e.isInDoubt()) {
        simulation.count("splits.unanswered");
      } else if (e.errorCode() == ErrorCode.WRONG_STATE) {
        boolean isOnVolumes = String.valueOf(e.getMessage()).contains("is on volumes");
        simulation.count(isOnVolumes ? "splits.refused-on-volumes" : "splits.refused");
      } else {
        simulation.fail(e);
      }
    }
  }
}
