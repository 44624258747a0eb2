package io.curvefs.slice;

/** The limits of the requests with which {@code curvefs gc} gives up leaked objects. */
public final class LeakedObjects {
  /** The slices of one {@code FenceSlices}. */
  public static final int FENCED_SLICES_MAX = 5000;

  /** The slices of one {@code QueueLeakedObjects}. The collector reads 4000 such rows at once. */
  public static final int QUEUED_SLICES_MAX = 250;

  public static final String NEEDS_FORMAT =
      "'gc --delete' needs format version "
          + FormatVersion.CURRENT
          + ": finish the upgrade of all metaservers, and release any hold on the format version";

  private LeakedObjects() {}

  public static boolean canBeGivenUp(int formatVersion) {
    return formatVersion > FormatVersion.PREVIOUS;
  }
}
