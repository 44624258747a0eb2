package io.curvefs.client.meta;

import com.google.protobuf.ByteString;
import io.curvefs.access.TokenSource;
import io.curvefs.client.lease.HeldLeases;
import io.curvefs.client.lease.LeaseClock;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.GroupId;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.CacheServer;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.GetChunks;
import io.curvefs.proto.GetFiles;
import io.curvefs.proto.GetInodes;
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
import io.curvefs.rpc.Deadline;
import io.curvefs.rpc.HostPort;
import io.curvefs.rpc.LeaderClient;
import io.curvefs.rpc.Passport;
import io.curvefs.rpc.RpcClient;
import io.curvefs.rpc.RpcMethod;
import io.curvefs.time.WallClock;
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
 * The metaservers as one: every call goes to the leader of the group it concerns, is repeated over
 * leader changes, and ends within the operation's bound. Asks, remembers nothing but the session.
 * Thread-safe.
 */
public final class MetaClient implements AutoCloseable {
  /** Names of one page of a listing. */
  public static final int LIST_PAGE = 2048;

  private static final int INODES_PER_REQUEST = 1000;

  /** A connection stays on one thread, so more threads than metaservers would be idle. */
  private static final int IO_THREADS =
      Math.max(1, Math.min(8, Runtime.getRuntime().availableProcessors() / 4));

  private final RpcClient rpc;
  private final ScheduledExecutorService timer;
  private final LeaderClient leaders;
  private final Routes routes;
  private final CacheServers cacheServers = new CacheServers();
  private final MetaRequests requests;
  private final SessionKeeper sessions;
  private final HeldOpens openFiles = new HeldOpens();
  private final OpenReporter reporter;
  private final HeldLeases leases = new HeldLeases(LeaseClock::nanos);

  /** Null: this client asks for no leases. */
  private final @Nullable LeaseKeeper leaseKeeper;

  private final MetaChanges changes;
  private final LockReclaimer reclaimer = new LockReclaimer();
  private final SpaceClient space;
  private final TrashClient trash;
  private final QuotaClient quotas;
  private final Duration operationMax;

  private MetaClient(
      List<HostPort> servers,
      String fileSystem,
      Session description,
      MetaOptions options,
      WallClock clock,
      MeterRegistry registry) {
    Passport passport =
        Passport.of(Objects.requireNonNullElse(options.tokens(), TokenSource.of(null)), fileSystem);
    this.rpc = new RpcClient(IO_THREADS, passport);
    this.timer =
        Executors.newSingleThreadScheduledExecutor(new DefaultThreadFactory("meta-timer", true));
    this.routes = new Routes(servers);
    this.leaders = new LeaderClient(rpc, routes::members, timer);
    this.requests = new MetaRequests(registry);
    this.reporter = new OpenReporter(leaders, routes, openFiles, requests, leases);
    this.sessions =
        new SessionKeeper(
            leaders,
            routes,
            cacheServers,
            requests,
            new OwnToken(passport, routes, timer),
            fileSystem,
            description.toBuilder().setLeases(options.leases()).build(),
            this::onBeat,
            Executors.newSingleThreadScheduledExecutor(
                new DefaultThreadFactory("meta-session", true)));
    this.leaseKeeper =
        options.leases()
            ? new LeaseKeeper(leases, leaders, reporter, openFiles, sessions, timer)
            : null;
    this.operationMax = options.operationMax();
    this.changes =
        new MetaChanges(
            leaders, routes, requests, sessions, leases, this::use, clock, operationMax);
    this.space = new SpaceClient(this, routes, openFiles, sessions);
    this.trash = new TrashClient(this, routes);
    this.quotas = new QuotaClient(this, routes);
  }

  /**
   * Finds a file system and registers with its cluster.
   *
   * @param servers addresses of metaservers, at least one
   * @param description of the mount; its id and file system are filled in
   * @throws RefusedException NO_SUCH_FILE_SYSTEM, or UNREACHABLE within the bound
   */
  public static MetaClient connect(
      List<HostPort> servers,
      String fileSystem,
      Session description,
      MetaOptions options,
      Duration connectMax,
      WallClock clock,
      MeterRegistry registry)
      throws RefusedException {
    MetaClient client = new MetaClient(servers, fileSystem, description, options, clock, registry);
    boolean connected = false;
    try {
      client.sessions.start(Deadline.in(connectMax), options.operationMax());
      connected = true;
      return client;
    } finally {
      if (!connected) {
        client.close();
      }
    }
  }

  private void onBeat(SessionKeeper.ClientSession session) {
    reclaimer.start(session.id, changes, routes);
    reporter.report(session);
  }

  LockReclaimer reclaimer() {
    return reclaimer;
  }

