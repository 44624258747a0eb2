package io.curvefs.metaserver.coordinator;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.coordinator.backup.BucketBackupJob;
import io.curvefs.metaserver.coordinator.backup.HoldService;
import io.curvefs.metaserver.coordinator.backup.ViewService;
import io.curvefs.metaserver.coordinator.filesystem.BucketRequestHandler;
import io.curvefs.metaserver.coordinator.filesystem.CacheClusterRequestHandler;
import io.curvefs.metaserver.coordinator.filesystem.CoordinatorJobRunner;
import io.curvefs.metaserver.coordinator.filesystem.FileSystemRequestHandler;
import io.curvefs.metaserver.coordinator.filesystem.FileSystemSecrets;
import io.curvefs.metaserver.coordinator.filesystem.ImportSourceRequestHandler;
import io.curvefs.metaserver.coordinator.filesystem.SiteRequestHandler;
import io.curvefs.metaserver.coordinator.filesystem.SmallWritesJob;
import io.curvefs.metaserver.coordinator.filesystem.SmallWritesRequestHandler;
import io.curvefs.metaserver.coordinator.filesystem.StorageKeyGuard;
import io.curvefs.metaserver.coordinator.filesystem.VolumeRequestHandler;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.membership.BalanceLimitsHandler;
import io.curvefs.metaserver.coordinator.membership.BalanceStepExecutor;
import io.curvefs.metaserver.coordinator.membership.FormatRaiser;
import io.curvefs.metaserver.coordinator.membership.GroupSplitter;
import io.curvefs.metaserver.coordinator.membership.ReplicaMover;
import io.curvefs.metaserver.coordinator.membership.ServerDrainer;
import io.curvefs.metaserver.coordinator.membership.ServerJoinLeaveHandler;
import io.curvefs.metaserver.coordinator.session.SessionExpiryJob;
import io.curvefs.metaserver.coordinator.session.SessionOwnership;
import io.curvefs.metaserver.coordinator.session.SessionRequestHandler;
import io.curvefs.metaserver.coordinator.session.SettingsRequestHandler;
import io.curvefs.metaserver.coordinator.session.WriteBackEnabler;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.metaserver.coordinator.token.KeyRotationHandler;
import io.curvefs.metaserver.coordinator.token.TokenService;
import io.curvefs.proto.CacheCluster;
import io.curvefs.proto.CallerIdentity;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.proto.GetRouting;
import io.curvefs.proto.ListFsRequest;
import io.curvefs.proto.Routing;
import io.curvefs.proto.ServerHeartbeatRequest;
import io.curvefs.proto.Session;
import io.curvefs.runtime.auth.ClusterKey;
import io.curvefs.runtime.auth.GrantChecks;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.rpc.UnnumberedPeers;
import io.curvefs.slice.FormatVersion;
import io.curvefs.slice.Sites;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Handles requests to the coordinator from clients, administrators and servers. Non-blocking.
 * Thread-safe.
 */
public final class CoordinatorService {

  private final Coordinator coordinator;
  private final CoordinatorJobRunner jobs;
  private final FileSystemRequestHandler fileSystems;
  private final BucketRequestHandler buckets;
  private final SessionRequestHandler sessions;
  private final BalanceStepExecutor balance;
  private final BucketBackupJob backups;
  private final ReplicaMover moves;
  private final GroupSplitter splits;
  private final CacheClusterRequestHandler cacheClusters;
  private final SiteRequestHandler sites;
  private final SettingsRequestHandler settings;
  private final VolumeRequestHandler volumes;
  private final HoldService holds;
  private final ViewService views;
  private final ImportSourceRequestHandler sources;
  private final ServerJoinLeaveHandler membership;
  private final ServerDrainer leaving;
  private final BalanceLimitsHandler limits;
  private final FormatRaiser format;
  private final TokenService tokens;
  private final KeyRotationHandler rotation;
  private final SmallWritesRequestHandler smallWrites;

