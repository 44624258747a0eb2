package io.curvefs.client.meta.session;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.MetadataCachePolicy;
import io.curvefs.client.meta.lease.KernelNameTracker;
import io.curvefs.client.meta.lease.MetadataReadLeaseTracker;
import io.curvefs.client.state.MountState;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.GroupSplits;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.id.SliceId;
import io.curvefs.proto.CacheServer;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.GetRouting;
import io.curvefs.proto.JobLoadReport;
import io.curvefs.proto.MountCacheReport;
import io.curvefs.proto.MountTroubles;
import io.curvefs.proto.Routing;
import io.curvefs.proto.Session;
import io.curvefs.proto.SiteReads;
import io.curvefs.proto.WatchSettingsRequest;
import io.curvefs.runtime.concurrent.RunningWork;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.ClusterIdTag;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.Network;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.rpc.RpcTransport;
import io.curvefs.runtime.rpc.SettingsWatcher;
import io.curvefs.runtime.time.HostClock;
import io.curvefs.runtime.time.Scheduler;
import io.micrometer.core.instrument.MeterRegistry;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * A connection to the metaserver cluster: owns the session, the routing table and the leases, and
 * creates the clients that send requests through them. Each request goes to the leader of its Raft
 * group, is retried across leader changes, and completes within the operation timeout. Caches no
 * metadata. Thread-safe.
 */
public final class MetaClient implements AutoCloseable {

  /** A connection stays on one thread, so more threads than metaservers would be idle. */
  private static final int IO_THREADS =
      Math.max(1, Math.min(8, Runtime.getRuntime().availableProcessors() / 4));

  private static final int DELEGATION_THREADS = 16;
  private static final int QUOTA_THREADS = 16;

  private static final Duration LOST_HISTORY_REPORT_PERIOD = Duration.ofSeconds(10);

  private final ClientCredentials credentials;
  private final RpcTransport rpc;
  private final ScheduledExecutorService timer;
  private final MountRoutingTable routes;
  private final MemcachedMembership cacheServers = new MemcachedMembership();
  private final ClusterClock clock;
  private final SessionRpcClient sessionRpc;
  private final SessionKeeper sessions;
  private final OpenFileReporter reporter;
  private final KernelNameTracker kernelNames;
  private final MetadataReadLeaseTracker leases;

  /** Null if this client does not use leases. */
  private final @Nullable MetadataLeaseRenewer leaseRenewer;

  private final SeenHistory seenHistory;
  private final LeaderClient leaders;
  private final MetadataReader reads;
  private final MutationSender mutations;
  private final OpenFileClient opens;
  private final MappedFileClient mappedFiles;
  private final WatchClient watches;
  private final SentNotices sentNotices = new SentNotices(this);
  private final PendingWriteClient pendingWrites;
  private final InheritedMutations inheritedMutations;
  private final InheritedLocks inheritedLocks = new InheritedLocks();
  private final LockReclaimer reclaimer;
  private final ExecutorService delegationReturns;
  private final ExecutorService quotaRefreshes;
  private final BlockReservationClient space;
  private final ViewConnection views;
  private final Duration operationTimeout;
  private final MountState state;
  private final Scheduler scheduler;
  private final RunningWork runningWork = new RunningWork();
  private final SettingsWatcher settings;
  private final List<Supplier<CompletableFuture<?>>> settingsListeners =
      new CopyOnWriteArrayList<>();
  private volatile Runnable restoreListener = () -> {};

  /** Identifies the latest restore that {@link #restoreListener} need not be told about. */
  private volatile long restoredMillis;