  /** The longest wait for an answer. */
  Duration operationMax() {
    return operationMax;
  }

  /** Whether there is a session whose lease surely runs now. */
  boolean hasSession() {
    return sessions.hasCurrent();
  }

  /** The file system as it was when last heard of, with what is needed to reach its bucket. */
  public FileSystem fileSystem() {
    return routes.fileSystem();
  }

  /** Whether all metaservers understand {@code MutateRequest.attributes}. */
  boolean takesAttributesWithCommits() {
    return routes.takeAttributesWithCommits();
  }

  /** Whether all metaservers keep locks, ACLs, quotas, promised space and shared objects. */
  public boolean actsAsOneHost() {
    return routes.actAsOneHost();
  }

  /** The uuid of the cluster that it is in. */
  public String cluster() {
    return routes.cluster();
  }

  /** The file system as it is now: {@link #fileSystem} hears of changes a few seconds later. */
  public FileSystem latestFileSystem() throws RefusedException {
    return sessions.latestRouting(deadline()).getFileSystem();
  }

  /**
   * Tells of the memcached servers that the file system's mounts share: at once of those known now,
   * then whenever they change, a few seconds after {@code curvefs cachecluster} changed them; none:
   * an empty list. There is one listener, the last given; it is called in order, by the thread that
   * keeps the session alive, and so must return within a few seconds.
   */
  public void onCacheServers(Consumer<List<CacheServer>> listener) {
    cacheServers.listen(listener);
  }

  /** As {@link #onCacheServers}, of the key that signs values there: once the cluster is closed. */
  public void onCacheKey(Consumer<byte[]> listener) {
    cacheServers.listenForKey(listener);
  }

  /** Each heartbeat says how much is in the write-back journal; asking must not wait. */
  public void tellOfStaged(LongSupplier bytes) {
    sessions.tellOfStaged(bytes);
  }

  /** What mounts on volumes ask beside files. */
  public SpaceClient space() {
    return space;
  }

  /** What was removed and is kept for a while. */
  public TrashClient trash() {
    return trash;
  }

  public QuotaClient quotas() {
    return quotas;
  }

  /** Any current session: the upper half of new slice ids. */
  public SessionId session() throws RefusedException {
    return sessions.current(deadline()).id;
  }

  private Deadline deadline() {
    return Deadline.in(operationMax);
  }

  /** Tells of closed files now rather than with the next beat. */
  public void reportOpensNow() {
    try {
      reporter.report(sessions.current(Deadline.in(Duration.ofMillis(1))));
    } catch (RefusedException e) {
      // No session now; the next one reports.
    }
  }

  /** Hears the coordinator's news now rather than with the next heartbeat. */
  void beatNow() {
    sessions.beatNow();
  }

  /**
   * The session is about to be admitted to the group: from then on each new leader waits for its
   * word.
   */
  void use(GroupId group) {
    if (leaseKeeper != null) {
      leaseKeeper.use(group);
    } else {
      reporter.used(group);
    }
  }

  // ---- reading ----

  ReadReply read(InodeId where, ReadRequest.Builder request) throws RefusedException {
    return read(routes.groupOf(where), request, 0);
  }

  ReadReply read(GroupId group, ReadRequest.Builder request, int session) throws RefusedException {
    return Answers.await(send(group, request, session));
  }

  CompletableFuture<ReadReply> send(GroupId group, ReadRequest.Builder request, int session) {
    return send(group, request, session, deadline());
  }

  CompletableFuture<ReadReply> send(
      GroupId group, ReadRequest.Builder request, int session, Deadline deadline) {
    request.setTarget(routes.target(group, session));
    return requests.send(
        request.getKindCase(),
        () -> leaders.call(group, RpcMethod.READ, request.build(), ReadReply.class, deadline));
  }

  /**
   * An answer, of which some may be repeated without asking.
   *
   * @param notLeased inodes of which it may not
   */
  record Answer(ReadReply reply, HeldLeases.@Nullable Question question, Set<Long> notLeased) {
    static Answer unleased(ReadReply reply) {
      return new Answer(reply, null, Set.of());
    }

    /**
     * What to ask whether the answer is still true of an inode, and of the names in it; null: it is
     * not known.
     */
    HeldLeases.@Nullable Question leased(InodeId inode) {
      return reply.getLease() == 0 || notLeased.contains(inode.value()) ? null : question;
    }

    /** One of the inodes that it tells of. */
    Heard heard(Inode inode) {
      Attributes attributes = Attributes.of(inode);
      return new Heard(attributes, leased(attributes.id()));
    }
  }

