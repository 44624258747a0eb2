package io.curvefs.slice;

import io.curvefs.proto.ObjectHold;
import io.curvefs.proto.ObjectHolds;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;

/** Interprets the holds of a file system. */
public final class HoldStates {
  /** Long enough for nightly backups. */
  public static final Duration DEFAULT_LIMIT = Duration.ofDays(2);

  private HoldStates() {}

  /** Returns how long after its start a complete backup holds objects. */
  public static Duration limit(ObjectHolds holds) {
    return holds.hasLimitSeconds() ? Duration.ofSeconds(holds.getLimitSeconds()) : DEFAULT_LIMIT;
  }

  /** Returns when the last hold of a complete backup reaches the limit, if there is such a hold. */
  public static Optional<Instant> heldUntil(ObjectHolds holds) {
    return holds.getHoldsList().stream()
        .filter(ObjectHold::getComplete)
        .map(hold -> Instant.ofEpochMilli(hold.getPlacedMillis()).plus(limit(holds)))
        .max(Instant::compareTo);
  }

  /**
   * Whether a backup or a snapshot is in progress, or rows were lost, so that garbage must stay in
   * place.
   */
  public static boolean suspendsCollection(ObjectHolds holds) {
    return holds.getHoldsList().stream().anyMatch(hold -> !hold.getComplete());
  }

  /** Returns the hold that keeps all objects and blocks, because a lost row may refer to them. */
  public static Optional<ObjectHold> salvage(ObjectHolds holds) {
    return holds.getHoldsList().stream()
        .filter(hold -> hold.getKind() == ObjectHold.Kind.SALVAGE)
        .findAny();
  }

  /** Explains why a file system with a {@link #salvage} hold frees no space. */
  public static String explainSalvage(String fileSystem) {
    return ("'%s' frees no space, because a rebuild has lost some of its metadata: recover what you need of the files in lost-files-* in the"
            + " metaserver's data directory, then run 'curvefs fs release-held %s'")
        .formatted(fileSystem, fileSystem);
  }

  /**
   * Whether the holds up to an id are gone. Ids are never reused, so a stale state may be asked.
   */
  public static boolean isReleased(ObjectHolds holds, long id) {
    return holds.getGeneration() >= id
        && holds.getHoldsList().stream().allMatch(hold -> hold.getId() > id);
  }

  /** Returns the id of the newest open hold of a manual backup, or 0 if there is none. */
  public static long backupInProgress(ObjectHolds holds) {
    return holds.getHoldsList().stream()
        .filter(hold -> hold.getKind() == ObjectHold.Kind.MANUAL_BACKUP && !hold.getComplete())
        .mapToLong(ObjectHold::getId)
        .max()
        .orElse(0);
  }
}
