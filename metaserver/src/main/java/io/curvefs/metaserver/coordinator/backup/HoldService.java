package io.curvefs.metaserver.coordinator.backup;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.leader.HoldLeases.HoldKey;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.metaserver.store.HoldKeys;
import io.curvefs.metaserver.store.UnownedBucketMarker;
import io.curvefs.proto.BackupReferences;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.HoldChange;
import io.curvefs.proto.HoldsReply;
import io.curvefs.proto.ObjectHold;
import io.curvefs.proto.ObjectHolds;
import io.curvefs.proto.PlaceHold;
import io.curvefs.slice.HoldStates;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Places, renews and expires holds. Only a log entry removes a hold and ids are never reused, so a
 * hold that exists has been in force since it was placed. Stateless and non-blocking.
 */
public record HoldService(Coordinator coordinator) {
  private static final Logger log = LoggerFactory.getLogger(HoldService.class);

  /**
   * Places an open hold, and returns its id. The view must be taken afterwards. The same nonce gets
   * the same hold, so a request that is repeated to a new leader leaves none behind.
   */
  CompletableFuture<Long> placeForSnapshot(LeaderTerm term, int fileSystem, long nonce) {
    PlaceHold.Builder place =
        PlaceHold.newBuilder().setKind(ObjectHold.Kind.SNAPSHOT).setNonce(nonce);
    return change(term, HoldChange.newBuilder().setFileSystem(fileSystem).setPlace(place).build())
        .thenApply(reply -> reply.getHolds().getId());
  }

  /** Extends a hold's lease without a log entry. Fails with CHANGED if the hold is gone. */
  public CompletableFuture<CoordinateReply> renew(LeaderTerm term, int fileSystem, long id) {
    return coordinator.query(
        tables -> {
          if (holdsOf(tables, fileSystem).getHoldsList().stream()
              .noneMatch(hold -> hold.getId() == id)) {
            throw expired();
          }
          term.holds().renew(new HoldKey(fileSystem, id));
          return CoordinateReply.getDefaultInstance();
        });
  }

  /** Removes an open hold, if it still exists. */
  CompletableFuture<CoordinateReply> cancel(LeaderTerm term, int fileSystem, long id) {
    return change(term, HoldChange.newBuilder().setFileSystem(fileSystem).setCancel(id).build());
  }

  public CompletableFuture<CoordinateReply> change(LeaderTerm term, HoldChange change) {
    return coordinator.read(
        tables -> {
          if (change.getKindCase() == HoldChange.KindCase.KIND_NOT_SET
              || change.getLimitSeconds() < 0) {
            throw new ErrorCodeException(ErrorCode.BAD_REQUEST);
          }
          CoordinatorChange.Builder entry =
              CoordinatorChange.newBuilder()
                  .setChangeHolds(change.toBuilder().setRecordsManual(change.hasPublished()));
          return coordinator.propose(term, entry, outcome -> reply(change, outcome));
        });
  }

  private CoordinateReply reply(HoldChange change, CoordinatorOutcome outcome)
      throws ErrorCodeException {
    CoordinatorTables tables = coordinator.tables();
    ObjectHolds holds = holdsOf(tables, change.getFileSystem());
    if (outcome.getKind() != CoordinatorOutcome.Kind.DONE) {
      throw expired();
    }
    HoldsReply.Builder reply = HoldsReply.newBuilder();
    if (change.hasPlace()) {
      ObjectHold placed =
          holds.getHoldsList().stream()
              .filter(hold -> hold.getNonce() == change.getPlace().getNonce())
              .filter(hold -> hold.getKindValue() == change.getPlace().getKindValue())
              .findAny()
              .orElseThrow(HoldService::expired);
      reply.setId(placed.getId()).setNextSession(tables.cluster().getNextSession());
      tables
          .sessionsOf(change.getFileSystem())
          .forEach(session -> reply.addLiveSessions(session.getId()));
    }
    return CoordinateReply.newBuilder().setHolds(reply).build();
  }

  public static CoordinateReply get(CoordinatorTables tables, int fileSystem)
      throws ErrorCodeException {
    HoldsReply.Builder reply = HoldsReply.newBuilder().setHolds(holdsOf(tables, fileSystem));
    for (ObjectHold hold : reply.getHolds().getHoldsList()) {
      if (hold.getComplete()) {
        BackupReferences references =
            tables
                .view()
                .get(
                    HoldKeys.backupReferences(fileSystem, hold.getId()), BackupReferences.parser());
        if (references == null) {
          throw new ErrorCodeException(ErrorCode.BUSY, "the hold has just been released");
        }
        reply.addReferences(references);
      }
    }
    return CoordinateReply.newBuilder().setHolds(reply).build();
  }

  /** Proposes the removal of holds that have outlived their lease or their limit. */
  @SuppressWarnings("FutureReturnValueIgnored") // the next call repeats what has failed
  public void expire(LeaderTerm term, CoordinatorTables tables) {
    long now = coordinator.earliestMillis();
    Set<HoldKey> open = new HashSet<>();
    for (FileSystem fileSystem : tables.fileSystems()) {
      long limit = HoldStates.limit(fileSystem.getHolds()).toMillis();
      for (ObjectHold hold : fileSystem.getHolds().getHoldsList()) {
        if (hold.getKind() == ObjectHold.Kind.SALVAGE) {
          continue; // only an admin can accept the loss
        }
        long age = now - hold.getPlacedMillis();
        if (hold.getComplete()) {
          // without ownership, the collector could not delete the objects
          if (age >= limit && UnownedBucketMarker.of(fileSystem) == null) {
            log.info(
                "a backup of '{}' has reached the hold limit: its objects are released",
                fileSystem.getName());
            change(
                term,
                HoldChange.newBuilder()
                    .setFileSystem(fileSystem.getId())
                    .setReleaseUpTo(hold.getId())
                    .build());
          }
        } else if (age >= Math.max(limit, HoldStates.DEFAULT_LIMIT.toMillis())) {
          cancel(term, fileSystem.getId(), hold.getId()); // its job hangs, but still renews it
        } else {
          open.add(new HoldKey(fileSystem.getId(), hold.getId()));
        }
      }
    }
    for (HoldKey hold : term.holds().expired(open)) {
      cancel(term, hold.fileSystem(), hold.id());
    }
  }

  private static ObjectHolds holdsOf(CoordinatorTables tables, int id) throws ErrorCodeException {
    FileSystem fileSystem = tables.fileSystem(id);
    if (fileSystem == null) {
      throw new ErrorCodeException(ErrorCode.NO_SUCH_FILE_SYSTEM);
    }
    return fileSystem.getHolds();
  }

  private static ErrorCodeException expired() {
    return new ErrorCodeException(
        ErrorCode.CHANGED,
        "the hold on the file system's objects has expired, so some may have been deleted: try again");
  }
}
