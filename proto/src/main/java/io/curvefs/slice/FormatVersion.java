package io.curvefs.slice;

/**
 * The values of {@code Cluster.format_version} that a running cluster can have. Behaviour that the
 * previous release cannot follow starts when the cluster's version exceeds {@link #PREVIOUS}.
 */
public final class FormatVersion {
  /** The newest version of the previous release. Older data is raised to it before any write. */
  public static final int PREVIOUS = 12;

  /** The newest version of this release. */
  public static final int CURRENT = 13;

  private FormatVersion() {}
}
