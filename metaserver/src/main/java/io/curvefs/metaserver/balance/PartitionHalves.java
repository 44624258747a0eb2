package io.curvefs.metaserver.balance;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.function.ToDoubleFunction;

/** Divides the partitions of a group between the two children of a split. */
public final class PartitionHalves {
  private PartitionHalves() {}

  /** Returns the partitions of the second half, so that both have about as many inodes. */
  public static List<PartitionLoad> byInodes(List<PartitionLoad> partitions) {
    return by(partitions, partition -> (double) partition.inodes());
  }

  /**
   * Returns the partitions of the second half. Each partition joins the lighter half, heaviest
   * first. Those without weight are divided by number, so that both halves can be split again.
   */
  static List<PartitionLoad> by(
      List<PartitionLoad> partitions, ToDoubleFunction<PartitionLoad> weight) {
    List<PartitionLoad> heaviestFirst = new ArrayList<>(partitions);
    heaviestFirst.sort(Comparator.comparingDouble(weight).reversed());
    List<PartitionLoad> second = new ArrayList<>();
    int firstCount = 0;
    double firstWeight = 0;
    double secondWeight = 0;
    for (PartitionLoad partition : heaviestFirst) {
      double added = weight.applyAsDouble(partition);
      if (added > 0 ? secondWeight < firstWeight : second.size() < firstCount) {
        second.add(partition);
        secondWeight += added;
      } else {
        firstCount++;
        firstWeight += added;
      }
    }
    return second;
  }
}
