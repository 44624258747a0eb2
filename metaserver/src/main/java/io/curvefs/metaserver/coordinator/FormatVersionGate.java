package io.curvefs.metaserver.coordinator;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.ServerInfo;

/** Keeps the features of format version 6 and metaservers without them out of the same cluster. */
public final class FormatVersionGate {
  public static final int VERSION_6 = 6;

  private FormatVersionGate() {}

  /**
   * Returns the change, marked so that it raises the cluster to version 6 if it succeeds.
   *
   * @param what the start of the error message, such as "read-only keys can be set"
   * @throws ErrorCodeException if a metaserver may not support version 6
   */
  static CoordinatorChange.Builder raising(
      CoordinatorChange.Builder change, CoordinatorTables tables, String what)
      throws ErrorCodeException {
    ServerJoinLeaveHandler.requireAllReported(tables, ServerFeatures.FORMAT_6, what);
    return change.setFormatVersion(VERSION_6);
  }

  /** Rejects a metaserver that is too old for the cluster's data. */
  static void requireSupportedBy(ServerInfo server, CoordinatorTables tables)
      throws ErrorCodeException {
    if (server.getFeatures() < ServerFeatures.FORMAT_6
        && tables.cluster().getFormatVersion() >= VERSION_6) {
      throw new ErrorCodeException(
          ErrorCode.NO_MEMBER,
          "the cluster has format version 6, which the version of metaserver "
              + server.getId()
              + " does not support: upgrade it");
    }
  }
}
