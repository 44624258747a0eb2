package io.curvefs.metaserver.coordinator.table;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.rpc.LeaderClient;
import java.util.Set;
import java.util.stream.Collectors;

/** Keeps a feature and the metaservers that lack it out of the same cluster. */
public final class ServerFeatureGate {
  private ServerFeatureGate() {}

  /** Rejects an operation that needs a feature which some server lacks. */
  public static void requireAll(CoordinatorTables tables, int feature, String what)
      throws ErrorCodeException {
    String older = describeServersWithout(tables, feature);
    if (!older.isEmpty()) {
      throw new ErrorCodeException(
          ErrorCode.WRONG_STATE,
          what + " only when all metaservers run this version: upgrade " + older + " first");
    }
  }

  /** Like {@link #requireAll}, but also rejects it while a member has never registered. */
  public static void requireAllReported(CoordinatorTables tables, int feature, String what)
      throws ErrorCodeException {
    requireAll(tables, feature, what);
    Set<Integer> unregistered = tables.serversWithout(feature);
    if (!unregistered.isEmpty()) {
      throw new ErrorCodeException(
          ErrorCode.WRONG_STATE,
          what
              + " only when all metaservers have reported their version: start those with the ids "
              + unregistered
              + " first");
    }
  }

  /** Rejects a metaserver that could not keep the imported files of the cluster correct. */
  public static void requireImportsSupportedBy(ServerInfo server, CoordinatorTables tables)
      throws ErrorCodeException {
    if (server.getFeatures() < ServerFeatures.IMPORTS
        && tables.fileSystems().stream().anyMatch(one -> one.getSourcesCount() > 0)) {
      throw new ErrorCodeException(
          ErrorCode.NO_MEMBER,
          "the cluster has imported files, which the version of metaserver "
              + server.getId()
              + " does not support: upgrade it");
    }
  }

  /** Returns a human-readable list of the servers that lack a feature; empty if there are none. */
  public static String describeServersWithout(CoordinatorTables tables, int feature) {
    return tables.servers().stream()
        .filter(server -> server.getFeatures() < feature)
        .map(ServerFeatureGate::describe)
        .collect(Collectors.joining(", "));
  }

  public static String describe(ServerInfo server) {
    return server.getId() + " at " + LeaderClient.address(server);
  }
}