  private CompletableFuture<Answer> ask(
      GroupId group, ReadRequest.Builder request, int session, Deadline deadline) {
    if (leaseKeeper != null) {
      leaseKeeper.use(group);
    }
    HeldLeases.Question question = leases.ask(group);
    return send(group, request.setLease(question.lease()), session, deadline)
        .thenApply(reply -> new Answer(reply, question, new HashSet<>(reply.getNotLeasedList())));
  }

  private Answer ask(InodeId where, ReadRequest.Builder request) throws RefusedException {
    return Answers.await(ask(routes.groupOf(where), request, 0, deadline()));
  }

  /**
   * The answer holds the dentry, and the inode where it lives in the directory's group; neither, if
   * there is no such name: earlier metaservers refuse with ENOENT.
   */
  Answer lookup(InodeId parent, ByteString name) throws RefusedException {
    return ask(
        parent,
        ReadRequest.newBuilder()
            .setLookup(
                Lookup.newBuilder().setParent(parent.value()).setName(name).setMayBeAbsent(true)));
  }

  /**
   * Attributes that were asked for.
   *
   * @param leased see {@link Answer#leased}
   */
  record Heard(Attributes attributes, HeldLeases.@Nullable Question leased) {}

  private Map<GroupId, List<Long>> byGroup(Collection<InodeId> ids) throws RefusedException {
    Map<GroupId, List<Long>> byGroup = new HashMap<>();
    for (InodeId id : ids) {
      byGroup.computeIfAbsent(routes.groupOf(id), g -> new ArrayList<>()).add(id.value());
    }
    return byGroup;
  }

  /** Attributes of those of the inodes that exist; one request for each group they live in. */
  List<Heard> inodes(Collection<InodeId> ids) throws RefusedException {
    return inodes(ids, operationMax);
  }

  /** The same within another bound. */
  List<Heard> inodes(Collection<InodeId> ids, Duration max) throws RefusedException {
    Deadline deadline = Deadline.in(max);
    List<CompletableFuture<Answer>> replies = new ArrayList<>();
    byGroup(ids)
        .forEach(
            (group, all) -> {
              for (int i = 0; i < all.size(); i += INODES_PER_REQUEST) {
                List<Long> some = all.subList(i, Math.min(all.size(), i + INODES_PER_REQUEST));
                replies.add(
                    ask(
                        group,
                        ReadRequest.newBuilder()
                            .setGetInodes(GetInodes.newBuilder().addAllIds(some)),
                        0,
                        deadline));
              }
            });
    List<Heard> found = new ArrayList<>();
    for (CompletableFuture<Answer> reply : replies) {
      Answer answer = Answers.await(reply);
      answer.reply.getInodesList().forEach(inode -> found.add(answer.heard(inode)));
    }
    return found;
  }

  /**
   * @param max names, up to {@link #LIST_PAGE}
   */
  Answer list(InodeId directory, ByteString after, int max) throws RefusedException {
    return ask(
        directory,
        ReadRequest.newBuilder()
            .setListDirectory(
                ListDirectory.newBuilder()
                    .setInode(directory.value())
                    .setAfter(after)
                    .setLimit(max)));
  }

  /**
   * The current attributes and first chunks; the inode is held open until {@link #closed}.
   *
   * @param toWrite the answer will soon be old
   */
  Answer open(InodeId inode, boolean toWrite) throws RefusedException {
    GroupId group = routes.groupOf(inode);
    use(group);
    long number = openFiles.next();
    try {
      ReadRequest.Builder request =
          ReadRequest.newBuilder()
              .setOpen(Open.newBuilder().setInode(inode.value()).setNumber(number));
      Deadline deadline = deadline();
      Answer answer =
          changes.inSession(
              deadline,
              session ->
                  toWrite
                      ? Answer.unleased(
                          Answers.await(send(group, request, session.id.value(), deadline)))
                      : Answers.await(ask(group, request, session.id.value(), deadline)));
      openFiles.opened(inode, number);
      return answer;
    } catch (RefusedException e) {
      if (Unanswered.isNoAnswer(e)) { // it may be carried out all the same: tell of its end
        openFiles.opened(inode, number);
        openFiles.close(inode);
      }
      throw e;
    } finally {
      openFiles.answered(number);
    }
  }

  /**
   * Holds open without asking, until {@link #closed}. The metaservers are told with the next beat,
   * or by {@link #removing}.
   *
   * @return false when something is being removed: ask
   */
  boolean hold(InodeId inode) throws RefusedException {
    use(routes.groupOf(inode));
    return openFiles.hold(inode);
  }

  /** A call that may remove a file. */
  @FunctionalInterface
  interface Removal<T> {
    T run() throws RefusedException;
  }

  /**
   * What a name stands for that is about to be removed.
   *
   * @param inode null: nothing
   */
  record Lost(@Nullable InodeId inode) {}

