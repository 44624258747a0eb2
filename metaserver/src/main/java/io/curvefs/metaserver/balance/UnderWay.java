package io.curvefs.metaserver.balance;

import io.curvefs.id.GroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.Step.AddReplica;
import io.curvefs.metaserver.balance.Step.MoveLeader;
import io.curvefs.metaserver.balance.Step.MoveReplica;
import io.curvefs.metaserver.balance.Step.RemoveReplica;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * Tracks the steps in flight. A group has at most one change at a time. A server takes part in at
 * most one replica move and, independently, one leader transfer, because replica moves are slow and
 * transfers are not.
 */
final class UnderWay {
  private final Cluster cluster;
  private final Set<GroupId> groups = new HashSet<>();
  private final Set<ServerId> leaders = new HashSet<>();
  private final Set<ServerId> replicas = new HashSet<>();
  private final List<Step> begun = new ArrayList<>();

  UnderWay(Cluster cluster, ClusterPicture picture) {
    this(cluster, picture.underWay());
    groups.addAll(picture.resting());
  }

  UnderWay(Cluster cluster, List<Step> steps) {
    this.cluster = cluster;
    steps.forEach(this::note);
  }

  boolean changes(GroupId group) {
    return groups.contains(group);
  }

  boolean movesLeader(ServerId server) {
    return leaders.contains(server);
  }

  boolean movesReplica(ServerId server) {
    return replicas.contains(server);
  }

  /** Starts a step unless its group or servers are busy. */
  void begin(Step step) {
    Set<ServerId> busy = step instanceof MoveLeader ? leaders : replicas;
    if (!groups.contains(step.group()) && servers(step).stream().noneMatch(busy::contains)) {
      note(step);
      begun.add(step);
    }
  }

  /** Returns the newly started steps, excluding those that were already in flight. */
  List<Step> begun() {
    return begun;
  }

  private void note(Step step) {
    groups.add(step.group());
    (step instanceof MoveLeader ? leaders : replicas).addAll(servers(step));
  }

  /** Returns the servers that a step keeps busy, which excludes an unresponsive replica source. */
  private List<ServerId> servers(Step step) {
    if (step instanceof MoveLeader move) {
      return List.of(move.from(), move.to());
    } else if (step instanceof MoveReplica move) {
      return cluster.answers(move.from()) ? List.of(move.from(), move.to()) : List.of(move.to());
    } else if (step instanceof AddReplica add) {
      return List.of(add.to());
    } else if (step instanceof RemoveReplica remove) {
      return cluster.answers(remove.from()) ? List.of(remove.from()) : List.of();
    }
    throw new IllegalArgumentException("unknown step: " + step);
  }
}
