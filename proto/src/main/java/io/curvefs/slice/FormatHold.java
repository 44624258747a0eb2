package io.curvefs.slice;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.Routing;

/**
 * An administrator's limit on the cluster's format version, which keeps a downgrade possible.
 * Changing it leaves the routing epoch as it is, so a client must refresh its routing to see it.
 *
 * @param current see {@code Cluster.format_version}
 * @param limit 0 if there is no hold
 */
public record FormatHold(int current, int limit) {
  public static final String RELEASE_COMMAND = "'curvefs cluster format-version --release'";

  /** Rejects a hold that could not be kept. */
  public static void requireValid(int limit, int current) throws ErrorCodeException {
    if (limit < FormatVersion.PREVIOUS || limit > FormatVersion.CURRENT) {
      throw new ErrorCodeException(
          ErrorCode.BAD_REQUEST,
          "cannot hold format version %d, because only a return to the previous release is possible: use --hold %d"
              .formatted(limit, Math.max(current, FormatVersion.PREVIOUS)));
    }
    if (limit < current) {
      throw new ErrorCodeException(
          ErrorCode.WRONG_STATE,
          "the cluster already has format version %d, which cannot be lowered: use --hold %d"
              .formatted(current, current));
    }
  }

  public static FormatHold of(Routing routing) {
    return new FormatHold(routing.getFormatVersion(), routing.getFormatHold());
  }
}
