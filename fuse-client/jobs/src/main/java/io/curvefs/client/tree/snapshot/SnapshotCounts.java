package io.curvefs.client.tree.snapshot;

import io.curvefs.client.tree.clone.CloneCounts;

/** The names of the counters that a {@link SnapshotCreateJob} has besides {@link CloneCounts}. */
public final class SnapshotCounts {
  /** 1 once the snapshot has its name. */
  public static final String PUBLISHED = "published";

  /** How long the view of the published snapshot paused changes. */
  public static final String PAUSE_MILLIS = "pause_millis";

  public static final String RESTARTS = "restarts";

  /** Files with imported data that is not pinned to a version of its object. */
  public static final String UNVERSIONED = "unversioned";

  /** Snapshots that {@code --keep} has not counted, because of their names. */
  public static final String OTHER_SERIES = "other_series";

  /** Positive if the snapshot is in a user's own directory, which listings include. */
  public static final String LISTED = "listed";

  private SnapshotCounts() {}
}
