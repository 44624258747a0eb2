package io.curvefs.metaserver.balance;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.ClusterPlacementState.GroupView;
import io.curvefs.metaserver.balance.ClusterPlacementState.ReplicaCost;
import io.curvefs.metaserver.balance.ClusterPlacementState.ServerView;
import io.curvefs.metaserver.balance.ServerShares.Measure;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * The measured load of each available server, as a multiple of the mean. Unlike in {@link
 * ReplicaLoads}, an empty and idle group counts for nothing.
 *
 * <p>A run lowers the {@link #excess}, and automatic balancing takes no optional step that raises
 * it. Neither can therefore undo the work of the other while the load stays the same.
 */
final class ServerShares {
  /** What is balanced, and the multiple of the mean up to which it counts as even. */
  enum Measure {
    /** The inodes of a server's replicas. */
    INODES(1.15),
    /** The inodes of the groups that a server leads, which predict its future requests. */
    LED_INODES(1.25),
    /** The requests for files that a server answers. */
    OPERATIONS(1.25);

    final double evenMax;

    Measure(double evenMax) {
      this.evenMax = evenMax;
    }
  }

  static final List<Measure> MEASURES = List.of(Measure.values());

  /** A cluster with fewer inodes counts as empty. */
  private static final long INODES_MIN = 100;

  /** A cluster with fewer operations/s counts as idle. */
  private static final double OPERATIONS_MIN = 10;

  /** From this mean of operations/s for a server, leaders are placed by their requests alone. */
  private static final double HEAVY_OPERATIONS = 1000;

  private static final double ROUNDING_ERROR = 1e-9;

  private final Map<ServerId, double[]> servers = new LinkedHashMap<>();
  private final Map<RaftGroupId, double[]> groups = new HashMap<>();

  /** The share of one inode or operation/s; 0 for a measure that is ignored. */
  private final Map<Measure, Double> units = new EnumMap<>(Measure.class);

  /** The lowest maximum that is worth seeking: no server can have less than the largest group. */
  private final double[] goals = MEASURES.stream().mapToDouble(one -> one.evenMax).toArray();

  private final boolean isHeavilyLoaded;

  ServerShares(BalanceModel cluster) {
    for (ServerView server : cluster.servers()) {
      if (cluster.isResponsive(server.id()) && !server.leaving()) {
        servers.put(server.id(), new double[goals.length]);
      }
    }
    double inodes = 0;
    double replicatedInodes = 0;
    double operations = 0;
    for (GroupView group : cluster.groups()) {
      inodes += (double) group.load().inodes();
      replicatedInodes += (double) group.load().inodes() * group.members().size();
      operations += group.load().fileOperationsPerSecond();
    }
    int count = servers.size();
    boolean isEmpty = inodes < INODES_MIN;
    isHeavilyLoaded = operations >= HEAVY_OPERATIONS * count;
    units.put(Measure.INODES, isEmpty ? 0 : count / replicatedInodes);
    units.put(Measure.LED_INODES, isEmpty || isHeavilyLoaded ? 0 : count / inodes);
    units.put(Measure.OPERATIONS, operations < OPERATIONS_MIN ? 0 : count / operations);
    for (GroupView group : cluster.groups()) {
      ReplicaCost load = group.load();
      double[] shares =
          MEASURES.stream()
              .mapToDouble(measure -> share(measure, load.inodes(), load.fileOperationsPerSecond()))
              .toArray();
      groups.put(group.id(), shares);
      for (int i = 0; i < goals.length; i++) {
        goals[i] = Math.max(goals[i], shares[i]);
      }
      add(group, 1);
    }
  }

  private double share(Measure measure, long inodes, double operations) {
    return units.getOrDefault(measure, 0.0)
        * (measure == Measure.OPERATIONS ? operations : (double) inodes);
  }

  @SuppressWarnings("EnumOrdinal") // the search reads these arrays millions of times
  private static double get(double @Nullable [] shares, Measure measure) {
    return shares == null ? 0 : shares[measure.ordinal()];
  }

  double of(PartitionLoad partition, Measure measure) {
    return share(measure, partition.inodes(), partition.operationsPerSecond());
  }

  double of(GroupView group, Measure measure) {
    return get(groups.get(group.id()), measure);
  }

  double of(ServerId server, Measure measure) {
    return get(servers.get(server), measure);
  }

  boolean isHeavilyLoaded() {
    return isHeavilyLoaded;
  }

  /** Returns the available servers, the least loaded first. */
  List<ServerId> ranking(Measure measure) {
    return servers.keySet().stream()
        .sorted(Comparator.comparingDouble(server -> of(server, measure)))
        .toList();
  }

  double max(Measure measure) {
    return servers.values().stream().mapToDouble(shares -> get(shares, measure)).max().orElse(0);
  }

  /** Whether some server has more than is even, and more than the largest group. */
  boolean canImprove(Measure measure) {
    return max(measure) > get(goals, measure) + ROUNDING_ERROR;
  }

  /**
   * Returns how far the most loaded servers are above what counts as even, summed over the
   * measures. It is logarithmic, so a difference of 0.05 is a gain of about 5 % at any level.
   */
  double excess() {
    return MEASURES.stream()
        .mapToDouble(measure -> Math.log(Math.max(1, max(measure) / measure.evenMax)))
        .sum();
  }

  /**
   * Gives a group other members or another leader.
   *
   * @return the change of a cost that, unlike the excess, also falls when one of several equally
   *     overloaded servers is relieved
   */
  @CanIgnoreReturnValue
  double replace(GroupView before, GroupView after) {
    return add(before, -1) + add(after, 1);
  }

  /** Like {@link #replace}, but changes nothing and returns false if the excess would rise. */
  boolean replaceUnlessWorse(GroupView before, GroupView after) {
    double excess = excess();
    replace(before, after);
    if (isWorseThan(excess)) {
      replace(after, before);
      return false;
    }
    return true;
  }

  boolean isWorseThan(double excess) {
    return excess() > excess + ROUNDING_ERROR;
  }

  @CanIgnoreReturnValue
  private double add(GroupView group, int sign) {
    double[] added = Objects.requireNonNull(groups.get(group.id()));
    double cost = 0;
    for (ServerId member : group.members()) {
      double[] shares = servers.get(member);
      int measures = member.equals(group.leader()) ? goals.length : 1; // a follower has only INODES
      for (int i = 0; shares != null && i < measures; i++) {
        cost -= fourthPower(shares[i] / goals[i]);
        shares[i] += sign * added[i];
        cost += fourthPower(shares[i] / goals[i]);
      }
    }
    return cost;
  }

  private static double fourthPower(double value) {
    return value * value * value * value;
  }
}
