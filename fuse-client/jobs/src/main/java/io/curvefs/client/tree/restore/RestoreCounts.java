package io.curvefs.client.tree.restore;

import io.curvefs.client.tree.clone.CloneCounts;

/** The names of the counters of a restore, besides {@link CloneCounts}. */
public final class RestoreCounts {
  /** The entries that a rollback changes. A directory with everything in it counts once. */
  public static final String CHANGES = "changes";

  /** Present once the present state is saved and the live tree may have changed. */
  public static final String APPLIED = "applied";

  /** Prefixes the counters of the snapshot of the present state. */
  public static final String SAVE = "save.";

  /** Prefixes the counters of the comparison of the replaced entries with that snapshot. */
  public static final String CHECK = "check.";

  /** Positive if the replaced entries are kept, because that snapshot may lack some. */
  public static final String KEPT = "kept";

  /** Prefixes the counters of the removal of temporary directories. */
  public static final String CLEANUP = "cleanup.";

  /** The mount points at or below which a rollback could not restore the snapshot. */
  public static final String MOUNT_POINTS = "mount_points";

  private RestoreCounts() {}
}
