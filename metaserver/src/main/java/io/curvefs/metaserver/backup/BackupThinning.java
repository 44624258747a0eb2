package io.curvefs.metaserver.backup;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;

/**
 * Decides which backups in a bucket to delete. Ages count from the newest backup, so nothing
 * expires while backups fail. Has no side effects.
 */
public final class BackupThinning {
  private static final int NEWEST_KEPT = 3;

  /** The time within which a PUT that has failed is assumed to take effect, if it ever does. */
  private static final Duration LATE_PUT_MAX = Duration.ofHours(1);

  /** Keeps the first backup of each period. Each period divides the next one. */
  private record Tier(Duration period, Duration ageMax) {
    boolean keeps(Instant time, Instant previous, Instant newest) {
      return !time.plus(ageMax).isBefore(newest)
          && time.getEpochSecond() / period.toSeconds()
              != previous.getEpochSecond() / period.toSeconds();
    }
  }

  private static final List<Tier> TIERS =
      List.of(
          new Tier(Duration.ofHours(1), Duration.ofDays(1)),
          new Tier(Duration.ofDays(1), Duration.ofDays(14)),
          new Tier(Duration.ofDays(7), Duration.ofDays(91)));

  private BackupThinning() {}

  /**
   * Returns the expired backups, and the incomplete ones whose manifest can no longer arrive. A
   * failed attempt has ended when the next one starts, however long it ran.
   *
   * @param backups newest first; none is being written
   */
  public static List<BucketBackups.Listed> obsolete(
      List<BucketBackups.Listed> backups, Instant now) {
    List<BucketBackups.Listed> complete = new ArrayList<>();
    List<BucketBackups.Listed> obsolete = new ArrayList<>();
    Instant ended = now;
    for (BucketBackups.Listed backup : backups) {
      if (backup.isComplete()) {
        complete.add(backup);
      } else if (ended.plus(LATE_PUT_MAX).isBefore(now)) {
        obsolete.add(backup);
      }
      ended = backup.time();
    }
    for (int i = NEWEST_KEPT; i < complete.size(); i++) {
      Instant time = complete.get(i).time();
      Instant previous = i + 1 < complete.size() ? complete.get(i + 1).time() : Instant.EPOCH;
      if (TIERS.stream().noneMatch(tier -> tier.keeps(time, previous, complete.get(0).time()))) {
        obsolete.add(complete.get(i));
      }
    }
    return obsolete;
  }
}
