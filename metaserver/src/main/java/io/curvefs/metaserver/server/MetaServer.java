package io.curvefs.metaserver.server;

import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.auth.ClusterKeyBootstrap;
import io.curvefs.metaserver.auth.ClusterKeyStore;
import io.curvefs.metaserver.auth.RequestAuthorizer;
import io.curvefs.metaserver.backup.BackupService;
import io.curvefs.metaserver.backup.DataDirectoryRestorer;
import io.curvefs.metaserver.backup.MetadataSnapshot;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.gc.BlockingProposer;
import io.curvefs.metaserver.gc.HoldReader;
import io.curvefs.metaserver.gc.InlineBlockUploader;
import io.curvefs.metaserver.gc.MaintenanceScheduler;
import io.curvefs.metaserver.history.BucketWitness;
import io.curvefs.metaserver.integrity.CheckCoordinator;
import io.curvefs.metaserver.integrity.DamagedReplicas;
import io.curvefs.metaserver.integrity.DurableStateReporter;
import io.curvefs.metaserver.integrity.PeerWitness;
import io.curvefs.metaserver.integrity.ReplicaHealth;
import io.curvefs.metaserver.membership.ClusterJoiner;
import io.curvefs.metaserver.membership.ClusterMap;
import io.curvefs.metaserver.membership.CoordinatorReplicaStarter;
import io.curvefs.metaserver.membership.DamageHandler;
import io.curvefs.metaserver.membership.EmptyReplicaGuard;
import io.curvefs.metaserver.membership.HeartbeatSender;
import io.curvefs.metaserver.membership.HostedGroups;
import io.curvefs.metaserver.membership.KnownServers;
import io.curvefs.metaserver.membership.LeadershipTransfer;
import io.curvefs.metaserver.membership.ReadinessCheck;
import io.curvefs.metaserver.membership.SplitStepHandler;
import io.curvefs.metaserver.node.DataDirectory;
import io.curvefs.metaserver.node.DiskSpace;
import io.curvefs.metaserver.node.MetaServerConfig;
import io.curvefs.metaserver.node.RaftNames;
import io.curvefs.metaserver.node.ServerMetrics;
import io.curvefs.metaserver.raft.RaftAddresses;
import io.curvefs.metaserver.raft.RaftGroupReplica;
import io.curvefs.metaserver.raft.RaftHost;
import io.curvefs.metaserver.service.NamespaceService;
import io.curvefs.metaserver.store.DamagedDataException;
import io.curvefs.metaserver.supply.BlockGroupAcquirer;
import io.curvefs.metaserver.supply.BlockGroupReconciler;
import io.curvefs.metaserver.supply.SpaceBorrower;
import io.curvefs.metaserver.transaction.TransactionDriver;
import io.curvefs.metaserver.transaction.TransactionFinisher;
import io.curvefs.objectstore.SliceCopier;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.HelloReply;
import io.curvefs.proto.HelloRequest;
import io.curvefs.proto.KeyMaterial;
import io.curvefs.proto.ServerInfo;
import io.curvefs.proto.WatchSettingsRequest;
import io.curvefs.runtime.concurrent.RunningWork;
import io.curvefs.runtime.fault.CrashPoint;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.ProtocolVersion;
import io.curvefs.runtime.rpc.ReplyBacklog;
import io.curvefs.runtime.rpc.RpcHandler;
import io.curvefs.runtime.rpc.RpcListener;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.rpc.RpcTransport;
import io.curvefs.runtime.rpc.SettingsWatcher;
import io.curvefs.runtime.time.ClockJumpFilter;
import io.curvefs.runtime.time.Scheduler;
import io.micrometer.core.instrument.MeterRegistry;
import java.io.IOException;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Wires together and runs the components of one metaserver process. */
public final class MetaServer implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(MetaServer.class);
  private static final int CORES = Runtime.getRuntime().availableProcessors();
  private static final int RPC_THREADS = Math.max(2, CORES / 2);
  private static final int READER_THREADS_MIN = 4;
  private static final int PROBE_THREADS = 16;
  private static final int CONTROL_THREADS = 4;
  private static final int WITNESS_THREADS = 16;
  private static final Duration HELLO_TIMEOUT = Duration.ofSeconds(1);

  /** Maximum number of concurrent cross-group transactions. Each mostly waits for the network. */
  private static final int TRANSACTION_THREADS = 64;

  private final ServerResources resources;
  private final MetaServerConfig config;
  private final ServerEnvironment environment;
  private final Scheduler scheduler;
  private final ServerMetrics metrics;
  private @Nullable LeadershipTransfer leadershipTransfer;
  private @Nullable ReadinessCheck readiness;
  private volatile boolean isClosing;

  private MetaServer(
      MetaServerConfig config, MeterRegistry registry, ServerEnvironment environment) {
    this.environment = environment;
    this.scheduler = environment.scheduler();
    this.resources = new ServerResources(scheduler);
    this.config = config;
    this.metrics = new ServerMetrics(registry, config, scheduler);
  }

  /**
   * Starts a metaserver. It serves requests when this returns, and its groups elect their leaders
   * shortly after.
   *
   * @param waiting called if the server is listening but must wait for another server or a token
   *     before this returns
   * @param fatal receives a one-line message for the operator if the server later finds that it
   *     must stop
   * @throws IOException with a one-line description of the problem and the fix
   */
  public static MetaServer start(
      MetaServerConfig config, MeterRegistry registry, Runnable waiting, Consumer<String> fatal)
      throws IOException {
    return start(config, registry, waiting, fatal, ServerEnvironment.SYSTEM);
  }

  /** Like {@link #start(MetaServerConfig, MeterRegistry, Runnable, Consumer)}, for a simulation. */
  public static MetaServer start(
      MetaServerConfig config,
      MeterRegistry registry,
      Runnable waiting,
      Consumer<String> fatal,
      ServerEnvironment environment)
      throws IOException {
    return new MetaServer(config, registry, environment)
        .startOrClose(waiting, fatal, environment.scheduler()::nanoTime);
  }

  /**
   * Like {@link #start(MetaServerConfig, MeterRegistry, Runnable, Consumer)}, for tests that skip
   * the quarantine of freed blocks.
   *
   * @param maintenanceClock the monotonic clock of background work
   */
  public static MetaServer start(
      MetaServerConfig config,
      MeterRegistry registry,
      Runnable waiting,
      Consumer<String> fatal,
      LongSupplier maintenanceClock)
      throws IOException {
    return new MetaServer(config, registry, ServerEnvironment.SYSTEM)
        .startOrClose(waiting, fatal, maintenanceClock);
  }

  private MetaServer startOrClose(
      Runnable waiting, Consumer<String> fatal, LongSupplier maintenanceClock) throws IOException {
    try {
      Consumer<String> unlessClosing =
          message -> {
            if (isClosing) { // closing interrupts tasks, whose file operations then fail
              log.debug("a task failed while the server was stopping: {}", message);
            } else {
              fatal.accept(message);
            }
          };
      start(waiting, unlessClosing, maintenanceClock);
      return this;
    } catch (IOException | RuntimeException | Error e) {
      close();
      throw e;
    }
  }

  private void start(Runnable waiting, Consumer<String> fatal, LongSupplier maintenanceClock)
      throws IOException {
    DataDirectory directory = resources.add(DataDirectory.open(config, scheduler.random()));
    ClusterKeyStore keys = new ClusterKeyStore(directory, config, scheduler, new SecureRandom());
    beginFromBackup(directory, keys);
    if (directory.clusterUuid().isEmpty()) {
      new ClusterKeyBootstrap(config, keys, waiting, scheduler, environment.network()).obtainKey();
    }
    keys.activate();
    RpcTransport rpc = resources.add(environment.network().connect(1, keys.credentials()));
    ScheduledExecutorService timer = resources.add(scheduler.newScheduledPool("timer", 1));
    RaftAddresses raftAddresses = new RaftAddresses();
    KnownServers servers = new KnownServers(directory, raftAddresses, configured());
    ClusterMap map = new ClusterMap(servers::addresses);
    LeaderClient leaders = new LeaderClient(rpc, map::members, timer);
    EmptyReplicaGuard rejoining =
        new EmptyReplicaGuard(() -> self(directory), directory, rpc, leaders);
    ClusterJoiner joiner =
        new ClusterJoiner(
            () -> self(directory), config.join(), directory, servers, rejoining, leaders);
    ClusterJoiner.Handshake handshake = joiner.handshake();
    ServerInfo self = self(directory);
    if (config.peers().size() == 2) {
      checkTwoServerCluster(handshake.isFormed());
    }

    DamagedReplicas damaged = new DamagedReplicas(directory, scheduler);
    damaged.load();
    RaftHost host =
        resources.add(
            openRaft(
                new RaftHost.Config(
                    directory.raftName(),
                    MetaServerConfig.raftAddress(config.listen()),
                    raftAddresses,
                    keys.peerAuthenticator(),
                    directory.raftTag(),
                    directory.logs(),
                    config.blockCacheBytes(),
                    config.writeBufferBytes(),
                    config.raft(),
                    fatal),
                damaged,
                rejoining));
    ReplicaHealth health =
        new ReplicaHealth(
            directory,
            host,
            damaged,
            scheduler,
            resources.newPool("replica-check", 1),
            handshake.replicas());
    health.registerMetrics(metrics);
    metrics.gauge("curvefs.store.block.cache.bytes", host::blockCacheBytes);
    metrics.gauge("curvefs.server.format.version", host::formatVersion);
    Coordinator coordinator = new Coordinator(config.periods().session(), scheduler);
    metrics.gauge("curvefs.sessions", coordinator::sessions);
    ClockJumpFilter clockBounds = new ClockJumpFilter(scheduler, scheduler::nanoTime);
    HostedGroups hosted =
        resources.add(
            new HostedGroups(
                scheduler,
                clockBounds,
                host,
                directory,
                metrics,
                coordinator,
                config.periods(),
                map::mayHaveLeases,
                map::mayHaveEarlierHistory,
                health));
    DamageHandler damageHandler =
        new DamageHandler(hosted, directory, resources.newPool("replica-stop", 1), fatal);
    health.setDamageListener(damageHandler);
    PeerWitness peers = new PeerWitness(directory);
    DurableStateReporter reporter =
        new DurableStateReporter(self, directory, () -> servers.others(self.getId()), rpc, health);
    reporter.recallAtStart(handshake.unresponsive());
    List<HostPort> raftPeers =
        config.peers().entrySet().stream()
            .map(peer -> servers.raftName(peer.getKey(), peer.getValue()))
            .toList();
    CoordinatorReplicaStarter coordinatorStarter =
        new CoordinatorReplicaStarter(joiner, handshake, hosted, raftPeers);
    boolean mustWait = !coordinatorStarter.tryStart();
    for (RaftGroupId known : directory.groups()) { // a non-empty log determines the members
      hosted.ensure(known, directory.isJoining() ? List.of() : raftPeers);
    }

    resources
        .add(scheduler.newScheduledPool("replica-verify", 1))
        .scheduleWithFixedDelay(
            damageHandler::runRound, 0, DamageHandler.ROUND_SECONDS, TimeUnit.SECONDS);

    ReplyBacklog replies = new ReplyBacklog(RPC_THREADS);
    int readerThreads = Math.max(READER_THREADS_MIN, scheduler.cores() / 2);
    ExecutorService readerPool = resources.newPool("reader", readerThreads);
    Executor readers =
        task ->
            readerPool.execute(
                () -> {
                  replies.awaitCapacity();
                  task.run();
                });
    GroupLeaderRouter groupPort = new GroupLeaderRouter(hosted, leaders, readers);
    TransactionFinisher finisher = new TransactionFinisher(scheduler, groupPort);
    TransactionDriver transactions = new TransactionDriver(map, groupPort, finisher, scheduler);
    HeartbeatSender heartbeats =
        new HeartbeatSender(
            self,
            directory,
            leaders,
            servers,
            map,
            hosted,
            this::diskSpace,
            rejoining,
            maintenanceClock,
            host,
            keys,
            fatal);
    CoordinatorBlockGroupClient blockGroups = new CoordinatorBlockGroupClient(leaders);
    SpaceBorrower loans =
        new SpaceBorrower(new RpcBlockLoanClient(scheduler, map, groupPort), scheduler);
    BlockGroupAcquirer supply = new BlockGroupAcquirer(blockGroups, loans, scheduler::nanoTime);
    ExecutorService checkers = resources.newPool("space-check", 1);
    NamespaceService namespace =
        new NamespaceService(
            map,
            heartbeats,
            transactions,
            readers,
            checkers,
            resources.newPool("transaction", TRANSACTION_THREADS),
            supply,
            timer);

    BucketClientCache buckets =
        resources.add(new BucketClientCache(environment, directory::clusterUuid));
    BucketWitness witness =
        new BucketWitness(
            new WitnessSources(buckets, heartbeats, map, leaders),
            scheduler,
            resources.add(scheduler.newElasticPool("bucket-witness", WITNESS_THREADS)),
            evidence -> fatal.accept(rollbackAdvice(evidence, directory)));
    coordinator.setSessionFloor(witness::sessionFloor);
    HistoryGuard history = new HistoryGuard(hosted, map, witness);
    RunningWork work = new RunningWork();
    CoordinatorJobs coordinatorJobs =
        new CoordinatorJobs(
            environment,
            resources,
            work,
            coordinator,
            groupPort,
            buckets,
            witness,
            new MetadataSnapshot.Source(rpc, leaders),
            firstGroups(),
            keys,
            metrics);
    MaintenanceScheduler maintenance =
        resources.add(
            new MaintenanceScheduler(
                hosted::all,
                // An unreadable row may refer to any object or volume block, so none is freed.
                () -> health.servesDamaged() ? Map.of() : map.activeFileSystems(),
                map::isInUse,
                finisher,
                work,
                new CurrentBuckets(row -> buckets.ofOwned(witness.verified(row)), map, work),
                row ->
                    buckets.forDeletion(
                        witness.verified(row),
                        () -> {
                          BlockingProposer.await(
                              scheduler, RaftGroupId.COORDINATOR, heartbeats.refresh());
                          return map.fileSystem(row.getId());
                        }),
                new SliceCopier(scheduler, resources.add(scheduler.newCachedPool("slice-copy"))),
                groupPort,
                HoldReader.of(leaders),
                heartbeats::isLive,
                new BlockGroupReconciler(blockGroups),
                loans,
                scheduler,
                clockBounds,
                maintenanceClock,
                resources.add(scheduler.newScheduledPool("deleter", 8))));

    DiskReserve reserve =
        new DiskReserve(() -> environment.disk().of(config.dataDirectory()).freeBytes());
    reserve.refresh();
    metrics.gauge("curvefs.server.disk.free.bytes", reserve::free);
    ScheduledExecutorService diskThread =
        resources.add(scheduler.newScheduledPool("disk-reserve", 1));

    ScheduledExecutorService uploadThread =
        resources.add(scheduler.newScheduledPool("inline-upload", 1));
    InlineBlockUploader uploader =
        new InlineBlockUploader(
            hosted::all,
            map::activeFileSystems,
            new CurrentBuckets(buckets::forInlineBlocks, map, work),
            reserve::isFull,
            maintenanceClock,
            uploadThread);
    uploadThread.scheduleWithFixedDelay(
        uploader::runRound, 0, InlineBlockUploader.ROUND_MILLIS, TimeUnit.MILLISECONDS);
    BackupService backups =
        resources.add(
            new BackupService(
                self,
                hosted::raft,
                readers,
                scheduler::nanoTime,
                scheduler.newScheduledPool("backup", 1)));
    ExecutorService probes = resources.newPool("raft-probe", PROBE_THREADS);
    ExecutorService control = resources.newPool("control", CONTROL_THREADS);
    HelloRequest whoIs = HelloRequest.getDefaultInstance();
    LeadershipTransfer leadershipTransfer =
        new LeadershipTransfer(
            scheduler,
            self,
            map::servers,
            hosted::rafts,
            server -> rpc.call(server, RpcMethod.HELLO, whoIs, HelloReply.class, HELLO_TIMEOUT));
    diskThread.scheduleWithFixedDelay(
        () -> reserve.refresh(leadershipTransfer::transferAllFromFullDisk), 1, 1, TimeUnit.SECONDS);
    CheckCoordinator checks =
        new CheckCoordinator(
            self.getId(),
            health,
            group -> map.allMembers(group, directory.founders()),
            server ->
                rpc.call(
                    LeaderClient.address(server),
                    RpcMethod.HELLO,
                    whoIs,
                    HelloReply.class,
                    HELLO_TIMEOUT),
            leaders);
    SplitStepHandler splitSteps =
        new SplitStepHandler(hosted, finisher, resources.newPool("split", 1));
    RpcHandler dispatcher =
        new RequestDispatcher(
            hosted::find,
            group -> map.splits().isRetired(group),
            namespace,
            uploader,
            coordinatorJobs.service(),
            backups,
            steer ->
                steer.hasCheck()
                    ? checks.start(hosted.raft(new RaftGroupId(steer.getGroup())), steer.getCheck())
                    : SplitStepHandler.isStep(steer)
                        ? splitSteps.handle(steer)
                        : leadershipTransfer.handle(steer),
            health,
            history,
            group -> leader(hosted.raft(group), servers, leaders.cachedLeader(group)),
            reserve,
            request -> {
              if (request.getRecall() || request.hasDurable()) {
                return witness(request, self, directory, peers);
              }
              recordPeerAddress(request, directory, servers);
              return HelloReply.newBuilder()
                  .setClusterUuid(directory.clusterUuid())
                  .setServer(self)
                  .addAllGroups(hosted.withEntries())
                  .setSupportsBackup(true)
                  .setRaftTag(directory.raftTag())
                  .addAllServers(servers.all())
                  .addAllReplicas(
                      hosted.rafts().stream()
                          .map(one -> HostedGroups.replica(one).build())
                          .toList())
                  .addAllIntegrity(health.all())
                  .setShuttingDown(leadershipTransfer.isShuttingDown())
                  .setDiskFull(reserve.isFull())
                  .build();
            },
            directory::clusterUuid,
            metrics,
            scheduler,
            ids ->
                RaftPortConnectivity.unreachable(
                    environment.raftPorts(),
                    servers.others(self.getId()).stream()
                        .filter(server -> ids.contains(server.getId()))
                        .toList(),
                    probes),
            readers,
            control);
    RpcListener listener =
        resources.add(
            environment
                .network()
                .listen(
                    config.listen(),
                    RPC_THREADS,
                    new RequestAuthorizer(keys, heartbeats, scheduler, control, dispatcher),
                    replies,
                    metrics::recordOverload));
    listener.reportProgressTo(coordinator::recordProgress);
    reporter.start(resources.add(scheduler.newScheduledPool("peer-witness", 1)), peers::save);
    coordinatorJobs.start();
    maintenance.start();
    WatchSettingsRequest watch = WatchSettingsRequest.newBuilder().setServer(self.getId()).build();
    SettingsWatcher settings =
        new SettingsWatcher(
            leaders,
            () -> Optional.of(CoordinateRequest.newBuilder().setWatchSettings(watch)),
            () -> heartbeats.refresh().thenCompose(refreshed -> work.outdatedWorkEnded()),
            timer);
    ScheduledExecutorService beat = resources.add(scheduler.newScheduledPool("beat", 1));
    Runnable startHeartbeats =
        () -> {
          heartbeats.start(
              beat,
              () -> {
                history.startComparing();
                hosted.retire(map.splits().retired(), backups::hasViewOf);
                servers
                    .refused()
                    .forEach(
                        server ->
                            rpc.call(
                                    LeaderClient.address(server),
                                    RpcMethod.HELLO,
                                    whoIs,
                                    HelloReply.class,
                                    HELLO_TIMEOUT)
                                .thenAccept(hello -> servers.recheck(hello.getServer())));
                checks.runRound();
                damaged.expire(reserve.free());
              });
          settings.start();
        };
    if (mustWait) { // heartbeats join the cluster, and start the data groups
      coordinatorStarter.retry(beat, startHeartbeats, fatal);
    } else {
      startHeartbeats.run();
    }
    this.leadershipTransfer = leadershipTransfer;
    this.readiness = new ReadinessCheck(config.id(), map, hosted);
    CrashPoint.armed()
        .ifPresent(where -> log.warn("fault injection: this metaserver will crash at {}", where));
    log.info("metaserver {} listens on {}", config.id(), config.listen());
  }

  private static String rollbackAdvice(String evidence, DataDirectory directory) {
    return ("%s, as after the restore of a disk snapshot. If you still have the newer disk, start"
            + " from it. To accept the loss of the later changes, run 'curvefs cluster rebuild"
            + " --data-dir %s'; see 'Rolling back the metadata' in docs/operating/backup.md")
        .formatted(evidence, directory.root());
  }

  /** Handles {@code HelloRequest.recall} and {@code durable}. */
  private static HelloReply witness(
      HelloRequest request, ServerInfo self, DataDirectory directory, PeerWitness peers) {
    HelloReply.Builder reply = HelloReply.newBuilder().setServer(self);
    if (request.hasServer() && request.getClusterUuid().equals(directory.clusterUuid())) {
      if (request.getRecall()) {
        reply.setRecalled(peers.recall(request.getServer().getId()));
      } else {
        peers.remember(request.getServer().getId(), request.getDurable());
      }
    }
    return reply.build();
  }

  /** Opens the Raft logs, and replaces them with empty ones if they are damaged. */
  private RaftHost openRaft(
      RaftHost.Config raft, DamagedReplicas damaged, EmptyReplicaGuard rejoining)
      throws IOException {
    damaged.verifyUnreadableLogs();
    try {
      return environment.raftHosts().open(raft);
    } catch (DamagedDataException e) {
      damaged.onLogsDamaged(e, rejoining::othersCommit);
      return environment.raftHosts().open(raft);
    }
  }

  /**
   * Rejects a new cluster of two servers. Earlier versions allowed that, so an existing one only
   * gets a warning.
   */
  private static void checkTwoServerCluster(boolean isFormed) throws IOException {
    String why =
        "--peers lists two metaservers: if either is down, nothing can be read or"
            + " written, so two are less available than one";
    if (!isFormed) {
      throw new IOException(why + ". Use one, or three to survive the loss of one");
    }
    log.warn("{}. Three would survive the loss of one", why);
  }

  /** Initializes the server from a backup or a rebuild, if there was one since the last start. */
  private void beginFromBackup(DataDirectory directory, ClusterKeyStore keys) throws IOException {
    TreeMap<Integer, HostPort> servers = new TreeMap<>();
    Optional<String> rebuilt = DataDirectoryRestorer.rebuiltTag(config.dataDirectory());
    if (rebuilt.isPresent()) {
      directory.beginRebuilt(rebuilt.get());
      servers.put(config.id().value(), directory.raftName());
    } else {
      config
          .peers()
          .forEach((id, address) -> servers.put(id.value(), RaftNames.ofInitialServer(address)));
    }
    String cluster = DataDirectoryRestorer.adopt(config.dataDirectory(), directory::group, servers);
    if (cluster != null) {
      Optional<KeyMaterial> key = DataDirectoryRestorer.key(config.dataDirectory());
      if (key.isPresent() && rebuilt.isEmpty()) { // a survivor has its own key
        keys.store(ClusterKeyStore.enforcedKey(key.get()));
      }
      directory.joined(cluster);
      directory.markUsed();
      DataDirectoryRestorer.finishAdoption(config.dataDirectory());
      log.info(
          "this metaserver is starting from a {} of cluster {}",
          rebuilt.isPresent() ? "rebuild" : "backup",
          cluster);
    }
  }

  /** Returns the address at which other servers reach this one. */
  private HostPort address() {
    return Objects.requireNonNull(config.peers().get(config.id()), "checked by the configuration");
  }

  /** Returns the metaserver addresses given at startup. */
  private List<HostPort> configured() {
    return Stream.concat(config.join().stream(), config.peers().values().stream()).toList();
  }

  private ServerInfo self(DataDirectory directory) {
    return ServerInfo.newBuilder()
        .setId(config.id().value())
        .setHost(address().host())
        .setPort(config.listen().port())
        .setRaftName(directory.raftName().toString())
        .setProtocol(ProtocolVersion.CURRENT)
        .setDirectory(directory.uuid())
        .setZone(config.zone())
        .build();
  }

  /** Records the address that another server of the cluster reports in its hello request. */
  private void recordPeerAddress(
      HelloRequest request, DataDirectory directory, KnownServers servers) {
    if (request.hasServer()
        && request.getServer().getId() != config.id().value()
        && !request.getClusterUuid().isEmpty()
        && request.getClusterUuid().equals(directory.clusterUuid())) {
      servers.recordSelfReport(request.getServer());
    }
  }

  private List<GroupInfo> firstGroups() {
    List<Integer> servers = config.peers().keySet().stream().map(ServerId::value).sorted().toList();
    return IntStream.rangeClosed(1, config.dataGroups())
        .mapToObj(id -> GroupInfo.newBuilder().setId(id).addAllServers(servers).build())
        .toList();
  }

  /**
   * Returns a group's leader, as far as this server knows.
   *
   * @param group the local replica, or null if there is none
   * @param lastResponder the server that last served this server's requests to the group
   */
  private static Optional<ServerInfo> leader(
      @Nullable RaftGroupReplica<?> group, KnownServers servers, Optional<HostPort> lastResponder) {
    return group == null
        ? lastResponder.map(MetaServer::at)
        : group
            .leader()
            .map(
                name ->
                    servers.byRaftName(name).orElseGet(() -> at(RaftNames.initialAddress(name))));
  }

  private static ServerInfo at(HostPort address) {
    return ServerInfo.newBuilder().setHost(address.host()).setPort(address.port()).build();
  }

  /** Returns zeros for a failing disk, which the code that writes to it reports. */
  private DiskSpace diskSpace() {
    try {
      return environment.disk().of(config.dataDirectory());
    } catch (IOException e) {
      return new DiskSpace(0, 0);
    }
  }

  /** See {@link ReadinessCheck#problem}. */
  public Optional<String> readinessProblem() {
    return Objects.requireNonNull(readiness, "set by start").problem();
  }

  /**
   * Transfers the leadership of this server's groups to other servers where possible, so that
   * clients do not wait for elections when it stops. Call before {@link #close}. Takes a few
   * seconds at most.
   */
  public void transferLeadership() {
    if (leadershipTransfer != null) {
      leadershipTransfer.transferAllForShutdown();
    }
  }

  @Override
  public void close() {
    isClosing = true;
    // first, because metric readers outlive the server and would read the resources closed below
    metrics.close();
    resources.close();
  }
}
