package io.curvefs.metaserver.coordinator.membership;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.balance.BalanceThresholds;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.metaserver.raft.RaftHost;
import io.curvefs.proto.BalanceLimits;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.slice.FormatHold;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** Reads and changes the limits on automatic balancing and on the format version. Thread-safe. */
public record BalanceLimitsHandler(Coordinator coordinator) {
  /** The values of limits that were never set. */
  static final BalanceLimits DEFAULT =
      BalanceLimits.newBuilder()
          .setLostAfterSeconds((int) BalanceThresholds.DEFAULT.lostAfter().toSeconds())
          .setReplicas(BalanceThresholds.DEFAULT.replicas())
          .setDiskPercentMax((int) Math.round(100 * BalanceThresholds.DEFAULT.diskUsedMax()))
          .setMoveBytesPerSecond(RaftHost.COPY_BYTES_PER_SECOND)
          .build();

  /**
   * Other servers take over leadership within seconds, and a restart or reboot must not trigger a
   * replacement.
   */
  private static final int LOST_AFTER_SECONDS_MIN = 60;

  private static final int LOST_AFTER_SECONDS_MAX = 3653 * 24 * 3600;

  /** Odd counts only: an even number of replicas tolerates no more failures than one fewer. */
  private static final List<Integer> REPLICAS = List.of(1, 3, 5);

  /** At a lower rate, moves of large groups would never finish. */
  private static final long MOVE_BYTES_MIN = 1 << 20;

  /** Returns all effective limits, with defaults filled in. */
  public static BalanceLimits of(CoordinatorTables tables) {
    return DEFAULT.toBuilder().mergeFrom(tables.cluster().getLimits()).build();
  }

  /** Returns the limits in the form that the balancing policy uses. */
  static BalanceThresholds policy(CoordinatorTables tables) {
    BalanceLimits limits = of(tables);
    return BalanceThresholds.DEFAULT.with(
        limits.getReplicas(),
        // only if set explicitly, so that an upgrade removes no replicas
        tables.cluster().getLimits().hasReplicas(),
        Duration.ofSeconds(limits.getLostAfterSeconds()),
        limits.getDiskPercentMax() / 100.0);
  }

  /**
   * Changes the given limits, if any, and returns all of them.
   *
   * @param wanted only the limits to change
   */
  public CompletableFuture<CoordinateReply> handle(
      Coordinator.LeaderTerm reign, BalanceLimits wanted) {
    return coordinator.read(
        tables -> {
          if (wanted.equals(BalanceLimits.getDefaultInstance())) {
            return CompletableFuture.completedFuture(reply(tables));
          }
          validate(wanted);
          if (wanted.getFormatHold() != 0) {
            FormatHold.requireValid(wanted.getFormatHold(), tables.cluster().getFormatVersion());
          }
          CoordinatorChange.Builder set = CoordinatorChange.newBuilder().setSetLimits(wanted);
          return coordinator.propose(reign, set, outcome -> reply(coordinator.tables()));
        });
  }

  private static CoordinateReply reply(CoordinatorTables tables) {
    return CoordinateReply.newBuilder().setBalanceLimits(of(tables)).build();
  }

  static void validate(BalanceLimits limits) throws ErrorCodeException {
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

  private static ErrorCodeException bad(String why) {
    return new ErrorCodeException(ErrorCode.BAD_REQUEST, why);
  }
}
