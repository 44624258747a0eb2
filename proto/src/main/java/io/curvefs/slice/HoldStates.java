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

  /** Whether a backup or a snapshot is in progress, so that garbage must stay in place. */
  public static boolean suspendsCollection(ObjectHolds holds) {
    return holds.getHoldsList().stream().anyMatch(hold -> !hold.getComplete());
  }

  /**
   * Whether the holds up to an id are gone. Ids are never reused, so a stale state may be asked.
   */
  public static boolean isReleased(ObjectHolds holds, long id) {
    return holds.getGeneration() >= id
        && holds.getHoldsList().stream().allMatch(hold -> hold.getId() > id);
  }
}
