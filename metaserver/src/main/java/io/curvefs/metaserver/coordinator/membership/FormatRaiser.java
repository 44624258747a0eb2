package io.curvefs.metaserver.coordinator.membership;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.proto.BalanceLimits;
import io.curvefs.proto.Cluster;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.rpc.ProtocolVersion;
import io.curvefs.slice.FormatVersion;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Raises the cluster's format version. Non-blocking. Thread-safe.
 *
 * <p>Invariant: the coordinator answers no request below the previous release's version, which
 * every metaserver that may run supports. The cluster exceeds that version only if all members have
 * reported this release and no hold prevents it.
 */
public final class FormatRaiser {
  private static final Logger log = LoggerFactory.getLogger(FormatRaiser.class);

  private final Coordinator coordinator;
  private final int newest;

  /** The latest raise, which all waiting requests share. */
  @GuardedBy("this")
  private CompletableFuture<?> raise = CompletableFuture.completedFuture(null);

  /**
   * Creates the raiser.
   *
   * @param newest {@link FormatVersion#CURRENT} outside of tests
   */
  public FormatRaiser(Coordinator coordinator, int newest) {
    this.coordinator = coordinator;
    this.newest = newest;
  }

  /** Starts or joins a raise if one is due, and returns null otherwise. */
  public @Nullable CompletableFuture<?> raiseIfDue(LeaderTerm term) {
    CoordinatorTables tables = coordinator.tables();
    return tables.isFormed() && isDue(tables) ? raise(term) : null;
  }

  private boolean isDue(CoordinatorTables tables) {
    Cluster cluster = tables.cluster();
    int version = cluster.getFormatVersion();
    return version < newest && version < target(cluster, tables);
  }

  private int target(Cluster cluster, CoordinatorTables tables) {
    int hold = cluster.getLimits().getFormatHold();
    if (cluster.getFormatVersion() < FormatVersion.PREVIOUS
        || !tables.haveAllReported(ProtocolVersion.CURRENT)) {
      return FormatVersion.PREVIOUS;
    }
    return hold == 0 ? newest : Math.min(hold, newest);
  }

  private synchronized CompletableFuture<?> raise(LeaderTerm term) {
    CoordinatorTables tables = coordinator.tables();
    if (!raise.isDone() || !isDue(tables)) {
      return raise;
    }
    Cluster cluster = tables.cluster();
    int version = target(cluster, tables);
    int hold = cluster.getLimits().getFormatHold();
    CoordinatorChange.Builder change = CoordinatorChange.newBuilder().setFormatVersion(version);
    if (hold != 0 && hold < version) {
      log.warn(
          "lifting the hold on format version {}: this release needs version {}", hold, version);
      change.setSetLimits(BalanceLimits.newBuilder().setFormatHold(0));
    } else {
      change.setRaiseFormatVersion(true);
    }
    raise = coordinator.propose(term, change);
    return raise;
  }

  /** Rejects a metaserver of the previous release once the cluster has left that release behind. */
  public static void requireSupportedBy(ServerInfo server, CoordinatorTables tables)
      throws ErrorCodeException {
    int version = tables.cluster().getFormatVersion();
    if (version > FormatVersion.PREVIOUS && server.getProtocol() < ProtocolVersion.CURRENT) {
      throw new ErrorCodeException(
          ErrorCode.NO_MEMBER,
          "the cluster has format version %d, which the release of metaserver %d does not support: upgrade it"
              .formatted(version, server.getId()));
    }
  }
}
