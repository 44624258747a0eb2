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
   * Returns the incomplete and the expired backups.
   *
   * @param backups newest first; none is being written
   */
  public static List<BucketBackups.Listed> obsolete(List<BucketBackups.Listed> backups) {
    List<BucketBackups.Listed> complete = new ArrayList<>();
    List<BucketBackups.Listed> obsolete = new ArrayList<>();
    backups.forEach(backup -> (backup.isComplete() ? complete : obsolete).add(backup));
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