  /**
   * Creates the service.
   *
   * @param key supplies the key that signs tokens, or null if authentication is disabled
   */
  public CoordinatorService(
      Coordinator coordinator,
      CoordinatorJobRunner jobs,
      SessionExpiryJob expiry,
      SmallWritesJob smallWrites,
      WriteBackEnabler writeBack,
      BalanceStepExecutor balance,
      BucketBackupJob backups,
      ReplicaMover moves,
      GroupSplitter splits,
      ServerDrainer leaving,
      ViewService views,
      Supplier<@Nullable ClusterKey> key) {
    this.tokens = new TokenService(coordinator, key);
    this.rotation = new KeyRotationHandler(coordinator, tokens);
    this.coordinator = coordinator;
    this.jobs = jobs;
    this.fileSystems = new FileSystemRequestHandler(coordinator, jobs);
    this.buckets = new BucketRequestHandler(coordinator, jobs);
    this.smallWrites = new SmallWritesRequestHandler(coordinator, smallWrites);
    this.sessions =
        new SessionRequestHandler(coordinator, expiry, this.smallWrites, writeBack, tokens);
    this.balance = balance;
    this.backups = backups;
    this.moves = moves;
    this.splits = splits;
    this.cacheClusters = new CacheClusterRequestHandler(coordinator);
    this.sites = new SiteRequestHandler(coordinator);
    this.settings = new SettingsRequestHandler(coordinator);
    this.volumes = new VolumeRequestHandler(coordinator);
    this.holds = new HoldService(coordinator);
    this.sources = new ImportSourceRequestHandler(coordinator);
    this.membership = new ServerJoinLeaveHandler(coordinator);
    this.leaving = leaving;
    this.views = views;
    this.format = new FormatRaiser(coordinator, FormatVersion.CURRENT);
    this.limits = new BalanceLimitsHandler(coordinator);
  }

  /** Handles a request. Fails unless this server leads the coordinator group. */
  public CompletableFuture<CoordinateReply> handle(CoordinateRequest request) {
    LeaderTerm leaderTerm = coordinator.leaderTerm();
    if (leaderTerm == null) {
      return CompletableFuture.failedFuture(new NotLeaderException(null));
    }
    CompletableFuture<?> raise = format.raiseIfDue(leaderTerm);
    if (raise != null) {
      return raise.thenCompose(raised -> handle(request));
    }
    try {
      return handle(leaderTerm, request);
    } catch (ErrorCodeException e) {
      return CompletableFuture.failedFuture(e);
    }
  }

