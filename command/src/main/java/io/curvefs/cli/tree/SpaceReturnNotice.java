package io.curvefs.cli.tree;

import io.curvefs.admin.support.DurationFormat;
import io.curvefs.admin.support.TimeFormat;
import io.curvefs.proto.SpaceReturn;
import java.time.Instant;

/** Tells the user when the space of purged files is free again. */
public final class SpaceReturnNotice {
  private SpaceReturnNotice() {}

  public static String of(SpaceReturn facts) {
    return "the space returns %s, unless a snapshot, a clone or an open file still uses the data"
        .formatted(when(facts));
  }

  private static String when(SpaceReturn facts) {
    if (facts.getSalvaged()) {
      return "when the administrator ends the hold of a rebuild with 'curvefs fs release-held'";
    }
    if (facts.hasHeldUntilMillis()) {
      String next =
          facts.getBackupIntervalSeconds() == 0
              ? "after the next backup"
              : "after the next backup (one is taken every %s)"
                  .formatted(DurationFormat.text(facts.getBackupIntervalSeconds()));
      return "%s or by %s if the last backup has these files, and otherwise within minutes"
          .formatted(
              next, TimeFormat.LOCAL.format(Instant.ofEpochMilli(facts.getHeldUntilMillis())));
    }
    if (facts.getSuspended()) {
      return "once no running backup or snapshot holds it";
    }
    return facts.getQuarantineSeconds() == 0
        ? "within minutes"
        : "after the volumes' quarantine of " + DurationFormat.text(facts.getQuarantineSeconds());
  }
}
