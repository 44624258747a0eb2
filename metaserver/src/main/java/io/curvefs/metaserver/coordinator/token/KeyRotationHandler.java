package io.curvefs.metaserver.coordinator.token;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.proto.CallerIdentity;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.KeyStatus;
import io.curvefs.runtime.auth.ClusterKey;
import java.util.concurrent.CompletableFuture;

/**
 * Records a rotated cluster key, for backups, and the end of its grace period, which heartbeats
 * carry to the metaservers. Never blocks. Thread-safe.
 */
public record KeyRotationHandler(Coordinator coordinator, TokenService tokens) {
  static ErrorCodeException unfinishedError() {
    return new ErrorCodeException(
        ErrorCode.WRONG_STATE,
        "a key rotation has not finished: run 'curvefs cluster rotate-key --grace TIME' again");
  }

  /** Adds the status of the recorded key, if there is one, to a response. */
  public static CoordinateReply.Builder withStatus(
      CoordinateReply.Builder reply, CoordinatorTables tables) {
    ClusterKey key = tables.clusterKey();
    return key == null
        ? reply
        : reply.setKeyStatus(
            KeyStatus.newBuilder()
                .setFingerprint(key.fingerprint())
                .setGeneration(key.generation())
                .setOldTokensUntil(key.material().getPreviousUntil()));
  }

  /** Records this server's key, and lists the caller's token, which the command signed itself. */
  public CompletableFuture<CoordinateReply> recordKey(LeaderTerm term, CallerIdentity caller)
      throws ErrorCodeException {
    ClusterKey key = tokens.requireKey();
    if (key.awaitsGracePeriod() || caller.getGrant().getKeyGeneration() != key.generation()) {
      throw unfinishedError();
    }
    return coordinator.read(
        tables -> {
          CoordinatorChange.Builder put = CoordinatorChange.newBuilder().setPutKey(key.material());
          return tokens
              .register(term, caller.getGrant(), "of the user who rotated the cluster key")
              .thenCompose(listed -> coordinator.propose(term, put, outcome -> status()));
        });
  }

  public CompletableFuture<CoordinateReply> endGrace(LeaderTerm term) throws ErrorCodeException {
    ClusterKey key = tokens.requireKey();
    return coordinator.read(
        tables -> {
          ClusterKey recorded = tables.clusterKey();
          if (recorded == null || recorded.generation() == 0) {
            throw key.generation() > 0
                ? unfinishedError()
                : new ErrorCodeException(
                    ErrorCode.WRONG_STATE,
                    "the cluster key has not been rotated: run 'curvefs cluster rotate-key --grace TIME'");
          }
          if (recorded.generation() != key.generation()) {
            throw unfinishedError();
          }
          return end(term, recorded);
        });
  }

  /** Makes the end of an elapsed period permanent, whatever the clocks do later. */
  public CompletableFuture<?> endGraceIfDue(LeaderTerm term, CoordinatorTables tables) {
    ClusterKey recorded = tables.clusterKey();
    return recorded != null
            && recorded.material().hasPrevious()
            && coordinator.now().getSeconds() >= recorded.material().getPreviousUntil()
        ? end(term, recorded)
        : CompletableFuture.completedFuture(true);
  }

  private CompletableFuture<CoordinateReply> end(LeaderTerm term, ClusterKey recorded) {
    return coordinator.propose(
        term,
        CoordinatorChange.newBuilder().setPutKey(recorded.withoutPrevious()),
        outcome -> status());
  }

  private CoordinateReply status() {
    return withStatus(CoordinateReply.newBuilder(), coordinator.tables()).build();
  }
}
