package io.curvefs.metaserver.coordinator;

import io.curvefs.access.ClusterKey;
import io.curvefs.access.Grants;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.SessionId;
import io.curvefs.proto.Asker;
import io.curvefs.proto.CacheCluster;
import io.curvefs.proto.Client;
import io.curvefs.proto.CloseSession;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.proto.GetRouting;
import io.curvefs.proto.HeartbeatRequest;
import io.curvefs.proto.ListFsRequest;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.OpenSession;
import io.curvefs.proto.OpenSessionRequest;
import io.curvefs.proto.Routing;
import io.curvefs.proto.ServerBeatRequest;
import io.curvefs.proto.Session;
import io.curvefs.proto.SetTrash;
import io.curvefs.proto.SetTrashRequest;
import io.curvefs.proto.Volume;
import io.curvefs.rpc.NotLeaderException;
import io.curvefs.rpc.RefusalReply;
import io.curvefs.space.VolumeUri;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Handles requests to the coordinator from clients, administrators and servers. Non-blocking.
 * Thread-safe.
 */
public final class CoordinatorService {
  private static final int TRASH_SECONDS_MAX = 3653 * 24 * 3600;

  private final Coordinator coordinator;
  private final FileSystemJobs jobs;
  private final SessionJobs sessions;
  private final BalanceJobs balance;
  private final ReplicaMoves moves;
  private final CacheClusters cacheClusters;
  private final FileSystemVolumes volumes;
  private final Membership membership;
  private final LeavingServers leaving;
  private final ClusterLimits limits;
  private final Tokens tokens;

  /**
   * Creates the service.
   *
   * @param key supplies the key that signs tokens, or null if authentication is disabled
   */
  public CoordinatorService(
      Coordinator coordinator,
      FileSystemJobs jobs,
      SessionJobs sessions,
      BalanceJobs balance,
      ReplicaMoves moves,
      LeavingServers leaving,
      Supplier<@Nullable ClusterKey> key) {
    this.tokens = new Tokens(coordinator, key);
    this.coordinator = coordinator;
    this.jobs = jobs;
    this.sessions = sessions;
    this.balance = balance;
    this.moves = moves;
    this.cacheClusters = new CacheClusters(coordinator);
    this.volumes = new FileSystemVolumes(coordinator);
    this.membership = new Membership(coordinator);
    this.leaving = leaving;
    this.limits = new ClusterLimits(coordinator);
  }

  /** Handles a request. Fails unless this server leads the coordinator group. */
  public CompletableFuture<CoordinateReply> handle(CoordinateRequest request) {
    Coordinator.Reign reign = coordinator.reign();
    try {
      return reign == null
          ? CompletableFuture.failedFuture(new NotLeaderException(null))
          : handle(reign, request);
    } catch (RefusedException e) {
      return CompletableFuture.failedFuture(e);
    }
  }

  private CompletableFuture<CoordinateReply> handle(
      Coordinator.Reign reign, CoordinateRequest request) throws RefusedException {
    Permits.require(request, coordinator.tables());
    Asker asker = request.getAsker();
    return switch (request.getKindCase()) {
      case GET_ROUTING ->
          coordinator.answer(tables -> routing(tables, request.getGetRouting(), asker));
      case LIST_FS -> coordinator.answer(tables -> list(tables, request.getListFs(), asker));
      case LIST_CLIENTS ->
          coordinator.answer(tables -> clients(reign, tables, request.getListClients(), asker));
      case CREATE_TOKEN -> tokens.create(reign, request.getCreateToken());
      case LIST_TOKENS -> tokens.list();
      case REVOKE_TOKEN -> tokens.revoke(reign, request.getRevokeToken());
      case CREATE_FS -> jobs.create(reign, request.getCreateFs());
      case DELETE_FS -> jobs.delete(reign, request.getDeleteFs().getName());
      case OPEN_SESSION ->
          coordinator.read(tables -> open(reign, tables, request.getOpenSession(), asker));
      case HEARTBEAT ->
          coordinator.answer(tables -> renew(reign, tables, request.getHeartbeat(), asker));
      case CLOSE_SESSION -> close(reign, request.getCloseSession().getSession());
      case SERVER_BEAT -> coordinator.read(tables -> hear(reign, tables, request.getServerBeat()));
      case PUT_CACHE_CLUSTER -> cacheClusters.put(reign, request.getPutCacheCluster());
      case LIST_CACHE_CLUSTERS -> coordinator.answer(CacheClusters::list);
      case REMOVE_CACHE_CLUSTER -> cacheClusters.remove(reign, request.getRemoveCacheCluster());
      case BIND_CACHE_CLUSTER -> cacheClusters.bind(reign, request.getBindCacheCluster());
      case ASSIGN_BLOCK_GROUPS -> volumes.assign(reign, request.getAssignBlockGroups());
      case RELEASE_BLOCK_GROUPS -> volumes.release(reign, request.getReleaseBlockGroups());
      case LIST_BLOCK_GROUPS -> volumes.list(request.getListBlockGroups());
      case PUT_VOLUMES -> volumes.put(reign, request.getPutVolumes());
      case SET_TRASH -> setTrash(reign, request.getSetTrash());
      case SET_BUCKET_KEYS -> jobs.setKeys(reign, request.getSetBucketKeys());
      case SET_BUCKET -> jobs.setBucket(reign, request.getSetBucket());
      case MOVE_REPLICA -> moves.handle(reign, request.getMoveReplica());
      case JOIN_SERVER -> membership.join(reign, request.getJoinServer());
      case REMOVE_SERVER -> membership.remove(reign, request.getRemoveServer());
      case EMPTY_SERVER -> leaving.handle(reign, request.getEmptyServer());
      case BALANCE -> balance.handle(reign, request.getBalance());
      case BALANCE_LIMITS -> limits.handle(reign, request.getBalanceLimits());
      case KIND_NOT_SET ->
          RefusalReply.refused(Refusal.BAD_REQUEST, "this metaserver does not support the request");
    };
  }

