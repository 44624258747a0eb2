package io.curvefs.metaserver.coordinator;

import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.metaserver.balance.Limits;
import io.curvefs.metaserver.raft.RaftHost;
import io.curvefs.proto.BalanceLimits;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinatorChange;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** What admins let the cluster do when it balances itself. Thread-safe. */
record ClusterLimits(Coordinator coordinator) {
  /** What nobody has set. */
  static final BalanceLimits DEFAULT =
      BalanceLimits.newBuilder()
          .setLostAfterSeconds((int) Limits.DEFAULT.lostAfter().toSeconds())
          .setReplicas(Limits.DEFAULT.replicas())
          .setDiskPercentMax((int) Math.round(100 * Limits.DEFAULT.diskUsedMax()))
          .setMoveBytesPerSecond(RaftHost.COPY_BYTES_PER_SECOND)
          .build();

  /** Others take a metaserver's part within seconds; a restart and a reboot end by themselves. */
  private static final int LOST_AFTER_SECONDS_MIN = 60;

  private static final int LOST_AFTER_SECONDS_MAX = 3653 * 24 * 3600;

  /** With an even number a group outlives no more failures than with one fewer. */
  private static final List<Integer> REPLICAS = List.of(1, 3, 5);

  /** With less, large groups would never arrive. */
  private static final long MOVE_BYTES_MIN = 1 << 20;

  /** All of them as they are. */
  static BalanceLimits of(CoordinatorTables tables) {
    return DEFAULT.toBuilder().mergeFrom(tables.cluster().getLimits()).build();
  }

  /** What the policy keeps to. */
  static Limits policy(CoordinatorTables tables) {
    BalanceLimits limits = of(tables);
    return Limits.DEFAULT.with(
        limits.getReplicas(),
        tables.cluster().getLimits().hasReplicas(), // a new version takes none away by itself
        Duration.ofSeconds(limits.getLostAfterSeconds()),
        limits.getDiskPercentMax() / 100.0);
  }

  /**
   * Changes some, or none.
   *
   * @param wanted has only those that are to change
   */
  CompletableFuture<CoordinateReply> handle(Coordinator.Reign reign, BalanceLimits wanted) {
    return coordinator.read(
        tables -> {
          if (wanted.equals(BalanceLimits.getDefaultInstance())) {
            return CompletableFuture.completedFuture(reply(tables));
          }
          require(wanted);
          requireAllUnderstand(tables);
          CoordinatorChange.Builder set = CoordinatorChange.newBuilder().setSetLimits(wanted);
          return coordinator.propose(reign, set, outcome -> reply(coordinator.tables()));
        });
  }

  private static CoordinateReply reply(CoordinatorTables tables) {
    return CoordinateReply.newBuilder().setBalanceLimits(of(tables)).build();
  }

  private static void requireAllUnderstand(CoordinatorTables tables) throws RefusedException {
    if (!tables.without(ServerFeatures.CARE).isEmpty()) {
      throw new RefusedException(
          Refusal.WRONG_STATE,
          "limits can be set only when all metaservers run this version: upgrade "
              + tables.without(ServerFeatures.CARE)
              + " first");
    }
  }

  static void require(BalanceLimits limits) throws RefusedException {
    int lostAfter = limits.getLostAfterSeconds();
    if (limits.hasLostAfterSeconds()
        && (lostAfter < LOST_AFTER_SECONDS_MIN || lostAfter > LOST_AFTER_SECONDS_MAX)) {
      throw bad(
          "--lost-after must be between one minute and ten years, not "
              + Integer.toUnsignedString(lostAfter)
              + " seconds");
    }
    if (limits.hasReplicas() && !REPLICAS.contains(limits.getReplicas())) {
      throw bad(
          "a Raft group must have 1, 3 or 5 replicas, not "
              + Integer.toUnsignedString(limits.getReplicas()));
    }
    int percent = limits.getDiskPercentMax();
    if (limits.hasDiskPercentMax() && (percent < 1 || percent > 100)) {
      throw bad("--disk-max must be 1 to 100 percent, not " + Integer.toUnsignedString(percent));
    }
    long bytes = limits.getMoveBytesPerSecond();
    if (limits.hasMoveBytesPerSecond() && bytes != 0 && bytes < MOVE_BYTES_MIN) {
      throw bad(
          "--move-rate must be at least 1 MiB/s, or unlimited, not "
              + Long.toUnsignedString(bytes)
              + " bytes/s");
    }
  }

  private static RefusedException bad(String why) {
    return new RefusedException(Refusal.BAD_REQUEST, why);
  }
}
