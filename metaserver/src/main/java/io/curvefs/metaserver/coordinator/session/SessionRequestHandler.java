package io.curvefs.metaserver.coordinator.session;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.coordinator.filesystem.SiteRequestHandler;
import io.curvefs.metaserver.coordinator.filesystem.SmallWritesRequestHandler;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.metaserver.coordinator.table.IdFloors;
import io.curvefs.metaserver.coordinator.token.KeyRotationHandler;
import io.curvefs.metaserver.coordinator.token.TokenService;
import io.curvefs.metaserver.store.UnownedBucketMarker;
import io.curvefs.proto.CallerIdentity;
import io.curvefs.proto.Client;
import io.curvefs.proto.CloseSession;
import io.curvefs.proto.CloseSessionRequest;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.HeartbeatRequest;
import io.curvefs.proto.OpenSession;
import io.curvefs.proto.OpenSessionRequest;
import io.curvefs.proto.RankJobsRequest;
import io.curvefs.proto.Session;
import io.curvefs.proto.VanishedMount;
import io.curvefs.runtime.rpc.NotLeaderException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** Opens, renews, closes and describes the sessions of mounts. Non-blocking. Thread-safe. */
public record SessionRequestHandler(
    Coordinator coordinator,
    SessionExpiryJob expiry,
    SmallWritesRequestHandler smallWrites,
    WriteBackEnabler writeBack,
    TokenService tokens) {
  /** Limits the memory that a faulty client can occupy with its report. */
  private static final int CACHE_REPORT_BYTES_MAX = 1024;

  private static final int TROUBLES_BYTES_MAX = 8192;

  public CompletableFuture<CoordinateReply> open(
      LeaderTerm leaderTerm,
      CoordinatorTables tables,
      OpenSessionRequest request,
      CallerIdentity caller)
      throws ErrorCodeException {
    String name = request.getFileSystem();
    FileSystem fileSystem = tables.requireFileSystem(name);
    String expectedUuid = request.getUuid(); // empty until the client has a routing
    if (!expectedUuid.isEmpty() && !expectedUuid.equals(fileSystem.getUuid())) {
      throw tables.noSuchFileSystem(name);
    }
    UnownedBucketMarker parked = UnownedBucketMarker.of(fileSystem);
    if (parked != null
        // a file system being loaded may have a session: the loader's
        && parked.reason() == UnownedBucketMarker.Reason.RELEASED) {
      throw new ErrorCodeException(ErrorCode.WRONG_STATE, parked.explain(name));
    }
    if (parked != null && parked.reason() == UnownedBucketMarker.Reason.REVOKED) {
      // with this code, running mounts fail instead of waiting
      throw new ErrorCodeException(ErrorCode.NO_SUCH_FILE_SYSTEM, parked.explain(name));
    }
    OpenSession.Builder open =
        OpenSession.newBuilder()
            .setSession(
                request.getSession().toBuilder()
                    .setFileSystem(fileSystem.getId())
                    .setToken(caller.getGrant().getId())
                    .setInlineBlocks(true)
                    .setFollowsSplits(true)
                    .setSince(coordinator.now()))
            .setIdMin(
                IdFloors.session(
                    tables,
                    IdFloors.above(request.getIdMin(), coordinator.sessionFloor()),
                    coordinator.idSeconds()));
    return coordinator.propose(
        leaderTerm,
        CoordinatorChange.newBuilder().setOpenSession(open),
        outcome -> {
          switch (outcome.getKind()) {
            case DONE -> {
              SessionId id = new SessionId(outcome.getId());
              leaderTerm.leases().begin(id);
              expiry.vanished().remove(open.getSession());
              Client.Builder status = Client.newBuilder().setCaller(caller);
              if (request.hasJournal()) {
                status.setJournal(request.getJournal());
              }
              leaderTerm.leases().recordStatus(id, status.build());
            }
            case NOT_FOUND -> throw coordinator.tables().noSuchFileSystem(name);
            default ->
                throw new ErrorCodeException(
                    ErrorCode.WRONG_STATE,
                    "file system '" + name + "' is being created or deleted: try again later");
          }
          FileSystem opened = coordinator.tables().fileSystem(fileSystem.getId());
          return lease(tables)
              .setSession(outcome.getId())
              .setRestoredMillis(opened == null ? 0 : opened.getRestoredMillis())
              .build();
        });
  }

  private CoordinateReply.Builder lease(CoordinatorTables tables) {
    return CoordinateReply.newBuilder()
        .setLeaseMillis(coordinator.sessionLease().toMillis())
        .setRoutingEpoch(tables.cluster().getRoutingEpoch());
  }

  public CompletableFuture<CoordinateReply> heartbeat(
      LeaderTerm leaderTerm, HeartbeatRequest heartbeat, CallerIdentity caller) {
    // also before the read barrier, which can be slow or fail on an overloaded server
    int session = heartbeat.getSession();
    if (session > 0) {
      leaderTerm.leases().renew(new SessionId(session));
    }
    return coordinator.read(
        tables -> {
          CoordinateReply reply = renew(leaderTerm, tables, heartbeat, caller);
          return smallWrites
              .recordSupport(leaderTerm, tables, session)
              .thenApply(recorded -> reply);
        });
  }

  private CoordinateReply renew(
      LeaderTerm leaderTerm,
      CoordinatorTables tables,
      HeartbeatRequest heartbeat,
      CallerIdentity caller)
      throws ErrorCodeException, NotLeaderException {
    boolean live = tables.isLive(heartbeat.getSession());
    // another leader may have opened the session
    if (!leaderTerm.equals(coordinator.leaderTerm())) {
      throw new NotLeaderException(null);
    }
    if (!live || !leaderTerm.leases().renew(new SessionId(heartbeat.getSession()))) {
      throw new ErrorCodeException(
          ErrorCode.SESSION_EXPIRED, "session " + heartbeat.getSession() + " has expired");
    }
    Client.Builder status =
        Client.newBuilder()
            .setCaller(caller)
            .setRoutingEpoch(heartbeat.getRoutingEpoch())
            .setStagedBytes(heartbeat.getStagedBytes());
    if (heartbeat.hasWorker()) {
      status.setWorker(heartbeat.getWorker());
    }
    if (heartbeat.hasJournal()) {
      status.setJournal(heartbeat.getJournal());
    }
    if (heartbeat.getJournal().getAcceptsWrites()) {
      writeBack.onJournal(leaderTerm, tables, heartbeat.getSession());
    }
    if (heartbeat.hasCaches()
        && heartbeat.getCaches().getSerializedSize() <= CACHE_REPORT_BYTES_MAX) {
      status.setCaches(heartbeat.getCaches());
    }
    if (heartbeat.hasTroubles()
        && heartbeat.getTroubles().getSerializedSize() <= TROUBLES_BYTES_MAX) {
      status.setTroubles(heartbeat.getTroubles());
    }
    if (heartbeat.hasJobLoads()) {
      status.setJobLoads(JobRanker.bounded(heartbeat.getJobLoads()));
    }
    leaderTerm.leases().recordStatus(new SessionId(heartbeat.getSession()), status.build());
    SiteRequestHandler.count(leaderTerm, tables, heartbeat.getSession(), heartbeat.getSiteReads());
    return lease(tables)
        .setEnablingAuth(tokens.needsToken(caller))
        .setOldToken(caller.getGrant().getOldKey())
        .setCallerToken(caller.getGrant().getId())
        .build();
  }

  public CompletableFuture<CoordinateReply> close(
      LeaderTerm leaderTerm, CloseSessionRequest request) {
    int session = request.getSession();
    SiteRequestHandler.count(leaderTerm, coordinator.tables(), session, request.getSiteReads());
    expiry.onUnmount(session);
    return coordinator
        .propose(
            leaderTerm,
            CoordinatorChange.newBuilder()
                .setCloseSession(CloseSession.newBuilder().setId(session)))
        .thenApply(
            outcome -> {
              leaderTerm.leases().end(new SessionId(session));
              expiry.wake();
              return CoordinateReply.getDefaultInstance();
            });
  }

  /** Lists a mount that fails because the metadata has returned to an earlier state. */
  public CompletableFuture<CoordinateReply> recordLostHistory(
      CoordinatorTables tables, OpenSessionRequest report) throws ErrorCodeException {
    int fileSystem = tables.requireFileSystem(report.getFileSystem()).getId();
    if (report.getSerializedSize() <= TROUBLES_BYTES_MAX) {
      expiry.vanished().addLost(report.getSession().toBuilder().setFileSystem(fileSystem).build());
    }
    return CompletableFuture.completedFuture(CoordinateReply.getDefaultInstance());
  }

  public CoordinateReply clients(
      LeaderTerm leaderTerm, CoordinatorTables tables, List<FileSystem> fileSystems) {
    CoordinateReply.Builder reply = KeyRotationHandler.withStatus(lease(tables), tables);
    for (Client client : describeClients(leaderTerm, tables, fileSystems)) {
      reply.addClients(client.toBuilder().clearJobLoads().clearJournal());
    }
    List<Long> revoked = TokenService.revoked(tables);
    for (VanishedMount mount : expiry.vanished().of(fileSystems, tables.sessions())) {
      reply.addVanishedMounts(
          revoked.contains(mount.getExpiredToken())
              ? mount.toBuilder().clearExpiredToken().build()
              : mount);
    }
    return reply.build();
  }

  public static CoordinateReply rankJobs(
      LeaderTerm leaderTerm,
      CoordinatorTables tables,
      List<FileSystem> fileSystems,
      RankJobsRequest request) {
    return CoordinateReply.newBuilder()
        .setJobRanking(JobRanker.rank(describeClients(leaderTerm, tables, fileSystems), request))
        .build();
  }

  private static List<Client> describeClients(
      LeaderTerm leaderTerm, CoordinatorTables tables, List<FileSystem> fileSystems) {
    List<Client> clients = new ArrayList<>();
    for (FileSystem fileSystem : fileSystems) {
      for (Session session : tables.sessionsOf(fileSystem.getId())) {
        clients.add(
            leaderTerm
                .leases()
                .describe(new SessionId(session.getId()))
                .setSession(leaderTerm.leases().withCurrentWorker(session))
                .setFileSystem(fileSystem.getName())
                .build());
      }
    }
    return clients;
  }
}
