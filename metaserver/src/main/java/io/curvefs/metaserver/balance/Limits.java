package io.curvefs.metaserver.balance;

import java.time.Duration;

/**
 * When the policy acts.
 *
 * @param replicas how many members a group should have, 1 or more
 * @param sheds whether groups with more members lose them; false: only a last one that makes their
 *     number even
 * @param lostAfter a server that is silent for so long is replaced
 * @param silentAfter a server that is silent for so long gets nothing
 * @param settledAfter a server that was started longer ago may lead
 * @param idleOperationsPerSecond a group counts as if it had at least so many, more than 0
 * @param leaderGainMin what moving a leader must improve, as a part of the mean load of a server,
 *     more than 0; servers that differ from the mean by less than twice that are left alone
 * @param replicaGainMin what moving a replica must improve; servers that differ from the mean by
 *     less than that are left alone
 * @param diskUsedMax part of its disk that a server uses at most, 0 to 1; one that uses more is
 *     emptied
 * @param movesReplicas false: only leaders move
 */
public record Limits(
    int replicas,
    boolean sheds,
    Duration lostAfter,
    Duration silentAfter,
    Duration settledAfter,
    double idleOperationsPerSecond,
    double leaderGainMin,
    double replicaGainMin,
    double diskUsedMax,
    boolean movesReplicas) {
  public static final Limits DEFAULT =
      new Limits(
          3,
          false,
          Duration.ofMinutes(10),
          Duration.ofSeconds(10),
          Duration.ofMinutes(2),
          10,
          0.05,
          0.1,
          0.85,
          true);

  public Limits {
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

  /** The same with what admins may set. */
  public Limits with(
      int newReplicas, boolean newSheds, Duration newLostAfter, double newDiskUsedMax) {
    return new Limits(
        newReplicas,
        newSheds,
        newLostAfter,
        silentAfter,
        settledAfter,
        idleOperationsPerSecond,
        leaderGainMin,
        replicaGainMin,
        newDiskUsedMax,
        movesReplicas);
  }

  /** The same for a cluster that cannot move replicas, or must not now. */
  public Limits leadersOnly() {
    return with(settledAfter, false);
  }

  /** The same with leaders for servers that have just been started, too. */
  public Limits atOnce() {
    return with(Duration.ZERO, movesReplicas);
  }

  private Limits with(Duration newSettledAfter, boolean newMovesReplicas) {
    return new Limits(
        replicas,
        sheds,
        lostAfter,
        silentAfter,
        newSettledAfter,
        idleOperationsPerSecond,
        leaderGainMin,
        replicaGainMin,
        diskUsedMax,
        newMovesReplicas);
  }
}
