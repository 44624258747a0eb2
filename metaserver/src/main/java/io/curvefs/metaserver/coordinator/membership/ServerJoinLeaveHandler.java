package io.curvefs.metaserver.coordinator.membership;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.metaserver.coordinator.table.ServerTableApplier;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.JoinServer;
import io.curvefs.proto.RegisterServer;
import io.curvefs.proto.RemoveServer;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.rpc.LeaderClient;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;

/** Handles metaservers joining and leaving the cluster. Thread-safe. */
public record ServerJoinLeaveHandler(Coordinator coordinator) {
  public CompletableFuture<CoordinateReply> join(LeaderTerm leaderTerm, JoinServer join) {
    return change(leaderTerm, CoordinatorChange.newBuilder().setJoinServer(join), join.getServer());
  }

  public CompletableFuture<CoordinateReply> remove(LeaderTerm leaderTerm, RemoveServer remove) {
    return change(
        leaderTerm,
        CoordinatorChange.newBuilder().setRemoveServer(remove),
        ServerInfo.newBuilder().setId(remove.getId()).build());
  }

  private CompletableFuture<CoordinateReply> change(
      LeaderTerm leaderTerm, CoordinatorChange.Builder change, ServerInfo server) {
    return coordinator.read(
        tables -> {
          if (change.hasJoinServer()) {
            FormatRaiser.requireSupportedBy(server, tables);
          }
          return coordinator
              .change(leaderTerm, change, outcome -> toError(outcome, server))
              .thenApply(
                  done -> done.toBuilder().setRouting(coordinator.tables().routing()).build());
        });
  }

  public static CoordinatorChange.Builder register(ServerInfo server) {
    return CoordinatorChange.newBuilder()
        .setRegisterServer(RegisterServer.newBuilder().setServer(server));
  }

  private ErrorCodeException toError(CoordinatorOutcome outcome, ServerInfo server) {
    CoordinatorTables tables = coordinator.tables();
    int id = server.getId();
    return switch (outcome.getKind()) {
      case NAME_TAKEN -> {
        ServerInfo owner = tables.server(id);
        yield new ErrorCodeException(
            ErrorCode.NAME_TAKEN,
            "--id "
                + id
                + (owner == null
                    ? " was used by another metaserver"
                    : " is in use by the metaserver at " + LeaderClient.address(owner))
                + ": choose an ID that has never been used in this cluster");
      }
      case IN_USE ->
          new ErrorCodeException(
              ErrorCode.IN_USE,
              "metaserver %s still has replicas of Raft groups (%s): they must be moved first"
                  .formatted(id, outcome.getDetail()));
      default ->
          new ErrorCodeException(
              ErrorCode.NO_MEMBER,
              "there is no metaserver "
                  + id
                  + ", only "
                  + tables.servers().stream()
                      .map(one -> one.getId() + " at " + LeaderClient.address(one))
                      .collect(Collectors.joining(", ")));
    };
  }

  /** Rejects a server whose data directory is from this cluster but that is no longer a member. */
  public static void requireMember(CoordinatorTables tables, ServerInfo server)
      throws ErrorCodeException {
    ServerInfo known = tables.server(server.getId());
    boolean isRemoved = tables.cluster().getRemovedServersList().contains(server.getId());
    boolean isOther =
        known == null
            ? !server.getDirectory().isEmpty()
            : !known.getDirectory().isEmpty()
                && !ServerTableApplier.hasSameDataDirectory(known, server);
    if (isRemoved || isOther) {
      throw new ErrorCodeException(
          ErrorCode.NO_MEMBER,
          "metaserver "
              + server.getId()
              + (isRemoved
                  ? " was removed from the cluster"
                  : " of this data directory is not a member of the cluster")
              + ": to reuse its host, start it with --join, a new --id and an empty --data-dir");
    }
  }
}
