package io.curvefs.runtime.rpc;

import java.util.UUID;

/**
 * The tag by which a request identifies its target cluster: half of the cluster's UUID. It prevents
 * a metaserver that was started on a wrong or empty disk from serving the request.
 */
public final class ClusterIdTag {
  /** Matches any cluster. */
  public static final long ANY = 0;

  private ClusterIdTag() {}

  /**
   * Returns the tag of a cluster.
   *
   * @param clusterUuid empty if unknown
   */
  public static long of(String clusterUuid) {
    return clusterUuid.isEmpty() ? ANY : UUID.fromString(clusterUuid).getMostSignificantBits();
  }
}
