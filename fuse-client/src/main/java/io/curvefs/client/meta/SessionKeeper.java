package io.curvefs.client.meta;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.lease.LeaseClock;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.GroupId;
import io.curvefs.id.SessionId;
import io.curvefs.metrics.ProcessLabels;
import io.curvefs.proto.CloseSessionRequest;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.GetRouting;
import io.curvefs.proto.HeartbeatRequest;
import io.curvefs.proto.OpenSessionRequest;
import io.curvefs.proto.Routing;
import io.curvefs.proto.Session;
import io.curvefs.rpc.ClusterMark;
import io.curvefs.rpc.Deadline;
import io.curvefs.rpc.LeaderClient;
import io.curvefs.rpc.RefusalReply;
import io.curvefs.rpc.RpcMethod;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the mount registered with the coordinator. While the lease runs the session is current.
 * Once it may have run out, nothing is sent until there is a new session: whoever asks waits for
 * it, within a bound. Thread-safe.
 */
final class SessionKeeper implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(SessionKeeper.class);

  /** Beats in the time of one lease: several may be lost. */
  private static final int BEATS_PER_LEASE = 5;

  /**
   * How far before its end we take the lease for lost: the answer to a beat is older than it looks.
   */
  private static final double LEASE_SHARE = 0.9;

  private static final Duration BEAT_MAX = Duration.ofSeconds(8);

  private final LeaderClient leaders;
  private final Routes routes;
  private final CacheServers cacheServers;
  private final MetaRequests requests;
  private final OwnToken token;
  private final String fileSystem;
  private final Session description;
  private final Consumer<ClientSession> onBeat;
  private final ScheduledExecutorService thread;

  private volatile LongSupplier stagedBytes = () -> 0;

  /** Held while the routing is replaced, not while it is requested. */
  private final Object refreshing = new Object();

  /** How often the routing has been replaced. */
  @GuardedBy("refreshing")
  private long refreshes;

  @GuardedBy("this")
  private @Nullable ClientSession current;

  /** The file system has been deleted, or the token refused: nobody needs to wait for a session. */
  @GuardedBy("this")
  private @Nullable RefusedException gone;

  @GuardedBy("this")
  private boolean closed;

  /** A registration: what requests are made with. */
  static final class ClientSession {
    final SessionId id;
    private final Duration lease;
    private final Map<GroupId, SessionSlots> slots = new ConcurrentHashMap<>();
    private volatile long leaseEnd;

    ClientSession(SessionId id, Duration lease, long askedAt) {
      this.id = id;
      this.lease = lease;
      renewed(askedAt);
    }

    /** The lease began anew at the latest when the answered question was sent. */
    private void renewed(long askedAt) {
      leaseEnd = askedAt + (long) (lease.toNanos() * LEASE_SHARE);
    }

    boolean isCurrent() {
      return leaseEnd - LeaseClock.nanos() > 0;
    }

    /** When the session may be over, on {@link LeaseClock}, if it is not renewed before. */
    long leaseEnd() {
      return leaseEnd;
    }

    SessionSlots slots(GroupId group) {
      return slots.computeIfAbsent(group, g -> new SessionSlots());
    }
  }

  /**
   * @param onBeat called after each answered beat, and with a new session before anybody uses it,
   *     on the keeper's thread
   * @param thread of its own; closed with this
   */
  SessionKeeper(
      LeaderClient leaders,
      Routes routes,
      CacheServers cacheServers,
      MetaRequests requests,
      OwnToken token,
      String fileSystem,
      Session description,
      Consumer<ClientSession> onBeat,
      ScheduledExecutorService thread) {
    this.leaders = leaders;
    this.routes = routes;
    this.cacheServers = cacheServers;
    this.requests = requests;
    this.fileSystem = fileSystem;
    this.token = token;
    this.description = description.toBuilder().setVersion(ProcessLabels.version()).build();
    this.onBeat = onBeat;
    this.thread = thread;
  }

  /**
   * Registers for the first time and begins to beat.
   *
   * @param operationMax how long an operation waits for routing that it needs
   */
  void start(Deadline deadline, Duration operationMax) throws RefusedException {
    refreshRouting(deadline);
    routes.ask(() -> refreshRouting(Deadline.in(operationMax)));
    ClientSession session = register(deadline);
    begin(session);
    long period = session.lease.toMillis() / BEATS_PER_LEASE;
    thread.scheduleWithFixedDelay(this::beat, period, period, TimeUnit.MILLISECONDS);
  }

  private void refreshRouting(Deadline deadline) throws RefusedException {
    long before;
    synchronized (refreshing) {
      before = refreshes;
    }
    Routing latest = latestRouting(deadline);
    synchronized (refreshing) {
      // Of concurrent replies the newer wins. A later one always does: a restore lowers the epoch.
      if (refreshes == before || latest.getEpoch() > routes.epoch()) {
        refreshes++;
        routes.update(latest);
        cacheServers.update(latest);
      }
    }
  }

  /**
   * What the next beat would bring; nothing is updated by it.
   *
   * @throws RefusedException NO_SUCH_FILE_SYSTEM also when there is another of this name by now
   */
  Routing latestRouting(Deadline deadline) throws RefusedException {
    Routing latest =
        ask(
                CoordinateRequest.newBuilder()
                    .setGetRouting(GetRouting.newBuilder().setFileSystem(fileSystem)),
                deadline)
            .getRouting();
    String uuid = routes.fileSystem().getUuid();
    if (!uuid.isEmpty() && !uuid.equals(latest.getFileSystem().getUuid())) {
      throw new RefusedException(
          Refusal.NO_SUCH_FILE_SYSTEM,
          "file system '"
              + fileSystem
              + "' was deleted and recreated under the same name: unmount the old one");
    }
    return latest;
  }

  private ClientSession register(Deadline deadline) throws RefusedException {
    long askedAt = LeaseClock.nanos();
    CoordinateReply reply =
        ask(
            CoordinateRequest.newBuilder()
                .setOpenSession(
                    OpenSessionRequest.newBuilder()
                        .setFileSystem(fileSystem)
                        .setUuid(routes.fileSystem().getUuid())
                        .setSession(description)),
            deadline);
    return new ClientSession(
        new SessionId(reply.getSession()), Duration.ofMillis(reply.getLeaseMillis()), askedAt);
  }

  private void begin(ClientSession session) {
    synchronized (this) {
      current = session;
      gone = null;
      notifyAll();
    }
    log.info("session {} of file system '{}'", session.id, fileSystem);
  }

  /**
   * The session to make requests with.
   *
   * @throws RefusedException BUSY when the lease was lost and there is no new session by the
   *     deadline; NO_SUCH_FILE_SYSTEM when there will never be one
   */
  synchronized ClientSession current(Deadline deadline) throws RefusedException {
    while (current == null || !current.isCurrent()) {
      if (gone != null) {
        throw new RefusedException(gone.refusal(), String.valueOf(gone.getMessage()));
      }
      long millis = deadline.left().toMillis();
      if (closed || millis <= 0) {
        throw new RefusedException(
            Refusal.BUSY, "the session with the metaservers at " + routes + " is lost");
      }
      try {
        wait(Math.max(1, millis));
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new RefusedException(Refusal.EINTR);
      }
    }
    return current;
  }

  /** The session to make requests with; null: there is none just now. */
  synchronized @Nullable ClientSession currentNow() {
    return current != null && current.isCurrent() ? current : null;
  }

  /** Whether this session's lease surely runs now. */
  synchronized boolean isCurrent(SessionId id) {
    return current != null && current.id.equals(id) && current.isCurrent();
  }

  /** Whether there is a session whose lease surely runs now. */
  synchronized boolean hasCurrent() {
    return current != null && current.isCurrent();
  }

  /**
   * Whether this session has ended. One whose lease may have run out has not until somebody says
   * so: a beat that is answered goes on with it.
   */
  synchronized boolean isOver(SessionId id) {
    return current == null || !current.id.equals(id);
  }

  /** The session of this id, also while its lease may have run out; null: it is over. */
  synchronized @Nullable ClientSession find(SessionId id) {
    return isOver(id) ? null : current;
  }

  /** The session of this id turned out to be over. */
  synchronized void lost(SessionId id) {
    if (current != null && current.id.equals(id)) {
      log.warn("session {} has expired; registering a new one", id);
      current.slots.values().forEach(SessionSlots::expire);
      current = null;
      beatNow();
    }
  }

  void tellOfStaged(LongSupplier bytes) {
    stagedBytes = bytes;
  }

  /** Beats soon rather than in its turn: there is something to tell. */
  void beatNow() {
    try {
      thread.execute(this::beat);
    } catch (RejectedExecutionException e) {
      // closed: the end of the session tells everything
    }
  }

  private void beat() {
    ClientSession session;
    synchronized (this) {
      if (closed) {
        return;
      }
      session = current;
    }
    try {
      if (session == null) {
        refreshRouting(Deadline.in(BEAT_MAX));
        ClientSession next = register(Deadline.in(BEAT_MAX));
        // The metaservers have forgotten what the last one held open: a removal must not be faster.
        onBeat.accept(next);
        begin(next);
        return;
      }
      long askedAt = LeaseClock.nanos();
      CoordinateReply reply =
          ask(
              CoordinateRequest.newBuilder()
                  .setHeartbeat(
                      HeartbeatRequest.newBuilder()
                          .setSession(session.id.value())
                          .setRoutingEpoch(routes.epoch())
                          .setStagedBytes(stagedBytes.getAsLong())),
              Deadline.in(BEAT_MAX));
      session.renewed(askedAt);
      synchronized (this) {
        gone = null;
        notifyAll();
      }
      if (reply.getClosing()) {
        token.take(fileSystem, description, BEAT_MAX);
      }
      if (reply.getClosing() || reply.getRoutingEpoch() != routes.epoch()) {
        refreshRouting(Deadline.in(BEAT_MAX));
      }
      onBeat.accept(session);
    } catch (RefusedException e) {
      if (e.refusal() == Refusal.SESSION_EXPIRED && session != null) {
        lost(session.id);
      } else {
        log.warn("no response to a heartbeat: {}", e.getMessage());
      }
      if (e.refusal() == Refusal.NO_SUCH_FILE_SYSTEM || RefusalReply.isOfToken(e)) {
        synchronized (this) {
          gone = e;
          notifyAll();
        }
      }
    } catch (RuntimeException e) {
      log.error("a heartbeat failed", e);
    }
  }

  private CoordinateReply ask(CoordinateRequest.Builder request, Deadline deadline)
      throws RefusedException {
    request.setCluster(ClusterMark.of(routes.cluster()));
    return Answers.await(
        requests.send(
            request.getKindCase(),
            () ->
                leaders.call(
                    Routes.COORDINATOR,
                    RpcMethod.COORDINATE,
                    request.build(),
                    CoordinateReply.class,
                    deadline)));
  }

  /** Ends the session, so that nobody has to wait for its lease to run out. */
  @Override
  public void close() {
    ClientSession session;
    synchronized (this) {
      closed = true;
      session = current;
      notifyAll();
    }
    thread.shutdownNow();
    if (session != null) {
      try {
        ask(
            CoordinateRequest.newBuilder()
                .setCloseSession(CloseSessionRequest.newBuilder().setSession(session.id.value())),
            Deadline.in(Duration.ofSeconds(3)));
      } catch (RefusedException e) {
        log.info("cannot close session {}; it will expire: {}", session.id, e.getMessage());
      }
    }
  }
}