  private CoordinateReply routing(CoordinatorTables tables, GetRouting get, Asker asker)
      throws RefusedException {
    Routing.Builder routing = tables.routing();
    if (!get.getFileSystem().isEmpty()) {
      FileSystem fileSystem = tables.requireFileSystem(get.getFileSystem());
      routing.setFileSystem(fileSystem).setCacheKey(tokens.cacheKey(fileSystem, asker));
      CacheCluster shared = tables.cacheCluster(fileSystem.getCacheCluster());
      if (shared != null) {
        routing.setCacheCluster(shared);
      }
    }
    return CoordinateReply.newBuilder().setRouting(routing).build();
  }

  /** Returns the named file system or, without a name, all that the caller's token covers. */
  private static List<FileSystem> named(CoordinatorTables tables, ListFsRequest list, Asker asker)
      throws RefusedException {
    return list.getName().isEmpty()
        ? tables.fileSystems().stream()
            .filter(one -> Grants.covers(asker.getGrant(), one.getId()))
            .toList()
        : List.of(tables.requireFileSystem(list.getName()));
  }

  private static CoordinateReply clients(
      Coordinator.Reign reign, CoordinatorTables tables, ListFsRequest list, Asker asker)
      throws RefusedException {
    CoordinateReply.Builder reply = lease(tables);
    for (FileSystem fileSystem : named(tables, list, asker)) {
      for (Session session : tables.sessionsOf(fileSystem.getId())) {
        reply.addClients(
            reign
                .leases()
                .describe(new SessionId(session.getId()))
                .setSession(session)
                .setFileSystem(fileSystem.getName()));
      }
    }
    return reply.build();
  }

  private static CoordinateReply list(CoordinatorTables tables, ListFsRequest list, Asker asker)
      throws RefusedException {
    CoordinateReply.Builder reply = CoordinateReply.newBuilder();
    for (FileSystem fileSystem : named(tables, list, asker)) {
      reply.addFileSystems(
          FileSystemStatus.newBuilder()
              .setFileSystem(withoutSecrets(fileSystem))
              .addAllSessions(tables.sessionsOf(fileSystem.getId())));
    }
    return reply.setRouting(tables.routing()).build();
  }

  /** Validates a trash retention period, which may be at most ten years. */
  static void requireTrash(int seconds) throws RefusedException {
    if (seconds < 0 || seconds > TRASH_SECONDS_MAX) {
      throw new RefusedException(
          Refusal.BAD_REQUEST,
          "the trash retention period must be 0 to "
              + TRASH_SECONDS_MAX
              + " seconds, not "
              + seconds);
    }
  }

  private CompletableFuture<CoordinateReply> setTrash(
      Coordinator.Reign reign, SetTrashRequest request) throws RefusedException {
    requireTrash(request.getSeconds());
    String name = request.getFileSystem();
    SetTrash.Builder set = SetTrash.newBuilder().setSeconds(request.getSeconds());
    return coordinator.read(
        tables -> {
          set.setFileSystem(tables.requireFileSystem(name).getId());
          return coordinator.change(
              reign,
              CoordinatorChange.newBuilder().setSetTrash(set),
              outcome -> coordinator.tables().noSuchFileSystem(name));
        });
  }

  private static FileSystem withoutSecrets(FileSystem fileSystem) {
    ObjectStoreConfig.Builder store = fileSystem.getObjectStore().toBuilder();
    FileSystem.Builder without =
        fileSystem.toBuilder().setObjectStore(store.clearSecretKey().clearAccessKey());
    if (fileSystem.hasVolumeStorage()) {
      for (Volume.Builder volume : without.getVolumeStorageBuilder().getVolumesBuilderList()) {
        volume.setUri(VolumeUri.shown(volume.getUri()));
      }
    }
    return without.build();
  }

