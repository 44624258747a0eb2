package io.curvefs.metaserver.balance;

import java.time.Duration;

/**
 * The thresholds of the balancing policy.
 *
 * @param replicas the desired number of members per group, 1 or more
 * @param removesExtraReplicas whether groups with more members are shrunk; if false, only a member
 *     that makes the count even is removed
 * @param lostAfter a server without a heartbeat for this long is replaced
 * @param silentAfter a server without a heartbeat for this long receives no leaders or replicas
 * @param settledAfter the uptime after which a server may receive leaders
 * @param idleOperationsPerSecond the minimum load assumed for a group, greater than 0
 * @param leaderGainMin the minimum improvement of a leader transfer as a fraction of the mean
 *     server load, greater than 0; servers within twice this of the mean are ignored
 * @param replicaGainMin the minimum improvement of a replica move; servers within this of the mean
 *     are ignored
 * @param diskUsedMax the maximum used fraction of a server's disk, 0 to 1; replicas are moved off a
 *     server above it
 */
public record BalanceThresholds(
    int replicas,
    boolean removesExtraReplicas,
    Duration lostAfter,
    Duration silentAfter,
    Duration settledAfter,
    double idleOperationsPerSecond,
    double leaderGainMin,
    double replicaGainMin,
    double diskUsedMax) {
  public static final BalanceThresholds DEFAULT =
      new BalanceThresholds(
          3,
          false,
          Duration.ofMinutes(10),
          Duration.ofSeconds(10),
          Duration.ofMinutes(2),
          10,
          0.05,
          0.1,
          0.85);

  public BalanceThresholds {
    if (replicas < 1) {
      throw new IllegalArgumentException("replicas must be 1 or more, not " + replicas);
    }
    if (lostAfter.compareTo(silentAfter) < 0) {
      throw new IllegalArgumentException(
          "the lost-server timeout "
              + lostAfter
              + " must not be shorter than the heartbeat timeout "
              + silentAfter);
    }
    if (!(idleOperationsPerSecond > 0 && leaderGainMin > 0 && replicaGainMin > 0)) {
      throw new IllegalArgumentException("idle operations/s and least gains must be above 0");
    }
    if (!(diskUsedMax > 0 && diskUsedMax <= 1)) {
      throw new IllegalArgumentException("the used part of a disk is 0 to 1, not " + diskUsedMax);
    }
  }

  /** Returns a copy with the settings that administrators can change. */
  public BalanceThresholds with(
      int newReplicas, boolean newSheds, Duration newLostAfter, double newDiskUsedMax) {
    return new BalanceThresholds(
        newReplicas,
        newSheds,
        newLostAfter,
        silentAfter,
        settledAfter,
        idleOperationsPerSecond,
        leaderGainMin,
        replicaGainMin,
        newDiskUsedMax);
  }

  /** Returns a copy that also gives leaders to servers that have just started. */
  public BalanceThresholds withoutMinimumUptime() {

    return new BalanceThresholds(
        replicas,
        removesExtraReplicas,
        lostAfter,
        silentAfter,
        Duration.ZERO,
        idleOperationsPerSecond,
        leaderGainMin,
        replicaGainMin,
        diskUsedMax);
  }
}
