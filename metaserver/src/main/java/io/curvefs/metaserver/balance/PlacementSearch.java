package io.curvefs.metaserver.balance;

import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.ClusterPlacementState.GroupView;
import io.curvefs.metaserver.balance.ServerShares.Measure;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Searches for members and leaders of the existing groups that lower the {@link
 * ServerShares#excess}. It relieves the most loaded server by the best single change, or else by
 * the best pair, and stops as soon as the load is even, so that few replicas are copied.
 */
final class PlacementSearch {
  /** The number of least loaded servers that are considered for a replica. */
  private static final int TARGETS = 8;

  /** The same for the second change of a pair. */
  private static final int PAIR_TARGETS = 2;

  /** Bounds the search, which normally ends after a change or two for each group. */
  private static final int CHANGES_PER_GROUP_MAX = 8;

  private static final double GAIN_MIN = 1e-4;

  /** A change of one group that relieves a server at the expense of {@code to}. */
  private record Change(GroupView before, GroupView after, ServerId to) {
    /** A copy must gain twice as much as a leader transfer to be preferred. */
    int price() {
      return before.members().contains(to) ? 1 : 2;
    }
  }

  private final BalanceModel cluster;
  private final ServerShares shares;
  private final Set<RaftGroupId> frozenGroups;
  private final Map<RaftGroupId, GroupView> groups = new LinkedHashMap<>();
  private final Map<ServerId, Long> receivedBytes = new HashMap<>();

  /** The groups that may be changed, by member, as of the start of the current round. */
  private final Map<ServerId, List<GroupView>> movable = new HashMap<>();

  /** The servers that may receive load, the least loaded first, as of the same moment. */
  private final Map<Measure, List<ServerId>> targets = new EnumMap<>(Measure.class);

  private List<Change> best = List.of();
  private double bestGain;

  private PlacementSearch(ClusterPlacementState state, BalanceThresholds limits) {
    cluster = new BalanceModel(state, limits);
    shares = new ServerShares(cluster);
    frozenGroups = state.frozenGroups();
    cluster.groups().forEach(group -> groups.put(group.id(), group));
  }

  /** Returns the state with the best placement that was found. It must have no step in flight. */
  static ClusterPlacementState improve(ClusterPlacementState state, BalanceThresholds limits) {
    return state.withGroups(new PlacementSearch(state, limits).search());
  }

  private List<GroupView> search() {
    List<GroupView> result = cluster.groups();
    double lowest = shares.excess();
    for (int round = 0; round < CHANGES_PER_GROUP_MAX * groups.size() && findBest(); round++) {
      for (Change change : best) {
        shares.replace(change.before(), change.after());
        groups.put(change.after().id(), change.after());
        if (!change.before().members().contains(change.to())) {
          receivedBytes.merge(change.to(), change.after().load().bytes(), Long::sum);
        }
      }
      if (shares.excess() < lowest - GAIN_MIN) {
        lowest = shares.excess();
        result = List.copyOf(groups.values());
      }
    }
    return result;
  }

  private boolean findBest() {
    index();
    best = List.of();
    bestGain = GAIN_MIN;
    Map<Measure, ServerId> overloaded = new EnumMap<>(Measure.class);
    for (Measure measure : ServerShares.MEASURES) {
      List<ServerId> ranking = shares.ranking(measure);
      targets.put(measure, ranking.stream().filter(cluster::isStable).toList());
      if (shares.canImprove(measure)) {
        overloaded.put(measure, ranking.get(ranking.size() - 1));
      }
    }
    overloaded.forEach(this::considerSingles);
    if (best.isEmpty()) {
      overloaded.forEach(this::considerPairs);
    }
    return !best.isEmpty();
  }

  private void index() {
    movable.clear();
    for (GroupView group : groups.values()) {
      if (cluster.isHealthy(group) && !frozenGroups.contains(group.id())) {
        for (ServerId member : group.members()) {
          movable.computeIfAbsent(member, absent -> new ArrayList<>()).add(group);
        }
      }
    }
  }

  private List<ServerId> targets(Measure measure) {
    return targets.getOrDefault(measure, List.of());
  }

  private void considerSingles(Measure measure, ServerId from) {
    for (Change change : changes(measure, from, targets(measure), TARGETS)) {
      double gain = gain(change) / change.price();
      if (gain > bestGain + GAIN_MIN) {
        bestGain = gain;
        best = List.of(change);
      }
    }
  }

  /** The target of the first change passes another group on, or gives it back in exchange. */
  private void considerPairs(Measure measure, ServerId from) {
    Map<ServerId, List<Change>> seconds = new HashMap<>();
    for (Change first : changes(measure, from, targets(measure), TARGETS)) {
      double firstGain = -shares.replace(first.before(), first.after());
      for (Change second : seconds.computeIfAbsent(first.to(), to -> followUps(to, from))) {
        if (!second.before().id().equals(first.before().id())) {
          double gain = (firstGain + gain(second)) / (first.price() + second.price());
          if (gain > bestGain + GAIN_MIN) {
            bestGain = gain;
            best = List.of(first, second);
          }
        }
      }
      shares.replace(first.after(), first.before());
    }
  }

  private List<Change> followUps(ServerId server, ServerId relieved) {
    List<Change> changes = new ArrayList<>();
    for (Measure measure : ServerShares.MEASURES) {
      List<ServerId> candidates =
          Stream.concat(Stream.of(relieved).filter(cluster::isStable), targets(measure).stream())
              .distinct()
              .toList();
      changes.addAll(changes(measure, server, candidates, PAIR_TARGETS));
    }
    return changes;
  }

  private double gain(Change change) {
    double gain = -shares.replace(change.before(), change.after());
    shares.replace(change.after(), change.before());
    return gain;
  }

  /** Returns the changes that take some of a measure off a server. */
  private List<Change> changes(
      Measure measure, ServerId from, List<ServerId> candidates, int targetsMax) {
    List<Change> changes = new ArrayList<>();
    for (GroupView group : movable.getOrDefault(from, List.of())) {
      boolean movesLeader = measure != Measure.INODES;
      if (shares.of(group, measure) == 0 || (movesLeader && !from.equals(group.leader()))) {
        continue;
      }
      for (ServerId member : group.members()) {
        if (movesLeader && !member.equals(from) && canLead(member)) {
          changes.add(new Change(group, group.ledBy(member), member));
        }
      }
      if (cluster.isSafeToMove(group)) {
        candidates.stream()
            .map(to -> movesLeader ? copiesToLead(group, to) : copies(group, from, to))
            .filter(copies -> !copies.isEmpty())
            .limit(targetsMax)
            .forEach(changes::addAll);
      }
    }
    return changes;
  }

  /** Returns the ways to make a server that is not a member the leader. */
  private List<Change> copiesToLead(GroupView group, ServerId to) {
    return group.members().stream()
        .filter(member -> canLead(to) && canMove(group, member, to))
        .map(member -> new Change(group, group.moved(member, to).ledBy(to), to))
        .toList();
  }

  /** Returns the ways to move one replica: if it leads, each member could take over. */
  private List<Change> copies(GroupView group, ServerId from, ServerId to) {
    if (!canMove(group, from, to)) {
      return List.of();
    }
    GroupView moved = group.moved(from, to);
    return from.equals(group.leader())
        ? moved.members().stream()
            .filter(this::canLead)
            .map(leader -> new Change(group, moved.ledBy(leader), to))
            .toList()
        : List.of(new Change(group, moved, to));
  }

  private boolean canLead(ServerId server) {
    return cluster.isStable(server) && !cluster.isFull(server);
  }

  private boolean canMove(GroupView group, ServerId from, ServerId to) {
    return cluster.canMove(group, from, to, receivedBytes.getOrDefault(to, 0L));
  }
}