  private CompletableFuture<CoordinateReply> handle(
      LeaderTerm leaderTerm, CoordinateRequest request) throws ErrorCodeException {
    CoordinatorAccessPolicy.require(request, coordinator.tables());
    CallerIdentity caller = request.getCaller();
    StorageKeyGuard keys = new StorageKeyGuard(coordinator, jobs, request);
    return switch (request.getKindCase()) {
      case GET_ROUTING ->
          coordinator.query(
              latest ->
                  coordinator.atOneInstant(
                      tables -> routing(tables, request.getGetRouting(), caller)));
      case LIST_FS ->
          coordinator.query(tables -> list(leaderTerm, tables, request.getListFs(), caller));
      case LIST_CLIENTS ->
          coordinator.query(
              tables ->
                  sessions.clients(
                      leaderTerm,
                      tables,
                      selectFileSystems(tables, request.getListClients().getName(), caller)));
      case RANK_JOBS ->
          coordinator.query(
              tables ->
                  SessionRequestHandler.rankJobs(
                      leaderTerm,
                      tables,
                      selectFileSystems(tables, request.getRankJobs().getFileSystem(), caller),
                      request.getRankJobs()));
      case CREATE_TOKEN ->
          keys.createToken(() -> tokens.create(leaderTerm, request.getCreateToken(), caller));
      case RECORD_KEY -> rotation.recordKey(leaderTerm, caller);
      case END_GRACE -> rotation.endGrace(leaderTerm);
      case LIST_TOKENS -> tokens.list();
      case REVOKE_TOKEN -> tokens.revoke(leaderTerm, request.getRevokeToken());
      case CREATE_FS -> fileSystems.create(leaderTerm, request.getCreateFs(), keys);
      case DELETE_FS -> {
        String name = request.getDeleteFs().getName();
        backups.requireNoLaterHistory(coordinator.tables().fileSystem(name));
        yield fileSystems.delete(leaderTerm, name);
      }
      case OPEN_SESSION ->
          coordinator.read(
              tables -> sessions.open(leaderTerm, tables, request.getOpenSession(), caller));
      case HEARTBEAT -> {
        ownership(leaderTerm, coordinator.tables())
            .require(caller, request.getHeartbeat().getSession());
        yield sessions.heartbeat(leaderTerm, request.getHeartbeat(), caller);
      }
      case CLOSE_SESSION -> {
        ownership(leaderTerm, coordinator.tables())
            .require(caller, request.getCloseSession().getSession());
        yield sessions.close(leaderTerm, request.getCloseSession());
      }
      case REPORT_LOST_HISTORY ->
          coordinator.read(
              tables -> sessions.recordLostHistory(tables, request.getReportLostHistory()));
      case SERVER_HEARTBEAT ->
          coordinator.read(
              tables -> handleServerHeartbeat(leaderTerm, tables, request.getServerHeartbeat()));
      case WATCH_SETTINGS -> {
        ownership(leaderTerm, coordinator.tables())
            .require(caller, request.getWatchSettings().getSession());
        yield settings.watch(leaderTerm, request.getWatchSettings());
      }
      case CONFIRM_SETTINGS ->
          coordinator.query(
              tables -> settings.confirm(leaderTerm, tables, request.getConfirmSettings()));
      case PUT_CACHE_CLUSTER -> cacheClusters.put(leaderTerm, request.getPutCacheCluster());
      case LIST_CACHE_CLUSTERS -> coordinator.query(CacheClusterRequestHandler::list);
      case REMOVE_CACHE_CLUSTER ->
          cacheClusters.remove(leaderTerm, request.getRemoveCacheCluster());
      case BIND_CACHE_CLUSTER -> cacheClusters.bind(leaderTerm, request.getBindCacheCluster());
      case PUT_SITE -> sites.put(leaderTerm, request.getPutSite(), keys);
      case REMOVE_SITE -> sites.remove(leaderTerm, request.getRemoveSite());
      case LIST_SITES ->
          coordinator.query(
              tables ->
                  SiteRequestHandler.list(
                      leaderTerm,
                      tables,
                      selectFileSystems(tables, request.getListSites().getName(), caller)));
      case ASSIGN_BLOCK_GROUPS -> volumes.assign(leaderTerm, request.getAssignBlockGroups());
      case RELEASE_BLOCK_GROUPS -> volumes.release(leaderTerm, request.getReleaseBlockGroups());
      case LIST_BLOCK_GROUPS -> volumes.list(request.getListBlockGroups());
      case PUT_VOLUMES -> volumes.put(leaderTerm, request.getPutVolumes());
      case CHANGE_HOLDS -> holds.change(leaderTerm, request.getChangeHolds());
      case RENEW_HOLD ->
          holds.renew(
              leaderTerm, request.getRenewHold().getFileSystem(), request.getRenewHold().getId());
      case GET_HOLDS -> coordinator.query(tables -> HoldService.get(tables, request.getGetHolds()));
      case SET_TRASH -> fileSystems.setTrash(leaderTerm, request.getSetTrash());
      case ENABLE_OWNER_QUOTAS ->
          fileSystems.enableOwnerQuotas(leaderTerm, request.getEnableOwnerQuotas());
      case SET_WRITEBACK_RETENTION ->
          fileSystems.setWritebackRetention(leaderTerm, request.getSetWritebackRetention());
      case ENABLE_SNAPSHOT_LIMITS, ENABLE_WRITE_INTENTS, ENABLE_LINK_LISTS -> // for 0.9
          CompletableFuture.completedFuture(CoordinateReply.getDefaultInstance());
      case SET_BACKUP_INTERVAL -> backups.setInterval(leaderTerm, request.getSetBackupInterval());
      case BACK_UP_NOW ->
          coordinator.query(tables -> backups.backUpNow(tables, request.getBackUpNow()));
      case FIND_BACKUPS ->
          coordinator.read(
              tables -> backups.findSameName(tables.requireFileSystem(request.getFindBackups())));
      case CHECK_OLD_VERSIONS ->
          coordinator.read(
              tables ->
                  backups.checkOldVersions(
                      tables.requireFileSystem(request.getCheckOldVersions())));
      case SET_BUCKET_KEYS -> buckets.setKeys(leaderTerm, request.getSetBucketKeys(), keys);
      case SET_READ_ONLY_KEYS ->
          buckets.setReadOnlyKeys(leaderTerm, request.getSetReadOnlyKeys(), keys);
      case SET_BUCKET ->
          coordinator.read(
              tables -> {
                smallWrites.requireDrainedForRelease(tables, request.getSetBucket());
                return buckets.setBucket(leaderTerm, request.getSetBucket(), keys);
              });
      case SET_SMALL_WRITES ->
          coordinator.read(
              tables -> smallWrites.set(leaderTerm, tables, request.getSetSmallWrites()));
      case PUT_SOURCE -> sources.put(leaderTerm, request.getPutSource(), caller.getGrant(), keys);
      case REMOVE_SOURCE -> sources.remove(leaderTerm, request.getRemoveSource());
      case MOVE_SOURCES ->
          sources.move(leaderTerm, request.getMoveSources(), caller.getGrant(), keys);
      case VIEW -> views.handle(leaderTerm, request.getView());
      case MOVE_REPLICA -> moves.handle(leaderTerm, request.getMoveReplica());
      case SPLIT_GROUP -> splits.handle(leaderTerm, request.getSplitGroup());
      case JOIN_SERVER -> membership.join(leaderTerm, request.getJoinServer());
      case REMOVE_SERVER -> membership.remove(leaderTerm, request.getRemoveServer());
      case DRAIN_SERVER -> leaving.handle(leaderTerm, request.getDrainServer());
      case BALANCE -> balance.handle(leaderTerm, request.getBalance());
      case BALANCE_LIMITS -> limits.handle(leaderTerm, request.getBalanceLimits());
      case KIND_NOT_SET ->
          RpcErrors.failedWith(
              ErrorCode.BAD_REQUEST, "this metaserver does not support the request");
    };
  }

