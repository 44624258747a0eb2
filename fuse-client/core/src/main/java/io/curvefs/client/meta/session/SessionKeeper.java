package io.curvefs.client.meta.session;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.HeldJournal;
import io.curvefs.proto.Routing;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.Arrays;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the mount's session with the coordinator alive. The session is current while its lease is
 * valid. Once the lease may have expired, no requests are sent until there is a current session
 * again; callers wait for one until their deadline. A worker resumes its predecessor's session.
 * Thread-safe.
 *
 * <p>Invariant: a heartbeat is sent one period after the previous one was, or as soon as that call
 * has ended. Its thread waits for no other request, so slow metaservers cannot silence the mount.
 */
public final class SessionKeeper implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(SessionKeeper.class);

  /** Heartbeats per lease period, so that several can be lost. */
  private static final int HEARTBEATS_PER_LEASE = 5;

  /**
   * The fraction of the lease after which it is treated as expired, because a heartbeat response is
   * already old when it arrives.
   */
  private static final double USABLE_LEASE_FRACTION = 0.9;

  private static final Duration HEARTBEAT_TIMEOUT = Duration.ofSeconds(8);

  private static final int ROUND_TRIP_SAMPLES = 8;

  /** The words of {@link RecordKind#SESSION}. */
  private static final int FIRST_SEQUENCE = 0;

  private static final int SESSION_ID = 1;

  private final Scheduler scheduler;
  private final MountState state;
  private final StateRecord saved;
  private final SessionRpcClient rpc;
  private final MountRoutingTable routes;
  private final MemcachedMembership cacheServers;
  private final MountTokenAcquirer token;
  private final String fileSystem;
  private final Consumer<ClientSession> onHeartbeat;
  private final ScheduledExecutorService heartbeatThread;

  /** Registers sessions, fetches the routing and acts on the responses to heartbeats. */
  private final ScheduledExecutorService sessionThread;

  /** The latest response to a heartbeat, until {@link #sessionThread} takes it. */
  private final AtomicReference<@Nullable CoordinateReply> pendingReply = new AtomicReference<>();

  private final AtomicBoolean isFollowUpQueued = new AtomicBoolean();

  /** The {@link Scheduler#bootNanos} time at which a session was last opened or renewed. */
  private volatile long renewedAt;

  /** Held while the routing is replaced, not while it is requested. */
  private final Object refreshing = new Object();

  /** The number of times the routing has been replaced. */
  @GuardedBy("refreshing")
  private long refreshes;

  /** The number of times the routing has been requested. */
  @GuardedBy("refreshing")
  private long routingRequests;

  /** The number of the request that returned the current routing. */
  @GuardedBy("refreshing")
  private long appliedRequest;

  private volatile @Nullable ClientSession current; // written under the lock

  /**
   * The permanent error that callers get instead of waiting for a session: the file system was
   * deleted or the token was rejected.
   */
  @GuardedBy("this")
  private @Nullable ErrorCodeException fatalError;

  @GuardedBy("this")
  private boolean closed;

  /** How long the last heartbeats took. */
  @GuardedBy("this")
  private final long[] roundTripNanos = new long[ROUND_TRIP_SAMPLES];

  @GuardedBy("this")
  private long heartbeats;

  @GuardedBy("this")
  private final ChangeSignal changes = new ChangeSignal();

  /** See {@link #sliceSession}. */
  private final AtomicReference<@Nullable SliceSession> sliceSession = new AtomicReference<>();

  private record SliceSession(long cycle, SessionId id) {}

  /** One registration with the coordinator, under which requests are sent. */
  public final class ClientSession {
    public final SessionId id;

    /**
     * The id of the expired session that this one replaces; 0 if there is none, or it is unknown.
     */
    final int previous;

    private final Duration lease;
    private final Map<RaftGroupId, SessionRequestSlots> slots = new ConcurrentHashMap<>();
    private volatile long leaseEnd;

    ClientSession(SessionId id, int previous, Duration lease, long sentAt) {
      this.id = id;
      this.previous = previous;
      this.lease = lease;
      renewed(sentAt);
    }

    /** Extends the lease, counting from the time the acknowledged heartbeat was sent. */
    private void renewed(long sentAt) {
      leaseEnd = sentAt + (long) (lease.toNanos() * USABLE_LEASE_FRACTION);
      renewedAt = sentAt;
    }

    boolean isCurrent() {
      return leaseEnd - scheduler.bootNanos() > 0;
    }

    /**
     * Returns the {@link Scheduler#bootNanos} time at which the session may expire unless it is
     * renewed.
     */
    long leaseEnd() {
      return leaseEnd;
    }

    /** The children of a split inherit the parent's replies, so they share its slots. */
    SessionRequestSlots slots(RaftGroupId group) {
      return slots.computeIfAbsent(
          routes.splits().originOf(group),
          g -> new SessionRequestSlots(scheduler, state, id, g, saved.get(FIRST_SEQUENCE)));
    }
  }

  /**
   * @param onHeartbeat called after an acknowledged heartbeat, and with each new session before it
   *     is used; the heartbeats that are acknowledged during a call share the next one
   */
  SessionKeeper(
      Scheduler scheduler,
      SessionRpcClient rpc,
      MountRoutingTable routes,
      MemcachedMembership cacheServers,
      MountTokenAcquirer token,
      String fileSystem,
      Consumer<ClientSession> onHeartbeat,
      MountState state) {
    this.scheduler = scheduler;
    this.renewedAt = scheduler.bootNanos();
    this.state = state;
    this.saved =
        state.inheritOrAdd(
            RecordKind.SESSION, SessionRequestSlots.randomFirstSequence(scheduler.random()));
    this.rpc = rpc;
    this.routes = routes;
    this.cacheServers = cacheServers;
    this.fileSystem = fileSystem;
    this.token = token;
    this.onHeartbeat = onHeartbeat;
    this.heartbeatThread = scheduler.newScheduledPool("meta-heartbeat", 1);
    this.sessionThread = scheduler.newScheduledPool("meta-session", 1);
  }

  /**
   * Resumes or registers a session, and starts sending heartbeats.
   *
   * @param operationTimeout how long an operation waits for a routing refresh
   */
  void start(Deadline deadline, Duration operationTimeout) throws ErrorCodeException {
    refreshRouting(deadline);
    routes.setRefresher(() -> refreshRouting(Deadline.in(scheduler, operationTimeout)));
    ClientSession session = resumeOrRegister(deadline);
    begin(session);
    queueFollowUp(); // starts its thread, so that a failure to do so cannot end the heartbeats
    long period = session.lease.toNanos() / HEARTBEATS_PER_LEASE;
    scheduleHeartbeats(period, period);
  }

  /** A fixed delay would add to slow responses, and a fixed rate would catch up after an outage. */
  private void scheduleHeartbeats(long delayNanos, long periodNanos) {
    schedule(
        heartbeatThread,
        delayNanos,
        () -> {
          long next = scheduler.nanoTime() + periodNanos;
          heartbeat();
          scheduleHeartbeats(Math.max(0, next - scheduler.nanoTime()), periodNanos);
        });
  }

  private static void schedule(ScheduledExecutorService thread, long delayNanos, Runnable task) {
    try {
      thread.schedule(task, delayNanos, TimeUnit.NANOSECONDS);
    } catch (RejectedExecutionException e) {
      // already closed
    }
  }

  void refreshRouting(Deadline deadline) throws ErrorCodeException {
    long before;
    long request;
    synchronized (refreshing) {
      before = refreshes;
      request = ++routingRequests;
    }
    Routing latest = rpc.latestRouting(deadline);
    synchronized (refreshing) {
      // Among concurrent replies, the higher epoch wins, and then the later request. A later
      // refresh always wins, because a restore lowers the epoch.
      if (refreshes == before
          || latest.getEpoch() > routes.epoch()
          || (latest.getEpoch() == routes.epoch() && request > appliedRequest)) {
        refreshes++;
        appliedRequest = request;
        routes.update(latest);
        cacheServers.update(latest);
      }
    }
  }

  private ClientSession resumeOrRegister(Deadline deadline) throws ErrorCodeException {
    if (saved.get(SESSION_ID) != 0) {
      SessionId id = new SessionId((int) saved.get(SESSION_ID));
      long sentAt = scheduler.bootNanos();
      try {
        CoordinateReply reply = RpcFutures.await(scheduler, sendHeartbeat(id, deadline));
        log.info("resumed session {} of the previous worker", id);
        return new ClientSession(id, 0, Duration.ofMillis(reply.getLeaseMillis()), sentAt);
      } catch (ErrorCodeException e) {
        if (e.errorCode() != ErrorCode.SESSION_EXPIRED) {
          throw e;
        }
        log.warn("session {} of the previous worker has expired; registering a new one", id);
      }
    }
    return register(deadline);
  }

  private ClientSession register(Deadline deadline) throws ErrorCodeException {
    long sentAt = scheduler.bootNanos();
    CoordinateReply reply = rpc.open(true, deadline);
    int previous = (int) saved.get(SESSION_ID);
    saved.set(SESSION_ID, reply.getSession());
    // A change of settings does not wait for a session that opens later. The first session after a
    // restore dates that restore, which does not change the routing epoch.
    if (reply.getRoutingEpoch() != routes.epoch()
        || reply.getRestoredMillis() != routes.fileSystem().getRestoredMillis()) {
      refreshRouting(deadline);
    }
    return new ClientSession(
        new SessionId(reply.getSession()),
        previous,
        Duration.ofMillis(reply.getLeaseMillis()),
        sentAt);
  }

  /**
   * Returns an additional session that only provides slice ids, for one cycle of the slice counter.
   * Replacing the mount's own session would release its locks and open files. The additional one is
   * kept alive, because {@code curvefs gc} keeps the uncommitted objects of live sessions.
   */
  SessionId sliceSession(long cycle, Deadline deadline) throws ErrorCodeException {
    while (true) {
      SliceSession known = sliceSession.get();
      if (known != null && known.cycle == cycle) {
        return known.id;
      }
      SessionId id = new SessionId(rpc.open(false, deadline).getSession());
      if (sliceSession.compareAndSet(known, new SliceSession(cycle, id))) {
        log.info("session {} provides this mount's next slice ids", id);
        return id;
      }
      rpc.close(id);
    }
  }

  private void renewSliceSession() {
    SliceSession known = sliceSession.get();
    if (known == null) {
      return;
    }
    var unused =
        sendHeartbeat(known.id, Deadline.in(scheduler, HEARTBEAT_TIMEOUT))
            .whenComplete(
                (reply, failure) -> {
                  if (failure == null) {
                    return;
                  }
                  log.warn(
                      "cannot renew session {}, which provides slice ids: {}",
                      known.id,
                      RpcErrors.unwrap(failure).getMessage());
                  if (RpcErrors.hasCode(failure, ErrorCode.SESSION_EXPIRED)) {
                    sliceSession.compareAndSet(known, null);
                  }
                });
  }

  private void begin(ClientSession session) {
    synchronized (this) {
      current = session;
      fatalError = null;
      changes.signalAll();
    }
    log.info("session {} of file system '{}'", session.id, fileSystem);
  }

  /**
   * Returns the current session, waiting for one if necessary.
   *
   * @throws ErrorCodeException BUSY if the lease was lost and there is no new session by the
   *     deadline; NO_SUCH_FILE_SYSTEM if there will never be one
   */
  ClientSession current(Deadline deadline) throws ErrorCodeException {
    while (true) {
      CompletableFuture<Boolean> change;
      synchronized (this) {
        if (current != null && current.isCurrent()) {
          return current;
        }
        if (fatalError != null) {
          throw new ErrorCodeException(
              fatalError.errorCode(), String.valueOf(fatalError.getMessage()));
        }
        if (closed || deadline.left().toMillis() <= 0) {
          throw new ErrorCodeException(
              ErrorCode.BUSY, "the session with the metaservers at " + routes + " is lost");
        }
        change = changes.next();
      }
      try {
        ChangeSignal.await(scheduler, change, deadline);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new ErrorCodeException(ErrorCode.EINTR);
      }
    }
  }

  /** Returns the age of the last acknowledged heartbeat. Never waits. */
  double heartbeatAgeSeconds() {
    long since = renewedAt;
    return (double) (scheduler.bootNanos() - since) / 1e9;
  }

  /**
   * Returns the time of the fastest recent heartbeat, which load affects least. The first one also
   * opens the connection, so this is 0 until the second.
   */
  synchronized double roundTripSeconds() {
    long samples = heartbeats < 2 ? 0 : heartbeats;
    return (double) Arrays.stream(roundTripNanos).limit(samples).min().orElse(0) / 1e9;
  }

  /** Returns the current session without waiting, or null if there is none. */
  @Nullable ClientSession currentNow() {
    ClientSession session = current;
    return session != null && session.isCurrent() ? session : null;
  }

  /** Returns the id of the latest session, which may have expired; 0 if there is none. */
  int latestId() {
    ClientSession session = current;
    return session == null ? 0 : session.id.value();
  }

  /** Returns the id of the expired session that the latest one replaces, or 0. */
  int previousId() {
    ClientSession session = current;
    return session == null ? 0 : session.previous;
  }

  /** Whether this session's lease is certain to be valid now. */
  synchronized boolean isCurrent(SessionId id) {
    return current != null && current.id.equals(id) && current.isCurrent();
  }

  /**
   * Whether this session has ended. A session whose lease may have expired has not ended until a
   * metaserver confirms it; an acknowledged heartbeat resumes it.
   */
  synchronized boolean hasEnded(SessionId id) {
    return current == null || !current.id.equals(id);
  }

  /**
   * Returns the session with this id even if its lease may have expired, or null if it has ended.
   */
  synchronized @Nullable ClientSession find(SessionId id) {
    return hasEnded(id) ? null : current;
  }

  /** Marks the session as expired and triggers the registration of a new one. */
  synchronized void markExpired(SessionId id) {
    if (current != null && current.id.equals(id)) {
      log.warn("session {} has expired; registering a new one", id);
      current.slots.values().forEach(SessionRequestSlots::expire);
      current = null;
      queueFollowUp();
    }
  }

  /** Reports a journal in a heartbeat now, and in all later ones. */
  void reportJournal(Supplier<HeldJournal> held, Deadline deadline) throws ErrorCodeException {
    rpc.reportJournal(held);
    RpcFutures.await(scheduler, sendHeartbeat(current(deadline).id, deadline));
  }

  /** Refreshes the routing on the session thread. */
  CompletableFuture<Void> refreshRoutingAsync() {
    return CompletableFuture.runAsync(
        () -> {
          try {
            refreshRouting(Deadline.in(scheduler, HEARTBEAT_TIMEOUT));
          } catch (ErrorCodeException e) {
            throw new CompletionException(e);
          }
        },
        sessionThread);
  }

  /** Sends a heartbeat as soon as possible, ahead of schedule. */
  void heartbeatNow() {
    schedule(heartbeatThread, 0, this::heartbeat);
  }

  private void heartbeat() {
    ClientSession session;
    synchronized (this) {
      if (closed) {
        return;
      }
      session = current;
    }
    try {
      renewSliceSession();
      if (session != null) {
        pendingReply.set(renew(session));
      }
      queueFollowUp();
    } catch (ErrorCodeException e) {
      onFailure(session, "no response to a heartbeat", e);
    } catch (RuntimeException e) {
      log.error("a heartbeat failed", e);
    }
  }

  private CoordinateReply renew(ClientSession session) throws ErrorCodeException {
    long sentAt = scheduler.bootNanos();
    CoordinateReply reply =
        RpcFutures.await(
            scheduler, sendHeartbeat(session.id, Deadline.in(scheduler, HEARTBEAT_TIMEOUT)));
    session.renewed(sentAt);
    synchronized (this) {
      roundTripNanos[(int) (heartbeats++ % ROUND_TRIP_SAMPLES)] = scheduler.bootNanos() - sentAt;
      fatalError = null;
      changes.signalAll();
    }
    return reply;
  }

  private void queueFollowUp() {
    if (!isFollowUpQueued.getAndSet(true)) {
      schedule(sessionThread, 0, this::followUp);
    }
  }

  /** Registers a session if there is none, or acts on the latest response to a heartbeat. */
  private void followUp() {
    isFollowUpQueued.set(false);
    CoordinateReply reply = pendingReply.getAndSet(null);
    ClientSession session;
    synchronized (this) {
      if (closed) {
        return;
      }
      session = current;
    }
    try {
      if (session == null) {
        refreshRouting(Deadline.in(scheduler, HEARTBEAT_TIMEOUT));
        ClientSession next = register(Deadline.in(scheduler, HEARTBEAT_TIMEOUT));
        // The metaservers have dropped the previous session's open files. Report them before any
        // removal can be sent.
        onHeartbeat.accept(next);
        begin(next);
        heartbeatNow(); // the registration and the report have used up part of the lease
      } else if (reply != null) {
        applyReply(reply);
        onHeartbeat.accept(session);
      }
    } catch (ErrorCodeException e) {
      onFailure(
          session, session == null ? "cannot register a session" : "cannot update the settings", e);
    } catch (RuntimeException e) {
      log.error("cannot maintain the session", e);
    }
  }

  private void applyReply(CoordinateReply reply) throws ErrorCodeException {
    if (reply.getEnablingAuth()) {
      token.acquire(fileSystem, rpc.description(), HEARTBEAT_TIMEOUT);
    }
    if (reply.getOldToken()) {
      token.credentials().reload();
    }
    // The cache key depends on the token, which can be replaced within an epoch.
    if (reply.getEnablingAuth()
        || reply.getRoutingEpoch() != routes.epoch()
        || reply.getCallerToken() != routes.current().getCacheKeyGrant().getId()) {
      refreshRouting(Deadline.in(scheduler, HEARTBEAT_TIMEOUT));
    }
  }

  private void onFailure(@Nullable ClientSession session, String what, ErrorCodeException e) {
    if (e.errorCode() == ErrorCode.SESSION_EXPIRED && session != null) {
      markExpired(session.id);
    } else {
      log.warn("{}: {}", what, e.getMessage());
    }
    if (e.errorCode() == ErrorCode.NO_SUCH_FILE_SYSTEM || RpcErrors.isAuthFailure(e)) {
      synchronized (this) {
        fatalError = e;
        changes.signalAll();
      }
    }
  }

  /** Returns why no request can succeed, if the cluster lacks the file system as it was seen. */
  synchronized Optional<String> permanentFailure() {
    return Optional.ofNullable(fatalError)
        .filter(error -> error.errorCode() == ErrorCode.NO_SUCH_FILE_SYSTEM)
        .map(ErrorCodeException::getMessage);
  }

  private CompletableFuture<CoordinateReply> sendHeartbeat(SessionId id, Deadline deadline) {
    return rpc.heartbeat(id, id.value() == saved.get(SESSION_ID), deadline);
  }

  /** Stops sending heartbeats and leaves the session to a successor, even after {@link #close}. */
  synchronized void detach() {
    closed = true;
    current = null;
    changes.signalAll();
  }

  /** Closes the session, so that other mounts need not wait for its lease to expire. */
  @Override
  public void close() {
    ClientSession session;
    synchronized (this) {
      closed = true;
      session = current;
      changes.signalAll();
    }
    heartbeatThread.shutdownNow();
    sessionThread.shutdownNow();
    if (session != null) {
      rpc.close(session.id);
    }
    SliceSession additional = sliceSession.getAndSet(null);
    if (additional != null) {
      rpc.close(additional.id);
    }
  }
}
