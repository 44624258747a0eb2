package io.curvefs.runtime.rpc;

import com.google.protobuf.MessageLite;
import io.curvefs.proto.BackupHold;
import io.curvefs.proto.BackupRequest;
import io.curvefs.proto.BalanceLimits;
import io.curvefs.proto.BalanceRequest;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.KeyRequest;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Routing;
import io.curvefs.slice.FormatVersion;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Talks to release 0.9, the last that sends no protocol number. Once {@link
 * ProtocolVersion#PREVIOUS} exceeds {@link #PROTOCOL}, such peers are refused, and this class can
 * be deleted with the fields that the {@code .proto} files mark as "for 0.9". Thread-safe.
 */
public final class UnnumberedPeers {
  /** What the metaservers of 0.9 report in {@code ServerInfo.protocol}. */
  public static final int PROTOCOL = 21;

  private static final Logger log = LoggerFactory.getLogger(UnnumberedPeers.class);
  private static final int TOO_OLD = 0;

  private UnnumberedPeers() {}

  /**
   * Returns the protocol of a request's sender. Metaservers and sessions show their release when
   * they register and in each heartbeat. A command does not, so it counts as too old if it would
   * change the cluster, copy its metadata or look for objects to delete.
   */
  static int protocolOf(MessageLite request) {
    boolean isAccepted = true;
    if (request instanceof ReadRequest read) {
      isAccepted = isAccepted(read);
    } else if (request instanceof CoordinateRequest coordinate) {
      isAccepted = isAccepted(coordinate);
    } else if (request instanceof BackupRequest backup) {
      isAccepted = !backup.hasHold() || backup.getHold().getPurpose() != BackupHold.Purpose.MANUAL;
    } else if (request instanceof KeyRequest key) {
      isAccepted = !key.hasPut() && !key.hasRotate();
    }
    return isAccepted ? PROTOCOL : TOO_OLD;
  }

  /** Returns the protocol that all metaservers of an unnumbered coordinator have reached. */
  static int protocolOf(Routing routing) {
    return routing.getLinkLists() || routing.getFormatVersion() >= FormatVersion.PREVIOUS
        ? PROTOCOL
        : TOO_OLD;
  }

  private static boolean isAccepted(ReadRequest read) {
    return switch (read.getKindCase()) {
      case OPEN, GET_CONTENTS, VIEW -> read.getKnowsPending();
      case SCAN_CHUNKS -> read.getScanChunks().getInode() != 0; // a mount scans single files
      case GET_SHARED -> read.getGetShared().getExceptInode() != 0;
      default -> true;
    };
  }

  private static boolean isAccepted(CoordinateRequest request) {
    return switch (request.getKindCase()) {
      case OPEN_SESSION -> request.getOpenSession().getSession().getFollowsSplits();
      case HEARTBEAT -> request.getHeartbeat().getWorker().getFollowsSplits();
      case SERVER_HEARTBEAT -> request.getServerHeartbeat().getServer().getProtocol() == PROTOCOL;
      case JOIN_SERVER -> request.getJoinServer().getServer().getProtocol() == PROTOCOL;
      case CREATE_TOKEN -> request.getCluster() != ClusterIdTag.ANY; // a mount names its cluster
      case BALANCE -> request.getBalance().getKind() == BalanceRequest.Kind.SHOW;
      case BALANCE_LIMITS -> request.getBalanceLimits().equals(BalanceLimits.getDefaultInstance());
      case CLOSE_SESSION,
          VIEW,
          WATCH_SETTINGS,
          ENABLE_SNAPSHOT_LIMITS,
          ENABLE_WRITE_INTENTS,
          ENABLE_LINK_LISTS,
          ASSIGN_BLOCK_GROUPS,
          RELEASE_BLOCK_GROUPS ->
          true; // only from mounts and metaservers
      case GET_ROUTING,
          GET_HOLDS,
          LIST_FS,
          LIST_BLOCK_GROUPS,
          LIST_CACHE_CLUSTERS,
          LIST_CLIENTS,
          LIST_SITES,
          LIST_TOKENS,
          RANK_JOBS,
          FIND_BACKUPS,
          CHECK_OLD_VERSIONS ->
          true; // they change nothing
      default -> false;
    };
  }

  /** Sets the flags without which 0.9 would do without features, such as locks between hosts. */
  public static Routing.Builder withFlags(Routing.Builder routing) {
    return routing
        .setAttributesWithCommits(true)
        .setPosixFeatures(true)
        .setSessionRecovery(true)
        .setBatches(true)
        .setImports(true)
        .setBucketOptions(true)
        .setKernelNames(true)
        .setMutationScopes(true)
        .setBatchCtimes(true)
        .setLockDelegations(true)
        .setPendingWrites(true)
        .setRewrites(true)
        .setAppendedMarks(true)
        .setWriteIntents(true)
        .setLinkLists(true);
  }

  /** Like {@link #withFlags(Routing.Builder)}, for the response to a metaserver's heartbeat. */
  public static CoordinateReply.Builder withFlags(CoordinateReply.Builder heartbeat) {
    return heartbeat.setVersionEpochs(true).setLeases(true);
  }

  /**
   * Has a coordinator of 0.9 raise the cluster to {@link FormatVersion#PREVIOUS}, which it does
   * only on request. Lifts a hold that is in the way. Idempotent.
   */
  public static CompletableFuture<?> raiseFormat(
      LeaderClient leaders, Routing routing, Duration timeout) {
    int hold = routing.getFormatHold();
    CompletableFuture<?> lifted = CompletableFuture.completedFuture(null);
    if (hold != 0 && hold < FormatVersion.PREVIOUS) {
      log.warn(
          "lifting the hold on format version {}: this release needs version {}",
          hold,
          FormatVersion.PREVIOUS);
      lifted =
          leaders.coordinate(
              CoordinateRequest.newBuilder()
                  .setBalanceLimits(BalanceLimits.newBuilder().setFormatHold(0)),
              timeout);
    }
    return lifted.thenCompose(
        done -> leaders.coordinate(CoordinateRequest.newBuilder().setEnableLinkLists(""), timeout));
  }
}
