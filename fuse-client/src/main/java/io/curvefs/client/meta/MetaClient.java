package io.curvefs.client.meta;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.MutationSender.MutationCall;
import io.curvefs.client.meta.MutationSender.MutationResult;
import io.curvefs.client.meta.lease.KernelNameTracker;
import io.curvefs.client.meta.lease.LeaseClock;
import io.curvefs.client.meta.lease.MetadataReadLeaseTracker;
import io.curvefs.client.state.MountState;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.CacheServer;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.GetChunks;
import io.curvefs.proto.GetFiles;
import io.curvefs.proto.GetInodes;
import io.curvefs.proto.GetLocks;
import io.curvefs.proto.GetXattr;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ListDirectory;
import io.curvefs.proto.ListXattrs;
import io.curvefs.proto.Lookup;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Open;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Session;
import io.curvefs.runtime.auth.TokenSource;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.RpcClient;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.time.WallClock;
import io.micrometer.core.instrument.MeterRegistry;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * The client for the metaserver cluster. Routes each call to the leader of the relevant Raft group,
 * retries it across leader changes, and completes it within the operation timeout. Caches no
 * metadata and keeps only the session state. Thread-safe.
 */
public final class MetaClient implements AutoCloseable {
  /** The maximum number of entries in one page of a listing. */
  public static final int LIST_PAGE = 2048;

  private static final int INODES_PER_REQUEST = 1000;

  /** A connection stays on one thread, so more threads than metaservers would be idle. */
  private static final int IO_THREADS =
      Math.max(1, Math.min(8, Runtime.getRuntime().availableProcessors() / 4));

  private final RpcClient rpc;
  private final ScheduledExecutorService timer;
  private final LeaderClient leaders;
  private final MountRoutingTable routes;
  private final MemcachedMembership cacheServers = new MemcachedMembership();
  private final MetaRequestMetrics requests;
  private final SessionKeeper sessions;
  private final OpenFileTracker openFiles;
  private final OpenFileReporter reporter;
  private final KernelNameTracker kernelNames;
  private final MetadataReadLeaseTracker leases = new MetadataReadLeaseTracker(LeaseClock::nanos);

  /** Null if this client does not use leases. */
  private final @Nullable MetadataLeaseRenewer leaseRenewer;

  private final MutationSender mutations;
  private final InheritedMutations inheritedMutations;
  private final InheritedLocks inheritedLocks = new InheritedLocks();
  private final LockReclaimer reclaimer = new LockReclaimer();
  private final BlockReservationClient space;
  private final TrashClient trash;
  private final QuotaClient quotas;
  private final Duration operationTimeout;
  private final MountState state;