  private CompletableFuture<CoordinateReply> open(
      Coordinator.Reign reign, CoordinatorTables tables, OpenSessionRequest request, Asker asker)
      throws RefusedException {
    String name = request.getFileSystem();
    FileSystem fileSystem = tables.requireFileSystem(name);
    String meant = request.getUuid(); // older clients send no UUID
    if (!meant.isEmpty() && !meant.equals(fileSystem.getUuid())) {
      throw tables.noSuchFileSystem(name);
    }
    ParkedBucket parked = ParkedBucket.of(fileSystem);
    if (parked != null
        // a file system being loaded may have a session: the loader's
        && parked.reason() == ParkedBucket.Reason.RELEASED) {
      throw new RefusedException(Refusal.WRONG_STATE, parked.explain(name));
    }
    OpenSession.Builder open =
        OpenSession.newBuilder()
            .setSession(
                request.getSession().toBuilder()
                    .setFileSystem(fileSystem.getId())
                    .setSince(coordinator.now()))
            .setIdMin(tables.haveEras() ? coordinator.idSeconds() : 0);
    return coordinator.propose(
        reign,
        CoordinatorChange.newBuilder().setOpenSession(open),
        outcome -> {
          switch (outcome.getKind()) {
            case DONE -> {
              SessionId id = new SessionId(outcome.getId());
              reign.leases().begin(id);
              reign.leases().said(id, Client.newBuilder().setAsker(asker).build());
            }
            case NOT_FOUND -> throw coordinator.tables().noSuchFileSystem(name);
            default ->
                throw new RefusedException(
                    Refusal.WRONG_STATE,
                    "file system '" + name + "' is being created or deleted: try again later");
          }
          return lease(tables).setSession(outcome.getId()).build();
        });
  }

  private static CoordinateReply.Builder lease(CoordinatorTables tables) {
    return CoordinateReply.newBuilder()
        .setLeaseMillis(Coordinator.LEASE.toMillis())
        .setRoutingEpoch(tables.cluster().getRoutingEpoch());
  }

  private CoordinateReply renew(
      Coordinator.Reign reign, CoordinatorTables tables, HeartbeatRequest beat, Asker asker)
      throws RefusedException, NotLeaderException {
    boolean live = tables.isLive(beat.getSession());
    if (!reign.equals(coordinator.reign())) { // another leader may have opened the session
      throw new NotLeaderException(null);
    }
    if (!live || !reign.leases().renew(new SessionId(beat.getSession()))) {
      throw new RefusedException(
          Refusal.SESSION_EXPIRED, "session " + beat.getSession() + " has expired");
    }
    reign
        .leases()
        .said(
            new SessionId(beat.getSession()),
            Client.newBuilder()
                .setAsker(asker)
                .setRoutingEpoch(beat.getRoutingEpoch())
                .setStagedBytes(beat.getStagedBytes())
                .build());
    return lease(tables).setClosing(tokens.isDueFor(asker)).build();
  }

  private CompletableFuture<CoordinateReply> close(Coordinator.Reign reign, int session) {
    return coordinator
        .propose(
            reign,
            CoordinatorChange.newBuilder()
                .setCloseSession(CloseSession.newBuilder().setId(session)))
        .thenApply(
            outcome -> {
              reign.leases().end(new SessionId(session));
              sessions.wake();
              return CoordinateReply.getDefaultInstance();
            });
  }

  private CompletableFuture<CoordinateReply> hear(
      Coordinator.Reign reign, CoordinatorTables tables, ServerBeatRequest beat)
      throws RefusedException {
    String theirs = beat.getClusterUuid();
    String ours = tables.cluster().getUuid();
    if (!theirs.isEmpty() && !theirs.equals(ours)) {
      throw new RefusedException(
          Refusal.OTHER_CLUSTER,
          "its data directory belongs to cluster " + theirs + ", but this is cluster " + ours);
    }
    Membership.requireMember(tables, beat.getServer());
    reign.reports().add(beat);
    CompletableFuture<?> listed = tokens.hear(reign, tables, beat);
    if (tables.servers().contains(beat.getServer())) {
      return listed.thenApply(done -> welcome(reign, tables));
    }
    return coordinator.propose(
        reign,
        Membership.register(beat.getServer()),
        outcome -> welcome(reign, coordinator.tables()));
  }

  private static CoordinateReply welcome(Coordinator.Reign reign, CoordinatorTables tables) {
    List<Session> live = tables.sessions();
    return CoordinateReply.newBuilder()
        .setRouting(tables.routing())
        .addAllLiveSessions(live.stream().map(Session::getId).toList())
        .addAllSessionFileSystems(live.stream().map(Session::getFileSystem).toList())
        .addAllReadOnlySessions(
            live.stream().filter(Session::getReadOnly).map(Session::getId).toList())
        .addAllRevokedTokens(Tokens.revoked(tables))
        .addAllFileSystemsInUse(live.stream().map(Session::getFileSystem).distinct().toList())
        .addAllFileSystemTable(tables.fileSystems())
        .addAllLoads(reign.reports().loads())
        .setEras(tables.haveEras())
        .setLeases(tables.without(ServerFeatures.LEASES).isEmpty())
        .addAllSessionsWithoutLeases(
            live.stream().filter(session -> !session.getLeases()).map(Session::getId).toList())
        .setMoveBytesPerSecond(ClusterLimits.of(tables).getMoveBytesPerSecond())
        .build();
  }
}