  private SessionOwnership ownership(LeaderTerm leaderTerm, CoordinatorTables tables) {
    return new SessionOwnership(leaderTerm.leases(), tables, coordinator.now().getSeconds());
  }

  private CoordinateReply routing(CoordinatorTables tables, GetRouting get, CallerIdentity caller)
      throws ErrorCodeException {
    Routing.Builder routing = tables.routing();
    if (!get.getFileSystem().isEmpty()) {
      FileSystem fileSystem = tables.requireFileSystem(get.getFileSystem());
      routing.setFileSystem(FileSystemSecrets.visibleTo(caller.getGrant(), fileSystem));
      tokens.addCacheKey(routing, tables, fileSystem, caller);
      CacheCluster shared = tables.cacheCluster(Sites.cacheCluster(fileSystem, get.getSite()));
      if (shared != null) {
        routing.setCacheCluster(shared);
      }
    }
    return CoordinateReply.newBuilder().setRouting(routing).build();
  }

  /** Returns the named file system or, without a name, all that the caller's token covers. */
  private static List<FileSystem> selectFileSystems(
      CoordinatorTables tables, String name, CallerIdentity caller) throws ErrorCodeException {
    return name.isEmpty()
        ? tables.fileSystems().stream()
            .filter(one -> GrantChecks.covers(caller.getGrant(), one.getId()))
            .toList()
        : List.of(tables.requireFileSystem(name));
  }