  /**
   * Removes something when the metaservers know whether it is held open.
   *
   * @param lost null: it is not known what
   */
  <T> T removing(@Nullable Lost lost, Removal<T> removal) throws RefusedException {
    openFiles.removing();
    try {
      if (lost == null ? openFiles.hasUntold() : openFiles.isUntold(lost.inode)) {
        changes.inSession(
            session -> {
              reporter.tellHeld(session, deadline());
              return session;
            });
      }
      return removal.run();
    } finally {
      openFiles.removed();
    }
  }

  void closed(InodeId inode) {
    openFiles.close(inode);
  }

  /**
   * Chunks of a file.
   *
   * @return chunk rows with the inode they belong to at that moment
   */
  public ReadReply chunks(InodeId inode, int first, int count) throws RefusedException {
    return askChunks(inode, first, count).reply;
  }

  Answer askChunks(InodeId inode, int first, int count) throws RefusedException {
    return ask(
        inode,
        ReadRequest.newBuilder()
            .setGetChunks(
                GetChunks.newBuilder().setInode(inode.value()).setFirst(first).setCount(count)));
  }

  /**
   * A file that was asked for.
   *
   * @param leased see {@link Answer#leased}
   */
  record HeardFile(FileChunks file, HeldLeases.@Nullable Question leased) {}

  /**
   * Those of the inodes that exist, with their first chunks: one request for each group they live
   * in, more when there are more than 1000 or when they have very many extents. Whole is a file
   * whose length is within {@code chunks_known} chunks.
   *
   * @param chunks of each file, 1 to 64
   */
  List<HeardFile> files(Collection<InodeId> ids, int chunks) throws RefusedException {
    List<HeardFile> found = new ArrayList<>();
    for (Map.Entry<GroupId, List<Long>> group : byGroup(ids).entrySet()) {
      List<Long> left = group.getValue();
      while (!left.isEmpty()) {
        List<Long> some = left.subList(0, Math.min(left.size(), INODES_PER_REQUEST));
        GetFiles.Builder get = GetFiles.newBuilder().addAllIds(some).setChunks(chunks);
        ReadRequest.Builder request = ReadRequest.newBuilder().setGetFiles(get);
        Answer answer = Answers.await(ask(group.getKey(), request, 0, deadline()));
        ReadReply reply = answer.reply;
        for (FileChunks file : reply.getFilesList()) {
          found.add(new HeardFile(file, answer.leased(new InodeId(file.getInode().getId()))));
        }
        if (reply.getIdsLookedAt() < 1 || reply.getIdsLookedAt() > some.size()) {
          throw new RefusedException(
              Refusal.EIO,
              reply.getIdsLookedAt() + " of " + some.size() + " files in the response");
        }
        left = left.subList(reply.getIdsLookedAt(), left.size());
      }
    }
    return found;
  }

  public ByteString xattr(InodeId inode, ByteString name) throws RefusedException {
    return read(
            inode,
            ReadRequest.newBuilder()
                .setGetXattr(GetXattr.newBuilder().setInode(inode.value()).setName(name)))
        .getValue();
  }

  public List<ByteString> xattrNames(InodeId inode) throws RefusedException {
    return read(
            inode,
            ReadRequest.newBuilder().setListXattrs(ListXattrs.newBuilder().setInode(inode.value())))
        .getNamesList();
  }

  /**
   * How full the file system is.
   *
   * @param bytes of files; on volumes, all that is not free: also what is reserved, or was freed
   *     lately
   * @param bytesMax on volumes, or by a quota; 0: there is no end
   * @param inodesMax by a quota; 0: there is no end
   */
  public record Usage(long bytes, long inodes, long bytesMax, long inodesMax) {}

  /**
   * Adds up what every group says now.
   *
   * @param poolSet which volumes count, if there are any: what is elsewhere is no room for a file
   */
  Usage usage(String poolSet) throws RefusedException {
    return new UsageSum(this, routes).of(poolSet);
  }

  // ---- changing ----

  /** What changes something. */
  MetaChanges changes() {
    return changes;
  }

  /** Creates a file that is held open until {@link #closed}. */
  MetaChanges.Changed createOpen(InodeId parent, MutateRequest.Builder create)
      throws RefusedException {
    long number = openFiles.next();
    create.getCreateBuilder().setOpenNumber(number);
    try {
      MetaChanges.Changed changed = changes.change(parent, create);
      openFiles.opened(new InodeId(changed.reply().getInode().getId()), number);
      return changed;
    } finally {
      openFiles.answered(number);
    }
  }

  @Override
  public void close() {
    if (leaseKeeper != null) {
      leaseKeeper.close();
    }
    reclaimer.close();
    sessions.close();
    timer.shutdownNow();
    rpc.close();
  }
}
