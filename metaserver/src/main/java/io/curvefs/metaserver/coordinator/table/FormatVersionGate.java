package io.curvefs.metaserver.coordinator.table;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.ServerInfo;
import io.curvefs.slice.FormatHold;

/**
 * Keeps the features of a format version and metaservers without them out of the same cluster.
 * Every raise passes through {@link #raising}, which also enforces the {@link FormatHold}.
 */
public enum FormatVersionGate {
  VERSION_6(6, ServerFeatures.FORMAT_6),
  VERSION_7(7, ServerFeatures.FORMAT_7),
  VERSION_8(8, ServerFeatures.FORMAT_8),
  VERSION_9(9, ServerFeatures.FORMAT_9),
  VERSION_10(10, ServerFeatures.FORMAT_10),
  VERSION_11(11, ServerFeatures.FORMAT_11),
  VERSION_12(12, ServerFeatures.FORMAT_12);

  private final int version;
  private final int feature;

  FormatVersionGate(int version, int feature) {
    this.version = version;
    this.feature = feature;
  }

  public int version() {
    return version;
  }

  /** Whether all metaservers are known to support this version, and no hold blocks it. */
  public boolean isSupported(CoordinatorTables tables) {
    return tables.serversWithout(feature).isEmpty()
        && !FormatHold.of(tables.cluster()).blocks(version);
  }

  /**
   * Returns the change, marked so that it raises the cluster to this version if it succeeds.
   *
   * @param what the start of the error message, such as "read-only keys can be set"
   * @throws ErrorCodeException if a metaserver may not support this version, or a hold blocks it
   */
  public CoordinatorChange.Builder raising(
      CoordinatorChange.Builder change, CoordinatorTables tables, String what)
      throws ErrorCodeException {
    ServerFeatureGate.requireAllReported(tables, feature, what);
    FormatHold.of(tables.cluster()).requireAllows(version, what);
    return change.setFormatVersion(Math.max(version, change.getFormatVersion()));
  }

  /**
   * Rejects a hold that could not be kept. Some features before version 9, such as a key rotation,
   * change data before they reach this gate.
   */
  public static void requireValidHold(int limit, int current) throws ErrorCodeException {
    int newest = values()[values().length - 1].version;
    if (limit < VERSION_8.version || limit > newest) {
      throw new ErrorCodeException(
          ErrorCode.BAD_REQUEST,
          "--hold must be a format version from %d to %d, not %d"
              .formatted(VERSION_8.version, newest, limit));
    }
    if (limit < current) {
      throw new ErrorCodeException(
          ErrorCode.WRONG_STATE,
          "the cluster already has format version %d, which cannot be lowered: use --hold %d"
              .formatted(current, current));
    }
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
