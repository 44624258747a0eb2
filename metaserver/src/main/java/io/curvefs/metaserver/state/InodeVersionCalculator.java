package io.curvefs.metaserver.state;

/**
 * Computes the versions of an inode's row and of its data. Versions grow by one within an epoch,
 * which is the tenure of one leader in one file system, and each epoch starts above all versions of
 * earlier epochs. So a version never denotes two different contents, even after metadata is
 * restored from a backup.
 */
public final class InodeVersionCalculator {
  /** Enough bits for more changes than one file can receive in a second. */
  private static final int CHANGES_BITS = 20;

  private InodeVersionCalculator() {}

  /**
   * Returns a value below all versions of an epoch.
   *
   * @param versionEpoch see {@code Mutation.version_epoch}
   */
  public static long baseOfEpoch(int versionEpoch) {
    return (long) versionEpoch << CHANGES_BITS;
  }

  /** Returns the successor of a version. */
  public static long next(long version, int versionEpoch) {
    return Math.max(version, baseOfEpoch(versionEpoch)) + 1;
  }
}