  private MetaClient(
      List<HostPort> servers,
      String fileSystem,
      Session description,
      MetaOptions options,
      Scheduler scheduler,
      Network network,
      MeterRegistry registry,
      MountState state) {
    this.state = state;
    this.scheduler = scheduler;
    this.leases = new MetadataReadLeaseTracker(scheduler::bootNanos);
    this.reclaimer = new LockReclaimer(scheduler);
    this.delegationReturns = scheduler.newElasticPool("lock-returns", DELEGATION_THREADS);
    this.quotaRefreshes = scheduler.newElasticPool("quota-refresh", QUOTA_THREADS);
    this.credentials = ClientCredentials.of(options.tokensOrDefault(), fileSystem);
    this.rpc = network.connect(IO_THREADS, credentials);
    this.timer = scheduler.newScheduledPool("meta-timer", 1);
    this.routes = new MountRoutingTable(servers);
    this.clock = new ClusterClock(scheduler, new ServerTimeClient(rpc, routes)::ask);
    this.seenHistory = new SeenHistory(state, this::onHistoryLost);
    RpcTransport checked = new HistoryCheckingTransport(rpc, seenHistory, this::fetchRouting);
    this.leaders =
        new LeaderClient(
            new PollSharingTransport(checked, timer), routes::members, routes::has, timer);
    MetaRequestMetrics requests = new MetaRequestMetrics(scheduler, registry);
    OpenFileTracker openFiles = new OpenFileTracker(state);
    this.kernelNames =
        new KernelNameTracker(
            scheduler::bootNanos,
            Math.max(options.knownFiles() / 2, MetaOptions.KNOWN_FILES),
            state.origin() != MountState.Origin.MOUNT);
    boolean isWatcher = new MetadataCachePolicy(options).watchesOpenFiles();
    this.reporter =
        new OpenFileReporter(
            leaders, routes, openFiles, requests, leases, kernelNames, isWatcher, state);
    this.sessionRpc =
        new SessionRpcClient(
            leaders,
            clock,
            routes,
            requests,
            fileSystem,
            description.toBuilder().setLeases(options.leases()).setFollowsSplits(true).build(),
            state);
    this.sessions =
        new SessionKeeper(
            leaders.scheduler(),
            sessionRpc,
            routes,
            cacheServers,
            new MountTokenAcquirer(network, credentials, routes, timer),
            fileSystem,
            this::onHeartbeat,
            state);
    SplitFollower follower =
        new SplitFollower(leaders, routes, sessions::refreshRoutingAsync, this::use);
    this.watches = new WatchClient(this, routes, openFiles, reporter, sessions);
    this.leaseRenewer =
        options.leases()
            ? new MetadataLeaseRenewer(
                leases, leaders, routes, follower, reporter, openFiles, sessions, watches, timer)
            : null;
    this.operationTimeout = options.operationMax();
    this.inheritedMutations = new InheritedMutations(state, sessions, routes, openFiles);
    this.mutations =
        new MutationSender(
            leaders,
            clock,
            follower,
            routes,
            requests,
            sessions,
            leases,
            kernelNames,
            this::use,
            operationTimeout,
            state,
            inheritedMutations,
            sentNotices,
            description.getHost());
    this.reads =
        new MetadataReader(
            leaders, follower, routes, requests, leases, leaseRenewer, operationTimeout);
    this.opens =
        new OpenFileClient(routes, sessions, openFiles, reporter, reads, mutations, this::use);
    this.mappedFiles = new MappedFileClient(this, routes);
    this.pendingWrites = new PendingWriteClient(this, sessions, sessionRpc);
    this.space = new BlockReservationClient(this, openFiles, sessions);
    this.views = new ViewConnection(rpc, leaders, routes, timer);
    this.settings = new SettingsWatcher(leaders, this::watchRequest, this::applySettings, timer);
    routes.setSplitListener(
        new MountRoutingTable.SplitListener() {
          @Override
          public void beforeUse(GroupSplits splits) {
            // A report to a child confirms that no lease of the parent is used any more.
            splits.retired().forEach(parent -> leases.release(parent, Long.MAX_VALUE));
          }

          @Override
          public void afterUpdate(GroupSplits splits) {
            useSuccessorsOf(reporter.groupsInUse());
            mappedFiles.pollCurrentGroups();
          }
        });
  }

