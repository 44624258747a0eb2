package io.curvefs.metaserver.balance;

import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.ClusterPlacementState.GroupView;
import io.curvefs.metaserver.balance.RebalanceStep.AssignLeader;
import io.curvefs.metaserver.balance.RebalanceStep.CreateGroup;
import io.curvefs.metaserver.balance.RebalanceStep.MoveLeader;
import io.curvefs.metaserver.balance.RebalanceStep.MoveReplica;
import io.curvefs.metaserver.balance.ServerShares.Measure;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/** Derives the steps that lead directly from one placement to another, however that was found. */
final class PlacementDifference {
  private final BalanceModel cluster;
  private final ServerShares shares;
  private final Map<RaftGroupId, GroupView> before = new HashMap<>();
  private final RaftGroupId firstNewGroup;

  /**
   * Takes the placement after the splits.
   *
   * @param firstNewGroup this group and all later ones have yet to elect a leader
   */
  PlacementDifference(
      ClusterPlacementState start, BalanceThresholds limits, RaftGroupId firstNewGroup) {
    this.cluster = new BalanceModel(start, limits);
    this.shares = new ServerShares(cluster);
    this.firstNewGroup = firstNewGroup;
    start.groups().forEach(group -> before.put(group.id(), group));
  }

  List<RebalanceStep> stepsTo(ClusterPlacementState end) {
    List<RebalanceStep> steps = new ArrayList<>();
    for (GroupView after : end.groups()) {
      GroupView group = before.get(after.id());
      if (group == null) {
        List<ServerId> members =
            after.members().stream().sorted(Comparator.comparingInt(ServerId::value)).toList();
        steps.add(new CreateGroup(after.id(), members, "for new directories"));
      } else {
        steps.addAll(moves(group, after));
      }
      ServerId from = group == null ? null : group.leader();
      ServerId to = after.leader();
      if (to == null) {
        continue;
      }
      if (from == null
          || !after.members().contains(from)
          || after.id().value() >= firstNewGroup.value()) {
        steps.add(new AssignLeader(after.id(), to, "to spread the leaders"));
      } else if (!from.equals(to)) {
        steps.add(new MoveLeader(after.id(), from, to, leaderReason(after, from, to)));
      }
    }
    return steps;
  }

  /** Pairs the old members with the new ones so that the group stays spread over the zones. */
  private List<RebalanceStep> moves(GroupView group, GroupView after) {
    List<ServerId> added = new ArrayList<>(after.members());
    added.removeAll(group.members());
    List<RebalanceStep> moves = new ArrayList<>();
    for (ServerId from : group.members()) {
      if (!after.members().contains(from) && !added.isEmpty()) {
        ServerId to =
            Collections.max(
                added,
                Comparator.comparingInt(
                    one -> cluster.diversity(group.moved(from, one).members())));
        added.remove(to);
        moves.add(new MoveReplica(group.id(), from, to, moveReason(after, from, to)));
      }
    }
    return moves;
  }

  private String moveReason(GroupView after, ServerId from, ServerId to) {
    if (relieves(after, from, to, Measure.INODES)) {
      return compare("has", "of the inodes", from, to, Measure.INODES);
    }
    return to.equals(after.leader())
        ? "so that server " + to + " can lead the group"
        : "to spread the replicas";
  }

  private String leaderReason(GroupView group, ServerId from, ServerId to) {
    if (relieves(group, from, to, Measure.OPERATIONS)) {
      return compare("leads", "of the requests", from, to, Measure.OPERATIONS);
    }
    return relieves(group, from, to, Measure.LED_INODES)
        ? compare("leads", "of the inodes", from, to, Measure.LED_INODES)
        : "to spread the leaders";
  }

  private boolean relieves(GroupView group, ServerId from, ServerId to, Measure measure) {
    return shares.of(group, measure) > 0
        && shares.of(from, measure) > Math.max(measure.evenMax, shares.of(to, measure));
  }

  private String compare(String verb, String what, ServerId from, ServerId to, Measure measure) {
    return String.format(
        Locale.ROOT,
        "server %s %s %.1f times the mean %s, server %s %.1f times",
        from,
        verb,
        shares.of(from, measure),
        what,
        to,
        shares.of(to, measure));
  }
}
