package io.curvefs.metaserver.balance;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.balance.ClusterPlacementState.GroupView;
import io.curvefs.metaserver.balance.ClusterPlacementState.ReplicaCost;
import io.curvefs.metaserver.balance.RebalanceStep.SplitGroup;
import io.curvefs.metaserver.balance.ServerShares.Measure;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.function.Predicate;
import java.util.function.ToDoubleFunction;
import org.jspecify.annotations.Nullable;

/**
 * Chooses the splits of a run. It halves the heaviest group again and again, places the resulting
 * groups each time, and keeps the shortest sequence that is nearly as good as any.
 */
final class SplitSearch {
  /** A cluster with fewer inodes and operations/s gains nothing that justifies a split. */
  private static final long INODES_MIN = 1000;

  private static final double OPERATIONS_MIN = 100;

  /** Groups with less than this part of a server's mean load can be spread evenly as they are. */
  private static final double GROUP_SHARE_MIN = 0.3;

  /** The smaller child must get at least this part of its parent's load. */
  private static final double CHILD_PART_MIN = 0.05;

  /** The gain in {@link ServerShares#excess} that pays for one more group on every server. */
  private static final double GROUP_PER_SERVER_PRICE = 0.1;

  /** A load within this factor of the largest group that cannot be split is left alone. */
  private static final double NEAR = 1.05;

  private static final int SPLITS_MAX = 64;

  /** A large cluster evaluates only every so many splits: one more for this many servers. */
  private static final int SERVERS_PER_STRIDE = 12;

  /**
   * A sequence of splits and the best placement after them.
   *
   * @param cost the excess of that placement plus the price of the splits
   */
  record Result(List<SplitGroup> splits, ClusterPlacementState placed, double cost) {}

  private final BalanceThresholds limits;
  private final Predicate<RaftGroupId> maySplit;
  private final RaftGroupId firstChild;
  private final List<SplitGroup> splits = new ArrayList<>();
  private ClusterPlacementState state;

  private SplitSearch(
      ClusterPlacementState state, BalanceThresholds limits, Predicate<RaftGroupId> maySplit) {
    this.state = state;
    this.limits = limits;
    this.maySplit = maySplit;
    this.firstChild = state.nextGroupId();
  }

  /** Returns the best placement without any split. */
  static Result withoutSplits(ClusterPlacementState state, BalanceThresholds limits) {
    return new SplitSearch(state, limits, group -> false).evaluate();
  }

  /**
   * Returns the best sequence of splits, which may be empty.
   *
   * @param unsplit the result of {@link #withoutSplits}
   * @param maySplit asked only about existing groups that are worth splitting
   */
  static Result best(
      ClusterPlacementState state,
      BalanceThresholds limits,
      Result unsplit,
      Predicate<RaftGroupId> maySplit) {
    return isWorthSplitting(state)
        ? new SplitSearch(state, limits, maySplit).search(unsplit)
        : unsplit;
  }

  static boolean isWorthSplitting(ClusterPlacementState state) {
    List<ReplicaCost> loads = state.groups().stream().map(GroupView::load).toList();
    return loads.stream().mapToLong(ReplicaCost::inodes).sum() >= INODES_MIN
        || loads.stream().mapToDouble(ReplicaCost::fileOperationsPerSecond).sum() >= OPERATIONS_MIN;
  }

  private Result search(Result unsplit) {
    Result best = unsplit;
    Result last = unsplit;
    int stride = Math.max(1, state.servers().size() / SERVERS_PER_STRIDE);
    while (splits.size() < SPLITS_MAX && price(splits.size() + 1) < best.cost()) {
      ServerShares placed = shares(last.placed());
      for (int i = 0; i < stride; i++) {
        splitHeaviest(placed);
      }
      if (splits.size() == last.splits().size()) {
        break;
      }
      last = evaluate();
      best = last.cost() < best.cost() ? last : best;
    }
    return best;
  }

  private ServerShares shares(ClusterPlacementState of) {
    return new ServerShares(new BalanceModel(of, limits));
  }

  private double price(int count) {
    return count * GROUP_PER_SERVER_PRICE / Math.max(1, state.servers().size());
  }

  private Result evaluate() {
    ClusterPlacementState placed = PlacementSearch.improve(state, limits);
    return new Result(List.copyOf(splits), placed, shares(placed).excess() + price(splits.size()));
  }

  /** Splits the heaviest group in a measure that the last placement has left uneven, if any. */
  private void splitHeaviest(ServerShares placed) {
    ServerShares shares = shares(state);
    SplitGroup heaviest = null;
    double most = GROUP_SHARE_MIN;
    for (Measure measure : ServerShares.MEASURES) {
      List<GroupView> groups = new ArrayList<>(state.groups());
      groups.sort(Comparator.comparingDouble(group -> -shares.of(group, measure)));
      double max = placed.max(measure);
      for (GroupView group : groups) {
        double share = shares.of(group, measure);
        if (max <= measure.evenMax || share <= most) {
          break;
        }
        SplitGroup split = halve(group, shares, measure);
        if (split != null) {
          heaviest = split;
          most = share;
        } else if (max <= NEAR * share) {
          break;
        }
      }
    }
    if (heaviest != null) {
      splits.add(heaviest);
      state = state.after(List.of(heaviest));
    }
  }

  private @Nullable SplitGroup halve(GroupView group, ServerShares shares, Measure measure) {
    ToDoubleFunction<PartitionLoad> weight = partition -> shares.of(partition, measure);
    List<PartitionLoad> moved = PartitionHalves.by(group.load().partitions(), weight);
    double share = shares.of(group, measure);
    double movedShare = moved.stream().mapToDouble(weight).sum();
    boolean exists = group.id().value() < firstChild.value();
    if (Math.min(movedShare, share - movedShare) < CHILD_PART_MIN * share
        || (exists && !maySplit.test(group.id()))) {
      return null;
    }
    RaftGroupId first = state.nextGroupId();
    int servers = shares.ranking(measure).size();
    double percent = 100.0 / servers * (measure == Measure.INODES ? group.members().size() : 1);
    String reason =
        String.format(
            Locale.ROOT,
            "its %.0f%% of the %s become %.0f%% and %.0f%%",
            share * percent,
            measure == Measure.OPERATIONS ? "requests" : "inodes",
            (share - movedShare) * percent,
            movedShare * percent);
    return new SplitGroup(
        group.id(),
        first,
        new RaftGroupId(first.value() + 1),
        moved.stream().map(PartitionLoad::key).toList(),
        reason);
  }
}