  private CompletableFuture<CoordinateReply> fetchRouting() {
    return leaders.coordinate(
        CoordinateRequest.newBuilder()
            .setCluster(ClusterIdTag.of(cluster()))
            .setGetRouting(GetRouting.newBuilder().setFileSystem(fileSystem().getName())),
        LeaderClient.ATTEMPT_TIMEOUT);
  }

  /** Returns the cause and the fix if all requests fail until the next mount. Never waits. */
  public Optional<String> permanentFailure() {
    return seenHistory.isLost()
        ? Optional.of(SeenHistory.LOST_MESSAGE)
        : sessions.permanentFailure();
  }

  private void onHistoryLost() {
    leases.invalidateAll();
    sessions.heartbeatNow(); // its failure ends the waits for a session
    schedule(Duration.ZERO, this::reportLostHistory);
  }

  /** Repeats the report, because the coordinator's leader keeps it only in memory. */
  private void reportLostHistory() {
    sessionRpc.reportLostHistory(Deadline.in(scheduler, LOST_HISTORY_REPORT_PERIOD));
    schedule(LOST_HISTORY_REPORT_PERIOD, this::reportLostHistory);
  }

  /** Both children of a split inherit the session, and wait for its report. */
  private void useSuccessorsOf(List<RaftGroupId> groups) {
    groups.forEach(group -> routes.splits().successorsOf(group).forEach(this::use));
  }

  /**
   * Looks up a file system and registers a session with its cluster.
   *
   * @param servers addresses of metaservers, at least one
   * @param description describes the mount; its id and file system are filled in
   * @throws ErrorCodeException NO_SUCH_FILE_SYSTEM, or UNREACHABLE if the connect timeout expires
   */
  public static MetaClient connect(
      List<HostPort> servers,
      String fileSystem,
      Session description,
      MetaOptions options,
      Duration connectTimeout,
      Scheduler scheduler,
      Network network,
      MeterRegistry registry)
      throws ErrorCodeException {
    return connect(
        servers,
        fileSystem,
        description,
        options,
        connectTimeout,
        scheduler,
        network,
        registry,
        MountState.inMemory());
  }

  /** Connects for a mount whose worker may have predecessors and successors. */
  public static MetaClient connect(
      List<HostPort> servers,
      String fileSystem,
      Session description,
      MetaOptions options,
      Duration connectTimeout,
      Scheduler scheduler,
      Network network,
      MeterRegistry registry,
      MountState state)
      throws ErrorCodeException {
    MetaClient client =
        new MetaClient(
            servers, fileSystem, description, options, scheduler, network, registry, state);
    boolean connected = false;
    try {
      client.sessions.start(Deadline.in(scheduler, connectTimeout), options.operationMax());
      client.recordAuthentication();
      client.measureClock();
      client.restoredMillis = client.fileSystem().getRestoredMillis();
      if (state.origin() != MountState.Origin.MOUNT) {
        client.resume();
      }
      client.settings.start();
      connected = true;
      return client;
    } finally {
      if (!connected && state.origin() == MountState.Origin.MOUNT) {
        client.close();
      } else if (!connected) {
        client.detach();
      }
    }
  }

  /** The first measurement also opens connections, so a second one refines a correction. */
  private void measureClock() throws ErrorCodeException {
    if (RpcFutures.await(scheduler, clock.measure())) {
      RpcFutures.await(scheduler, clock.measure());
    }
  }

  /** Continues where the previous worker stopped. Nothing may be cached or changed before. */
  private void resume() throws ErrorCodeException {
    inheritedMutations.resolve(mutations, reporter::markUsed);
    // Their leaders may be waiting for a report, or for the acknowledgement of a recall.
    useSuccessorsOf(reporter.groupsEverUsed());
    inheritedLocks.restore(this);
    sessions.heartbeatNow();
  }

  /** Whether the current FUSE request is resent, and an earlier worker has applied its mutation. */
  public boolean isAlreadyApplied() {
    return inheritedMutations.isApplied();
  }

