package io.curvefs.metaserver.coordinator.table;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.ServerInfo;

/** Keeps the features of a format version and metaservers without them out of the same cluster. */
public enum FormatVersionGate {
  VERSION_6(6, ServerFeatures.FORMAT_6),
  VERSION_7(7, ServerFeatures.FORMAT_7),
  VERSION_8(8, ServerFeatures.FORMAT_8),
  VERSION_9(9, ServerFeatures.FORMAT_9);

  private final int version;
  private final int feature;

  FormatVersionGate(int version, int feature) {
    this.version = version;
    this.feature = feature;
  }

  /** Whether all metaservers are known to support this version. */
  public boolean isSupported(CoordinatorTables tables) {
    return tables.serversWithout(feature).isEmpty();
  }

  /**
   * Returns the change, marked so that it raises the cluster to this version if it succeeds.
   *
   * @param what the start of the error message, such as "read-only keys can be set"
   * @throws ErrorCodeException if a metaserver may not support this version
   */
  public CoordinatorChange.Builder raising(
      CoordinatorChange.Builder change, CoordinatorTables tables, String what)
      throws ErrorCodeException {
    ServerFeatureGate.requireAllReported(tables, feature, what);
    return change.setFormatVersion(Math.max(version, change.getFormatVersion()));
  }

  /** Rejects a metaserver that is too old for the cluster's data. */
  public static void requireSupportedBy(ServerInfo server, CoordinatorTables tables)
      throws ErrorCodeException {
    int current = tables.cluster().getFormatVersion();
    for (FormatVersionGate gate : values()) {
      if (server.getFeatures() < gate.feature && current >= gate.version) {
        throw new ErrorCodeException(
            ErrorCode.NO_MEMBER,
            "the cluster has format version "
                + current
                + ", which the version of metaserver "
                + server.getId()
                + " does not support: upgrade it");
      }
    }
  }
}