  private CoordinateReply list(
      Coordinator.LeaderTerm leaderTerm,
      CoordinatorTables tables,
      ListFsRequest list,
      CallerIdentity caller)
      throws ErrorCodeException {
    CoordinateReply.Builder reply = CoordinateReply.newBuilder();
    for (FileSystem fileSystem : selectFileSystems(tables, list.getName(), caller)) {
      FileSystemStatus.Builder status = FileSystemStatus.newBuilder();
      backups.status(fileSystem).ifPresent(status::setBackup);
      reply.addFileSystems(
          status
              .setFileSystem(FileSystemSecrets.redacted(fileSystem))
              .addAllSessions(
                  tables.sessionsOf(fileSystem.getId()).stream()
                      .map(leaderTerm.leases()::withCurrentWorker)
                      .toList()));
    }
    return reply.setRouting(tables.routing()).build();
  }

  private CompletableFuture<CoordinateReply> handleServerHeartbeat(
      LeaderTerm leaderTerm, CoordinatorTables tables, ServerHeartbeatRequest heartbeat)
      throws ErrorCodeException {
    String theirs = heartbeat.getClusterUuid();
    String ours = tables.cluster().getUuid();
    if (!theirs.isEmpty() && !theirs.equals(ours)) {
      throw new ErrorCodeException(
          ErrorCode.OTHER_CLUSTER,
          "its data directory belongs to cluster " + theirs + ", but this is cluster " + ours);
    }
    ServerJoinLeaveHandler.requireMember(tables, heartbeat.getServer());
    FormatRaiser.requireSupportedBy(heartbeat.getServer(), tables);
    leaderTerm.reports().add(heartbeat);
    holds.expire(leaderTerm, tables);
    CompletableFuture<?> listed =
        CompletableFuture.allOf(
            tokens.registerServerToken(leaderTerm, tables, heartbeat),
            rotation.endGraceIfDue(leaderTerm, tables));
    if (tables.servers().contains(heartbeat.getServer())) {
      return listed.thenApply(done -> heartbeatResponse(leaderTerm));
    }
    return coordinator.propose(
        leaderTerm,
        ServerJoinLeaveHandler.register(heartbeat.getServer()),
        outcome -> heartbeatResponse(leaderTerm));
  }

  private CoordinateReply heartbeatResponse(LeaderTerm leaderTerm) {
    return coordinator.atOneInstant(tables -> heartbeatResponse(leaderTerm, tables));
  }

  private CoordinateReply heartbeatResponse(LeaderTerm leaderTerm, CoordinatorTables tables) {
    List<Session> live = tables.sessions();
    List<Session> readOnly = live.stream().filter(Session::getReadOnly).toList();
    return KeyRotationHandler.withStatus(
            UnnumberedPeers.withFlags(CoordinateReply.newBuilder()), tables)
        .setRouting(tables.routing())
        .addAllLiveSessions(live.stream().map(Session::getId).toList())
        .addAllSessionFileSystems(live.stream().map(Session::getFileSystem).toList())
        .addAllReadOnlySessions(readOnly.stream().map(Session::getId).toList())
        .addAllSessionOwners(readOnly.stream().map(ownership(leaderTerm, tables)::owners).toList())
        .addAllRevokedTokens(TokenService.revoked(tables))
        .addAllFileSystemsInUse(live.stream().map(Session::getFileSystem).distinct().toList())
        .addAllFileSystemTable(tables.fileSystems())
        .addAllLoads(leaderTerm.reports().loads())
        .setJournals(leaderTerm.leases().journals(live))
        .addAllSessionsWithoutLeases(
            live.stream().filter(session -> !session.getLeases()).map(Session::getId).toList())
        .setMoveBytesPerSecond(BalanceLimitsHandler.of(tables).getMoveBytesPerSecond())
        .build();
  }
}