  /** Returns the locks of earlier workers to the first caller, and none to later callers. */
  public List<LockedFile> takeInheritedLocks() {
    return inheritedLocks.take();
  }

  private void recordAuthentication() {
    if (isAuthenticated()) {
      state.markAuthenticated();
    }
  }

  private void onHeartbeat(SessionKeeper.ClientSession session) {
    recordAuthentication(); // 'cluster enable-auth' gives a running mount its token
    clock.measureIfDue();
    long latest = fileSystem().getRestoredMillis();
    if (latest != restoredMillis) {
      restoredMillis = latest;
      restoreListener.run();
    }
    reclaimer.start(session.id, mutations, routes);
    reporter.report(session);
  }

  private Optional<CoordinateRequest.Builder> watchRequest() {
    return Optional.ofNullable(sessions.currentNow())
        .map(
            session ->
                CoordinateRequest.newBuilder()
                    .setCluster(ClusterIdTag.of(routes.cluster()))
                    .setWatchSettings(
                        WatchSettingsRequest.newBuilder().setSession(session.id.value())));
  }

  private CompletableFuture<?> applySettings() {
    return sessions
        .refreshRoutingAsync()
        .whenComplete(
            (refreshed, failure) -> {
              if (failure != null && RpcErrors.isAuthFailure(RpcErrors.unwrap(failure))) {
                leases.invalidateAll(); // the token is revoked, so no file may open from the cache
              }
            })
        .thenCompose(
            refreshed ->
                CompletableFuture.allOf(
                    settingsListeners.stream()
                        .map(Supplier::get)
                        .toArray(CompletableFuture<?>[]::new)))
        .thenCompose(applied -> runningWork.outdatedWorkEnded());
  }

  /** Returns the work that this client awaits before it confirms a change of settings. */
  public RunningWork runningWork() {
    return runningWork;
  }

  /** Adds a step that applies changed settings before they are confirmed. It must not block. */
  public void onSettings(Supplier<CompletableFuture<?>> listener) {
    settingsListeners.add(listener);
  }

  /**
   * Sets the listener for a restore or rebuild of the cluster. It runs on the session thread before
   * the first new session is used, and must not wait for a request.
   */
  public void onRestore(Runnable listener) {
    restoreListener = listener;
  }

  /** Returns the state that survives this process. */
  public MountState state() {
    return state;
  }

  public MetadataReadLeaseTracker leases() {
    return leases;
  }

  /** Returns the names that the kernel may use without a lookup. */
  public KernelNameTracker kernelNames() {
    return kernelNames;
  }

  /** Registers a cache for as long as this client exists, unless it uses no leases. */
  public void addLeaseListener(MetadataReadLeaseTracker.LeaseListener listener) {
    if (leaseRenewer != null) {
      leases.addListener(listener);
    }
  }

  /** Returns the source of time, threads and waits for everything that uses this client. */
  public Scheduler scheduler() {
    return scheduler;
  }

  /** Returns the clock for choosing and judging file times; see {@link ClusterClock}. */
  public HostClock clock() {
    return clock;
  }

  /** Runs a short task after a delay, unless this client is closed by then. */
  public void schedule(Duration delay, Runnable task) {
    try {
      timer.schedule(task, delay.toNanos(), TimeUnit.NANOSECONDS);
    } catch (RejectedExecutionException e) {
      // already closed
    }
  }

  /** Returns about how many mounts use the same metaservers; 0 if that is unknown. */
  public int peers() {
    return leaseRenewer == null ? 0 : leaseRenewer.leaseHolders();
  }

  /** Returns the threads that return lock delegations. */
  public Executor delegationReturns() {
    return delegationReturns;
  }

  /** Returns the threads that fetch the usage of quotas, with at most one task for each quota. */
  public Executor quotaRefreshes() {
    return quotaRefreshes;
  }

  public LockReclaimer reclaimer() {
    return reclaimer;
  }

  /** Returns the age of the last heartbeat that the coordinator acknowledged. Never waits. */
  public double heartbeatAgeSeconds() {
    return sessions.heartbeatAgeSeconds();
  }