  private MetaClient(
      List<HostPort> servers,
      String fileSystem,
      Session description,
      MetaOptions options,
      WallClock clock,
      MeterRegistry registry,
      MountState state) {
    this.state = state;
    ClientCredentials credentials =
        ClientCredentials.of(
            Objects.requireNonNullElse(options.tokens(), TokenSource.of(null)), fileSystem);
    this.rpc = new RpcClient(IO_THREADS, credentials);
    this.timer =
        Executors.newSingleThreadScheduledExecutor(new DefaultThreadFactory("meta-timer", true));
    this.routes = new MountRoutingTable(servers);
    this.leaders = new LeaderClient(rpc, routes::members, timer);
    this.requests = new MetaRequestMetrics(registry);
    this.openFiles = new OpenFileTracker(state);
    this.kernelNames =
        new KernelNameTracker(
            LeaseClock::nanos,
            Math.max(options.knownFiles() / 2, MetaOptions.KNOWN_FILES),
            state.origin() != MountState.Origin.MOUNT);
    this.reporter =
        new OpenFileReporter(leaders, routes, openFiles, requests, leases, kernelNames, state);
    this.sessions =
        new SessionKeeper(
            leaders,
            routes,
            cacheServers,
            requests,
            new MountTokenAcquirer(credentials, routes, timer),
            fileSystem,
            description.toBuilder().setLeases(options.leases()).build(),
            this::onHeartbeat,
            Executors.newSingleThreadScheduledExecutor(
                new DefaultThreadFactory("meta-session", true)),
            state);
    this.leaseRenewer =
        options.leases()
            ? new MetadataLeaseRenewer(leases, leaders, reporter, openFiles, sessions, timer)
            : null;
    this.operationTimeout = options.operationMax();
    this.inheritedMutations = new InheritedMutations(state, sessions, openFiles);
    this.mutations =
        new MutationSender(
            leaders,
            routes,
            requests,
            sessions,
            leases,
            this::use,
            clock,
            operationTimeout,
            state,
            inheritedMutations);
    this.space = new BlockReservationClient(this, openFiles, sessions);
    this.trash = new TrashClient(this);
    this.quotas = new QuotaClient(this);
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
      WallClock clock,
      MeterRegistry registry)
      throws ErrorCodeException {
    return connect(
        servers,
        fileSystem,
        description,
        options,
        connectTimeout,
        clock,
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
      WallClock clock,
      MeterRegistry registry,
      MountState state)
      throws ErrorCodeException {
    MetaClient client =
        new MetaClient(servers, fileSystem, description, options, clock, registry, state);
    boolean connected = false;
    try {
      client.sessions.start(Deadline.in(connectTimeout), options.operationMax());
      if (state.origin() != MountState.Origin.MOUNT) {
        client.resume();
      }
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

  /** Continues where the previous worker stopped. Nothing may be cached or changed before. */
  private void resume() throws ErrorCodeException {
    inheritedMutations.resolve(mutations);
    // Their leaders may be waiting for a report, or for the acknowledgement of a recall.
    reporter.groupsEverUsed().forEach(this::use);
    inheritedLocks.restore(this);
    sessions.heartbeatNow();
  }

  InheritedMutations inheritedMutations() {
    return inheritedMutations;
  }

  InheritedLocks inheritedLocks() {
    return inheritedLocks;
  }

  private void onHeartbeat(SessionKeeper.ClientSession session) {
    reclaimer.start(session.id, mutations, routes);
    reporter.report(session);
  }

  /** Returns the state that survives this process. */
  public MountState state() {
    return state;
  }

  MetadataReadLeaseTracker leases() {
    return leases;
  }

  /** Returns null unless all metaservers wait for the names that kernels cache. */
  @Nullable KernelNameTracker kernelNames() {
    return routes.current().getKernelNames() ? kernelNames : null;
  }

  /** Registers a cache for as long as this client exists, unless it uses no leases. */
  void addLeaseListener(MetadataReadLeaseTracker.LeaseListener listener) {
    if (leaseRenewer != null) {
      leases.addListener(listener);
    }
  }

  LockReclaimer reclaimer() {
    return reclaimer;
  }

  Duration operationTimeout() {
    return operationTimeout;
  }

  /** Whether there is a session whose lease is certain to be valid now. */
  public boolean hasSession() {
    return sessions.currentNow() != null;
  }

  /**
   * Returns the last received description of the file system, including the settings for accessing
   * its bucket.
   */
  public FileSystem fileSystem() {
    return routes.fileSystem();
  }

  /** Whether all metaservers understand {@code MutateRequest.attributes}. */
  boolean supportsAttributesInCommits() {
    return routes.current().getAttributesWithCommits();
  }

  /** Whether all metaservers support locks, ACLs, quotas, preallocation and shared objects. */
  public boolean supportsExtendedFeatures() {
    return routes.current().getOneHost();
  }

  /** Whether all metaservers understand the requests of {@link BatchClient}. */
  public boolean supportsBatches() {
    return routes.current().getBatches();
  }

  /** Whether all metaservers support imported files. */
  public boolean supportsImports() {
    return routes.current().getImports();
  }

  /** Returns all data groups of the file system. */
  public List<RaftGroupId> groups() {
    return routes.groups();
  }

  /** Returns the Raft group that stores an inode and allocates its blocks. */
  public RaftGroupId groupOf(InodeId inode) throws ErrorCodeException {
    return routes.groupOf(inode);
  }

  /** Returns the UUID of the file system's cluster. */
  public String cluster() {
    return routes.cluster();
  }

  /**
   * Fetches the current description of the file system. {@link #fileSystem} lags by a few seconds.
   */
  public FileSystem latestFileSystem() throws ErrorCodeException {
    return sessions.latestRouting(deadline()).getFileSystem();
  }

  /** Updates {@link #fileSystem} now, instead of after the next heartbeat. */
  public void refreshFileSystem() throws ErrorCodeException {
    routes.refresh();
  }

  /**
   * Sets the listener for the memcached servers that the file system's mounts share, replacing any
   * previous listener. It is called immediately with the current list, which is empty if there are
   * no servers, and again a few seconds after each change by {@code curvefs cachecluster}. Calls
   * are made in order on the heartbeat thread, so the listener must return within a few seconds.
   */
  public void onCacheServers(Consumer<List<CacheServer>> listener) {
    cacheServers.listen(listener);
  }

  /**
   * Like {@link #onCacheServers}, for the key that signs memcached values. Called once
   * authentication is enabled.
   */
  public void onCacheKey(Consumer<byte[]> listener) {
    cacheServers.listenForKey(listener);
  }

  /**
   * Sets the source of the write-back journal size reported in each heartbeat. The supplier must
   * not block.
   */
  public void reportJournalBytes(LongSupplier bytes) {
    sessions.reportJournalBytes(bytes);
  }

  /** Returns the client for the space requests of mounts that use volumes. */
  public BlockReservationClient space() {
    return space;
  }

  /** Returns the client for the trash, which retains removed files for a limited time. */
  public TrashClient trash() {
    return trash;
  }

  public QuotaClient quotas() {
    return quotas;
  }

  /** Returns the id of a current session, which forms the upper half of new slice ids. */
  public SessionId session() throws ErrorCodeException {
    return sessions.current(deadline()).id;
  }

  private Deadline deadline() {
    return Deadline.in(operationTimeout);
  }

  /** Reports closed files now instead of with the next heartbeat. */
  public void reportOpensNow() {
    try {
      reporter.report(sessions.current(Deadline.in(Duration.ofMillis(1))));
    } catch (ErrorCodeException e) {
      // There is no session now; the next session sends the report.
    }
  }

  /**
   * Sends a heartbeat now, to receive the coordinator's updates without waiting for the next one.
   */
  void heartbeatNow() {
    sessions.heartbeatNow();
  }

  /**
   * Marks a group as used before it admits the session. From then on, each new leader of the group
   * waits for this session's report.
   */
  void use(RaftGroupId group) {
    if (leaseRenewer != null) {
      leaseRenewer.use(group);
    } else {
      reporter.markUsed(group);
    }
  }

  // ---- reading ----

  ReadReply read(InodeId where, ReadRequest.Builder request) throws ErrorCodeException {
    return read(routes.groupOf(where), request, 0);
  }

  ReadReply read(RaftGroupId group, ReadRequest.Builder request, int session)
      throws ErrorCodeException {
    return RpcFutures.await(send(group, request, session));
  }

  CompletableFuture<ReadReply> send(RaftGroupId group, ReadRequest.Builder request, int session) {
    return send(group, request, session, deadline());
  }

  CompletableFuture<ReadReply> send(
      RaftGroupId group, ReadRequest.Builder request, int session, Deadline deadline) {
    request.setTarget(routes.target(group, session));
    return requests.send(
        request.getKindCase(),
        () -> leaders.call(group, RpcMethod.READ, request.build(), ReadReply.class, deadline));
  }

  /**
   * A read response, parts of which may be cached under a lease.
   *
   * @param notLeased the inodes that the lease does not cover
   */
  record ReadResponse(
      ReadReply reply, MetadataReadLeaseTracker.@Nullable LeaseStamp stamp, Set<Long> notLeased) {
    static ReadResponse unleased(ReadReply reply) {
      return new ReadResponse(reply, null, Set.of());
    }

    /**
     * Returns the stamp that validates the response for an inode and its directory entries, or null
     * if no lease covers the inode.
     */
    MetadataReadLeaseTracker.@Nullable LeaseStamp leased(InodeId inode) {
      return reply.getLease() == 0 || notLeased.contains(inode.value()) ? null : stamp;
    }

    /** Pairs the attributes of an inode in this response with their lease stamp. */
    FetchedAttributes fetched(Inode inode) {
      Attributes attributes = Attributes.of(inode);
      return new FetchedAttributes(attributes, leased(attributes.id()));
    }
  }

  private CompletableFuture<ReadResponse> readLeased(
      RaftGroupId group, ReadRequest.Builder request, int session, Deadline deadline) {
    if (leaseRenewer != null) {
      leaseRenewer.use(group);
    }
    MetadataReadLeaseTracker.LeaseStamp stamp = leases.stamp(group);
    return send(group, request.setLease(stamp.lease()), session, deadline)
        .thenApply(
            reply -> new ReadResponse(reply, stamp, new HashSet<>(reply.getNotLeasedList())));
  }

  private ReadResponse readLeased(InodeId where, ReadRequest.Builder request)
      throws ErrorCodeException {
    return RpcFutures.await(readLeased(routes.groupOf(where), request, 0, deadline()));
  }

  /**
   * Looks up a name. The response contains the dentry, and also the inode if it is stored in the
   * directory's Raft group. If the name does not exist it contains neither; older metaservers fail
   * with ENOENT instead.
   *
   * @param withChunks whether to ask for the first chunks of a file too
   */
  ReadResponse lookup(InodeId parent, ByteString name, boolean withChunks)
      throws ErrorCodeException {
    return readLeased(
        parent,
        ReadRequest.newBuilder()
            .setLookup(
                Lookup.newBuilder()
                    .setParent(parent.value())
                    .setName(name)
                    .setMayBeAbsent(true)
                    .setWithChunks(withChunks)));
  }

  /**
   * Fetched attributes with their lease stamp.
   *
   * @param leased see {@link ReadResponse#leased}
   */
  record FetchedAttributes(
      Attributes attributes, MetadataReadLeaseTracker.@Nullable LeaseStamp leased) {}

  Map<RaftGroupId, List<Long>> byGroup(Collection<InodeId> ids) throws ErrorCodeException {
    Map<RaftGroupId, List<Long>> byGroup = new HashMap<>();
    for (InodeId id : ids) {
      byGroup.computeIfAbsent(routes.groupOf(id), g -> new ArrayList<>()).add(id.value());
    }
    return byGroup;
  }

  /**
   * Fetches the attributes of the given inodes, skipping those that do not exist. Sends one request
   * per Raft group.
   */
  List<FetchedAttributes> inodes(Collection<InodeId> ids) throws ErrorCodeException {
    return inodes(ids, operationTimeout);
  }

  /** Fetches the attributes of the given inodes with a custom timeout. */
  List<FetchedAttributes> inodes(Collection<InodeId> ids, Duration max) throws ErrorCodeException {
    Deadline deadline = Deadline.in(max);
    List<CompletableFuture<ReadResponse>> replies = new ArrayList<>();
    byGroup(ids)
        .forEach(
            (group, all) -> {
              for (int i = 0; i < all.size(); i += INODES_PER_REQUEST) {
                List<Long> some = all.subList(i, Math.min(all.size(), i + INODES_PER_REQUEST));
                replies.add(
                    readLeased(
                        group,
                        ReadRequest.newBuilder()
                            .setGetInodes(GetInodes.newBuilder().addAllIds(some)),
                        0,
                        deadline));
              }
            });
    List<FetchedAttributes> found = new ArrayList<>();
    for (CompletableFuture<ReadResponse> reply : replies) {
      ReadResponse response = RpcFutures.await(reply);
      response.reply.getInodesList().forEach(inode -> found.add(response.fetched(inode)));
    }
    return found;
  }

  /**
   * Fetches a page of a listing.
   *
   * @param max the maximum number of entries, up to {@link #LIST_PAGE}
   */
  ReadResponse list(InodeId directory, ByteString after, int max) throws ErrorCodeException {
    return readLeased(
        directory,
        ReadRequest.newBuilder()
            .setListDirectory(
                ListDirectory.newBuilder()
                    .setInode(directory.value())
                    .setAfter(after)
                    .setLimit(max)));
  }

  /**
   * Opens a file and returns its current attributes and first chunks. The inode stays open until
   * {@link #closed}.
   *
   * @param toWrite whether the open is for writing, so that the response will soon be stale
   */
  ReadResponse open(InodeId inode, boolean toWrite) throws ErrorCodeException {
    RaftGroupId group = routes.groupOf(inode);
    use(group);
    long number = openFiles.beginOpen();
    try {
      ReadRequest.Builder request =
          ReadRequest.newBuilder()
              .setOpen(Open.newBuilder().setInode(inode.value()).setNumber(number));
      Deadline deadline = deadline();
      ReadResponse response =
          mutations.inSession(
              deadline,
              session ->
                  toWrite
                      ? ReadResponse.unleased(
                          RpcFutures.await(send(group, request, session.id.value(), deadline)))
                      : RpcFutures.await(readLeased(group, request, session.id.value(), deadline)));
      openFiles.opened(inode, number);
      return response;
    } catch (ErrorCodeException e) {
      if (BlockReservationRetryQueue.isInDoubt(e)) {
        // the open may still be applied, so report a close
        openFiles.opened(inode, number);
        openFiles.close(inode);
      }
      throw e;
    } finally {
      openFiles.endOpen(number);
    }
  }

  /**
   * Opens a file locally, without a request, until {@link #closed}. The open is reported with the
   * next heartbeat or by {@link #removing}.
   *
   * @return false if a removal is in flight, in which case the caller must send an open request
   */
  boolean openLocally(InodeId inode) throws ErrorCodeException {
    use(routes.groupOf(inode));
    return openFiles.openLocally(inode);
  }

  /**
   * The target of a directory entry that is about to be removed.
   *
   * @param inode null if the entry does not exist
   */
  record RemovalTarget(@Nullable InodeId inode) {}

  /**
   * Runs a removal after making sure that the metaservers know whether this mount has the target
   * open.
   *
   * @param target the target, or null if unknown
   */
  MutationResult removing(@Nullable RemovalTarget target, MutationCall removal)
      throws ErrorCodeException {
    openFiles.beginRemoval();
    try {
      if (target == null ? openFiles.hasUnreportedOpens() : openFiles.isUnreported(target.inode)) {
        mutations.inSession(
            session -> {
              reporter.reportLocalOpens(session, deadline());
              return session;
            });
      }
      return removal.run();
    } finally {
      openFiles.endRemoval();
    }
  }

  void closed(InodeId inode) {
    openFiles.close(inode);
  }

  /**
   * Fetches chunks of a file.
   *
   * @return the chunk rows and the inode as of the same moment
   */
  public ReadReply chunks(InodeId inode, int first, int count) throws ErrorCodeException {
    return fetchChunks(inode, first, count).reply;
  }

  ReadResponse fetchChunks(InodeId inode, int first, int count) throws ErrorCodeException {
    return readLeased(
        inode,
        ReadRequest.newBuilder()
            .setGetChunks(
                GetChunks.newBuilder().setInode(inode.value()).setFirst(first).setCount(count)));
  }

  /**
   * A fetched file with its lease stamp.
   *
   * @param leased see {@link ReadResponse#leased}
   */
  record FetchedFile(FileChunks file, MetadataReadLeaseTracker.@Nullable LeaseStamp leased) {}

  /**
   * Fetches the given inodes with their first chunks, skipping those that do not exist. Sends one
   * request per Raft group, or more if there are over 1000 inodes or very many extents. A file is
   * complete if its length is within {@code chunks_known} chunks.
   *
   * @param chunks the number of chunks per file, 1 to 64
   */
  List<FetchedFile> files(Collection<InodeId> ids, int chunks) throws ErrorCodeException {
    List<FetchedFile> found = new ArrayList<>();
    for (Map.Entry<RaftGroupId, List<Long>> group : byGroup(ids).entrySet()) {
      List<Long> left = group.getValue();
      while (!left.isEmpty()) {
        List<Long> some = left.subList(0, Math.min(left.size(), INODES_PER_REQUEST));
        GetFiles.Builder get = GetFiles.newBuilder().addAllIds(some).setChunks(chunks);
        ReadRequest.Builder request = ReadRequest.newBuilder().setGetFiles(get);
        ReadResponse response =
            RpcFutures.await(readLeased(group.getKey(), request, 0, deadline()));
        ReadReply reply = response.reply;
        for (FileChunks file : reply.getFilesList()) {
          found.add(new FetchedFile(file, response.leased(new InodeId(file.getInode().getId()))));
        }
        if (reply.getIdsLookedAt() < 1 || reply.getIdsLookedAt() > some.size()) {
          throw new ErrorCodeException(
              ErrorCode.EIO,
              reply.getIdsLookedAt() + " of " + some.size() + " files in the response");
        }
        left = left.subList(reply.getIdsLookedAt(), left.size());
      }
    }
    return found;
  }

  List<FileLock> locksOf(InodeId file) throws ErrorCodeException {
    GetLocks.Builder get = GetLocks.newBuilder().setInode(file.value());
    return read(file, ReadRequest.newBuilder().setGetLocks(get)).getLocksList();
  }

  public ByteString xattr(InodeId inode, ByteString name) throws ErrorCodeException {
    return read(
            inode,
            ReadRequest.newBuilder()
                .setGetXattr(GetXattr.newBuilder().setInode(inode.value()).setName(name)))
        .getValue();
  }

  public List<ByteString> xattrNames(InodeId inode) throws ErrorCodeException {
    return read(
            inode,
            ReadRequest.newBuilder().setListXattrs(ListXattrs.newBuilder().setInode(inode.value())))
        .getNamesList();
  }

  /**
   * The usage and limits of the file system.
   *
   * @param bytes bytes used by files; on volumes, all space that is not free, including reserved
   *     and quarantined blocks
   * @param bytesMax the volume capacity or quota; 0 if unlimited
   * @param inodesMax the inode quota; 0 if unlimited
   */
  public record FileSystemUsage(long bytes, long inodes, long bytesMax, long inodesMax) {}

  // ---- mutations ----

  MutationSender mutations() {
    return mutations;
  }

  /** Creates a file that is held open until {@link #closed}. */
  MutationResult createOpen(InodeId parent, MutateRequest.Builder create)
      throws ErrorCodeException {
    long number = openFiles.beginOpen();
    create.getCreateBuilder().setOpenNumber(number);
    try {
      MutationResult changed = mutations.changeOnce(parent, create);
      openFiles.opened(new InodeId(changed.reply().getInode().getId()), number);
      return changed;
    } finally {
      openFiles.endOpen(number);
    }
  }

  /**
   * Closes this client but leaves its session to a successor, as the death of the process would.
   */
  public void detach() {
    sessions.detach();
    close();
  }

  @Override
  public void close() {
    if (leaseRenewer != null) {
      leaseRenewer.close();
    }
    reclaimer.close();
    sessions.close();
    timer.shutdownNow();
    rpc.close();
  }
}
