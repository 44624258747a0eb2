package io.curvefs.metaserver.balance;

import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.ClusterPlacementState.GroupView;
import io.curvefs.metaserver.balance.ClusterPlacementState.ServerView;
import io.curvefs.metaserver.balance.RebalanceStep.MoveLeader;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Plans leader transfers so that all servers lead about the same number of operations/s.
 *
 * <p>Servers close to the mean are ignored. A leader moves if the target's new load is still below
 * the source's old load by {@link BalanceThresholds#leaderGainMin}. If no such move exists and a
 * server is still overloaded, a pair of moves may help where neither does alone: the target passes
 * another group on.
 *
 * <p>Each move, or pair of moves, reduces the sum of the squared loads, so the process terminates
 * under constant load. Those loads include a minimum for idle groups, so under a light load a move
 * must also not raise the {@link ServerShares#excess}.
 *
 * <p>A server with a full disk gives up its leaderships, so it takes no part unless all are full.
 */
final class LeaderBalancer {
  /** A load is close to the mean if it differs by at most this multiple of the minimum gain. */
  private static final int UNEVEN_GAINS = 2;

  private final BalanceModel cluster;
  private final InFlightRebalanceSteps inFlight;
  private final Map<ServerId, Double> loads = new HashMap<>();
  private final double mean;
  private final double gainMin;

  /** Candidate moves, by current leader. */
  private final Map<ServerId, List<CandidateMove>> moves = new HashMap<>();

  private record CandidateMove(GroupView view, ServerId from, ServerId to, double operations) {
    RaftGroupId group() {
      return view.id();
    }

    GroupView after() {
      return view.ledBy(to);
    }
  }

  LeaderBalancer(BalanceModel cluster, InFlightRebalanceSteps inFlight) {
    this.cluster = cluster;
    this.inFlight = inFlight;
    for (ServerView server : cluster.servers()) {
      if (isAvailable(server.id())) {
        loads.put(server.id(), 0.0);
      }
    }
    if (!loads.keySet().stream().allMatch(cluster::isFull)) {
      loads.keySet().removeIf(cluster::isFull);
    }
    for (GroupView group : cluster.groups()) {
      ServerId leader = group.leader();
      if (leader != null) {
        loads.computeIfPresent(leader, (id, load) -> load + cluster.operations(group));
      }
    }
    this.mean = loads.values().stream().mapToDouble(load -> load).average().orElse(0);
    this.gainMin = mean * cluster.limits().leaderGainMin();
  }

  LoadSpread spread() {
    return new LoadSpread(loads.values().stream().mapToDouble(load -> load).max().orElse(0), mean);
  }

  /** Starts only the transfers off leaving servers. */
  void beginDrains() {
    for (GroupView group : cluster.groups()) {
      ServerId leader = group.leader();
      if (leader != null && !inFlight.isChanging(group.id()) && cluster.isLeaving(leader)) {
        drainLeader(group, leader);
      }
    }
  }

  void begin(ServerShares shares) {
    beginDrains();
    for (GroupView group : cluster.groups()) {
      ServerId leader = group.leader();
      if (leader != null && !inFlight.isChanging(group.id())) {
        if (loads.containsKey(leader) && !group.id().equals(BalanceModel.COORDINATOR)) {
          double operations = cluster.operations(group);
          eligibleLeaders(group)
              .filter(loads::containsKey)
              .filter(cluster::isStable)
              .map(to -> new CandidateMove(group, leader, to, operations))
              .forEach(move -> moves.computeIfAbsent(leader, id -> new ArrayList<>()).add(move));
        }
      }
    }
    List<CandidateMove> good =
        moves.values().stream()
            .flatMap(List::stream)
            .filter(move -> isGood(move, load(move.from()), load(move.to())))
            .sorted(
                Comparator.comparingDouble(
                        (CandidateMove move) -> -gain(move, load(move.from()), load(move.to())))
                    .thenComparing(move -> move.view().load().inodes())
                    .thenComparing(move -> move.group().value())
                    .thenComparing(move -> move.to().value()))
            .toList();
    for (CandidateMove move : good) {
      if (!inFlight.movesLeader(move.from())
          && !inFlight.movesLeader(move.to())
          && (shares.isHeavilyLoaded() || shares.replaceUnlessWorse(move.view(), move.after()))) {
        begin(move, "server " + move.to() + " " + describeLoad(move.to()));
      }
    }
    if (good.isEmpty()) {
      beginPair(shares);
    }
  }

  private void begin(CandidateMove move, String reason) {
    String leads = "server " + move.from() + " leads " + describeLoad(move.from()) + ", ";
    inFlight.begin(new MoveLeader(move.group(), move.from(), move.to(), leads + reason));
  }

  /** Returns the members that could take over leadership. */
  private Stream<ServerId> eligibleLeaders(GroupView group) {
    return group.members().stream()
        .filter(member -> !member.equals(group.leader()))
        .filter(member -> !group.lagging().contains(member))
        .filter(this::isAvailable);
  }

  private boolean isAvailable(ServerId server) {
    return cluster.isResponsive(server) && !cluster.isLeaving(server);
  }

  /**
   * Moves leadership off a leaving server, if necessary to one that has just started or is full.
   */
  private void drainLeader(GroupView group, ServerId from) {
    String reason = "server " + from + " is leaving the cluster";
    eligibleLeaders(group)
        .min(
            Comparator.comparing(cluster::isFull)
                .thenComparing(member -> !cluster.isStable(member))
                .thenComparing(this::load))
        .ifPresent(to -> inFlight.begin(new MoveLeader(group.id(), from, to, reason)));
  }

  private boolean isGood(CandidateMove move, double from, double to) {
    return from - to - move.operations() > gainMin
        && (from > mean + UNEVEN_GAINS * gainMin || to < mean - UNEVEN_GAINS * gainMin);
  }

  /** Returns the reduction in half the sum of the two squared loads. */
  private static double gain(CandidateMove move, double from, double to) {
    return move.operations() * (from - to - move.operations());
  }

  /** Starts the first move of the best pair. The second then qualifies as a single move. */
  private void beginPair(ServerShares shares) {
    CandidateMove first = null;
    CandidateMove second = null;
    double best = 0;
    for (Map.Entry<ServerId, List<CandidateMove>> from : moves.entrySet()) {
      if (load(from.getKey()) > mean + UNEVEN_GAINS * gainMin) {
        for (CandidateMove move : from.getValue()) {
          CandidateMove next = bestAfter(move);
          double gain = next == null ? 0 : gainOfPair(move, next);
          if (gain > best) {
            first = move;
            second = next;
            best = gain;
          }
        }
      }
    }
    if (first != null
        && second != null
        && (shares.isHeavilyLoaded() || isHarmless(first, second, shares))) {
      begin(
          first,
          String.format(
              "and server %s can pass group %s on to server %s",
              first.to(), second.group(), second.to()));
    }
  }

  /** The second move must be allowed too, or the first would be taken back for ever. */
  private static boolean isHarmless(
      CandidateMove first, CandidateMove second, ServerShares shares) {
    double before = shares.excess();
    shares.replace(first.view(), first.after());
    double between = shares.excess();
    shares.replace(second.view(), second.after());
    boolean isHarmless = !shares.isWorseThan(Math.min(before, between));
    shares.replace(second.after(), second.view());
    shares.replace(first.after(), first.view());
    return isHarmless;
  }

  private @Nullable CandidateMove bestAfter(CandidateMove first) {
    double from = loadAfter(first, first.to());
    return moves.getOrDefault(first.to(), List.of()).stream()
        .filter(move -> isGood(move, from, loadAfter(first, move.to())))
        .filter(move -> lowersPeakLoad(first, move))
        .max(Comparator.comparingDouble(move -> gainOfPair(first, move)))
        .orElse(null);
  }

  /**
   * Whether the pair lowers the highest load among the servers involved by at least the minimum
   * gain.
   */
  private boolean lowersPeakLoad(CandidateMove first, CandidateMove second) {
    double most = load(first.from()) - gainMin;
    double passed = second.operations();
    boolean isSwap = second.to().equals(first.from());
    return loadAfter(first, first.from()) + (isSwap ? passed : 0) <= most
        && loadAfter(first, first.to()) - passed <= most
        && loadAfter(first, second.to()) + passed <= most;
  }

  private double gainOfPair(CandidateMove first, CandidateMove second) {
    return gain(first, load(first.from()), load(first.to()))
        + gain(second, loadAfter(first, second.from()), loadAfter(first, second.to()));
  }

  private double loadAfter(CandidateMove move, ServerId server) {
    double more =
        server.equals(move.to())
            ? move.operations()
            : server.equals(move.from()) ? -move.operations() : 0;
    return load(server) + more;
  }

  private double load(ServerId server) {
    return loads.getOrDefault(server, 0.0);
  }

  private String describeLoad(ServerId server) {
    return String.format(Locale.ROOT, "%.1f times the mean load", load(server) / mean);
  }
}