  /** Returns the round-trip time to the coordinator; 0 until the first heartbeat. */
  public double roundTripSeconds() {
    return sessions.roundTripSeconds();
  }

  /** Whether there is a session whose lease is certain to be valid now. */
  public boolean hasSession() {
    return sessions.currentNow() != null;
  }

  /** Whether the current session has assigned this slice id. Never waits. */
  public boolean isCurrentSessionOf(SliceId slice) {
    SessionKeeper.ClientSession session = sessions.currentNow();
    return session != null && SliceId.of(session.id, 1).writer() == slice.writer();
  }

  /**
   * Returns the last received description of the file system, including the settings for accessing
   * its bucket.
   */
  public FileSystem fileSystem() {
    return routes.fileSystem();
  }

  /** Returns the last received routing, which contains secrets. */
  public Routing routing() {
    return routes.current();
  }

  /** Returns all data groups of the file system. */
  public List<RaftGroupId> groups() {
    return routes.groups();
  }

  /** Returns the Raft group that stores an inode and allocates its blocks. */
  public RaftGroupId groupOf(InodeId inode) throws ErrorCodeException {
    return routes.groupOf(inode);
  }

  /**
   * Runs work that sends requests about several inodes or about whole groups, and runs it again if
   * one of its groups has been split. The work must call {@link #groups} or {@link #groupOf}
   * itself.
   */
  @CanIgnoreReturnValue
  public <T, E extends IOException> T retryAfterSplit(RoutedCall<T, E> call)
      throws E, ErrorCodeException {
    return routes.retryAfterSplit(call);
  }

  /** Returns the routing for work that continues in the successors of a split group. */
  public RoutingSource routingSource() {
    return routes.source();
  }

  /** Returns the splits in the last received routing. */
  public GroupSplits splits() {
    return routes.splits();
  }

  /** Returns the UUID of the file system's cluster. */
  public String cluster() {
    return routes.cluster();
  }

  /**
   * Fetches the current description of the file system. {@link #fileSystem} lags by a few seconds.
   */
  public FileSystem latestFileSystem() throws ErrorCodeException {
    return sessionRpc.latestRouting(Deadline.in(scheduler, operationTimeout)).getFileSystem();
  }

  /** Updates {@link #fileSystem} now, instead of after the next heartbeat. */
  public void refreshFileSystem() throws ErrorCodeException {
    routes.refresh();
  }

  /**
   * Sets the listener for the memcached servers that the file system's mounts share, replacing any
   * previous listener. It is called immediately with the current list, which is empty if there are
   * no servers, and again after each change by {@code curvefs cachecluster}. Calls are made in
   * order on the session thread, so the listener must return within a few seconds.
   */
  public void onCacheServers(Consumer<List<CacheServer>> listener) {
    cacheServers.listen(listener);
  }

  /**
   * Like {@link #onCacheServers}, for the key that encrypts memcached values. Called once
   * authentication is enabled, and whenever the key changes.
   */
  public void onCacheKey(Consumer<byte[]> listener) {
    cacheServers.listenForKey(listener);
  }

  /** Whether only the holders of one read-only token have this mount's cache key. */
  public boolean hasCacheKeyOfReadOnlyToken() {
    return routes.current().getCacheKeyGrant().getReadOnly();
  }

  /**
   * Sets the source of the write-back journal size reported in each heartbeat. The supplier must
   * not block.
   */
  public void reportJournalBytes(LongSupplier bytes) {
    sessionRpc.reportJournalBytes(bytes);
  }

  /** Sets the source of the job loads reported in each heartbeat. The supplier must not block. */
  public void reportJobLoads(Supplier<JobLoadReport> loads) {
    sessionRpc.reportJobLoads(loads);
  }

  /** Sets the source of the cache report in each heartbeat. The supplier must not block. */
  public void reportCaches(Supplier<MountCacheReport> report) {
    sessionRpc.reportCaches(report);
  }

  /** Sets the source of the troubles in each heartbeat. The supplier must not block. */
  public void reportTroubles(Supplier<MountTroubles> report) {
    sessionRpc.reportTroubles(report);
  }

  /** Returns why a request to the metaservers had to be retried lately, with the fix. */
  public Optional<String> retryCause() {
    return leaders.retryCause();
  }

  /** Sets the source of the counters that are added to the site's. The supplier must not block. */
  public void reportSiteReads(Supplier<SiteReads> counters) {
    sessionRpc.reportSiteReads(counters);
  }

  /** Returns the host name in this client's sessions. */
  public String host() {
    return sessionRpc.description().getHost();
  }

  /** Asks the coordinator for the ids of this file system's sessions. */
  public Set<Integer> liveSessions() throws ErrorCodeException {
    CoordinateRequest.Builder request = CoordinateRequest.newBuilder();
    request.getListClientsBuilder().setName(fileSystem().getName());
    return coordinate(request).getClientsList().stream()
        .map(client -> client.getSession().getId())
        .collect(Collectors.toSet());
  }

  /** Sends a request to the coordinator. */
  @CanIgnoreReturnValue
  public CoordinateReply coordinate(CoordinateRequest.Builder request) throws ErrorCodeException {
    request.setCluster(ClusterIdTag.of(cluster()));
    return RpcFutures.await(scheduler, leaders.coordinate(request, Duration.ofMinutes(1)));
  }

  public MetadataReader reads() {
    return reads;
  }

  public MutationSender mutations() {
    return mutations;
  }

  public OpenFileClient opens() {
    return opens;
  }

  public MappedFileClient mappedFiles() {
    return mappedFiles;
  }

  public WatchClient watches() {
    return watches;
  }

  public SentNotices sentNotices() {
    return sentNotices;
  }

  /** See {@link MetadataLeaseRenewer#use}. Requires leases. */
  CompletableFuture<Boolean> firstLeaseAttempt(RaftGroupId group) {
    return Objects.requireNonNull(leaseRenewer).use(group);
  }

  public PendingWriteClient pendingWrites() {
    return pendingWrites;
  }

  /** Returns the client for the space requests of mounts that use volumes. */
  public BlockReservationClient space() {
    return space;
  }

  public ViewConnection views() {
    return views;
  }

  /** Returns the id of a current session, which forms the upper half of new slice ids. */
  public SessionId session() throws ErrorCodeException {
    return sessions.current(Deadline.in(scheduler, operationTimeout)).id;
  }

  /** Returns the session for the slice ids of one cycle of the mount's slice counter. */
  public SessionId sliceSession(long cycle) throws ErrorCodeException {
    SessionId own = session();
    return cycle == 0
        ? own
        : sessions.sliceSession(cycle, Deadline.in(scheduler, operationTimeout));
  }

  /**
   * Sends a heartbeat now, to receive the coordinator's updates without waiting for the next one.
   */
  public void heartbeatNow() {
    sessions.heartbeatNow();
  }

  /**
   * Marks a group as used before it admits the session. From then on, each new leader of the group
   * waits for this session's report.
   */
  public void use(RaftGroupId group) {
    if (leaseRenewer != null) {
      leaseRenewer.use(group);
    } else {
      reporter.markUsed(group);
    }
  }

  /**
   * Closes this client but leaves its session to a successor, as the death of the process would.
   */
  public void detach() {
    sessions.detach();
    close();
  }

  /** Whether the cluster has accepted a token of this client. */
  public boolean isAuthenticated() {
    return credentials.isBoundToCluster();
  }

  @Override
  public void close() {
    if (leaseRenewer != null) {
      leaseRenewer.close();
    }
    reclaimer.close();
    mappedFiles.close();
    watches.close();
    delegationReturns.shutdownNow();
    quotaRefreshes.shutdown(); // queued refreshes must run, because callers wait for them
    sessions.close();
    timer.shutdownNow();
    rpc.close();
  }
}
