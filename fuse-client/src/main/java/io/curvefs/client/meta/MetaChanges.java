package io.curvefs.client.meta;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.lease.HeldLeases;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.GroupId;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.ReclaimLocks;
import io.curvefs.proto.RequestId;
import io.curvefs.rpc.Deadline;
import io.curvefs.rpc.LeaderClient;
import io.curvefs.rpc.RefusalReply;
import io.curvefs.rpc.RpcMethod;
import io.curvefs.time.WallClock;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sends metadata mutations with exactly-once semantics. Each request carries a session slot and a
 * sequence number, by which the Raft group detects retries. If the session expires, the group is
 * queried for whether the request was applied; if it was not, it is retried in the next session.
 * Thread-safe.
 */
final class MetaChanges {
  private static final Logger log = LoggerFactory.getLogger(MetaChanges.class);

  private final LeaderClient leaders;
  private final Routes routes;
  private final MetaRequests requests;
  private final SessionKeeper sessions;
  private final HeldLeases leases;
  private final Consumer<GroupId> admission;
  private final WallClock clock;
  private final Duration operationMax;
  private final Unanswered unanswered = new Unanswered();

  /** Files that applications on this mount have locked exclusively. */
  private final Map<InodeId, LockClaim> locked = new ConcurrentHashMap<>();

  /**
   * Creates the sender.
   *
   * @param admission notified of each group that is about to admit the session
   * @param operationMax the timeout of one operation
   */
  MetaChanges(
      LeaderClient leaders,
      Routes routes,
      MetaRequests requests,
      SessionKeeper sessions,
      HeldLeases leases,
      Consumer<GroupId> admission,
      WallClock clock,
      Duration operationMax) {
    this.leaders = leaders;
    this.routes = routes;
    this.requests = requests;
    this.sessions = sessions;
    this.leases = leases;
    this.admission = admission;
    this.clock = clock;
    this.operationMax = operationMax;
  }

  /**
   * Allows changes to a file only while the locks of a claim are held.
   *
   * @param claim the claim, or null to remove the fence
   */
  void fence(InodeId file, @Nullable LockClaim claim) {
    if (claim == null) {
      locked.remove(file);
    } else {
      locked.put(file, claim);
    }
  }

  /**
   * Checks that a fenced file's locks are still held.
   *
   * @throws RefusedException EIO if the file is fenced and its locks are lost
   */
  void requireLocks(InodeId file) throws RefusedException {
    LockClaim claim = locked.get(file);
    if (claim != null && !holds(claim, deadline())) {
      throw claim.lostError();
    }
  }

  /**
   * Whether the current session holds the locks of a claim. Reclaims them if the session is new.
   */
  @CanIgnoreReturnValue
  boolean holds(LockClaim claim, Deadline deadline) throws RefusedException {
    return !claim.isLost() && inSession(deadline, session -> holds(claim, session, deadline));
  }

  private boolean holds(LockClaim claim, SessionKeeper.ClientSession session, Deadline deadline)
      throws RefusedException {
    List<SessionId> from = claim.isLost() ? List.of() : claim.reclaiming(session.id);
    if (from.isEmpty()) {
      return !claim.isLost();
    }
    ReclaimLocks.Builder reclaim = ReclaimLocks.newBuilder().setInode(claim.file().value());
    from.forEach(earlier -> reclaim.addSessions(earlier.value()));
    GroupId group = routes.groupOf(claim.file());
    try {
      change(group, session, MutateRequest.newBuilder().setReclaimLocks(reclaim), deadline);
      if (claim.reclaimed(session.id, from)) {
        log.info("inode {}: reclaimed its locks in session {}", claim.file(), session.id);
      }
    } catch (RefusedException e) {
      // ENOENT: the file was deleted. BAD_REQUEST: the metaserver runs an older version.
      if (!Set.of(Refusal.ENOLCK, Refusal.ENOENT, Refusal.BAD_REQUEST).contains(e.refusal())) {
        throw e;
      }
      if (claim.refused(from)) {
        log.warn("{}", claim.lostError().getMessage());
      }
    }
    return !claim.isLost();
  }

  Deadline deadline() {
    return Deadline.in(operationMax);
  }

  /** Returns the block requests whose outcome is still unknown. */
  Unanswered unanswered() {
    return unanswered;
  }

  @FunctionalInterface
  interface SessionCall<T> {
    T run(SessionKeeper.ClientSession session) throws RefusedException;
  }

  /** Calls {@link #inSession(Deadline, SessionCall)} with the operation timeout. */
  <T> T inSession(SessionCall<T> call) throws RefusedException {
    return inSession(deadline(), call);
  }

  /**
   * Runs a call in the current session, and retries it in a new session whenever the session
   * expires.
   */
  <T> T inSession(Deadline deadline, SessionCall<T> call) throws RefusedException {
    while (true) {
      SessionKeeper.ClientSession session = sessions.current(deadline);
      try {
        return call.run(session);
      } catch (RefusedException e) {
        if (e.refusal() != Refusal.SESSION_EXPIRED) {
          throw e;
        }
        sessions.lost(session.id);
      }
    }
  }

  /**
   * The response to a mutation, and the changed inodes that may be cached under a lease.
   *
   * @param question the lease stamp, or null if nothing is leased
   * @param leased the inodes that the lease covers
   */
  record Changed(MutateReply reply, HeldLeases.@Nullable Question question, Set<Long> leased) {
    /**
     * Returns the stamp that validates an inode's attributes, or null if no valid lease covers
     * them.
     */
    HeldLeases.@Nullable Question leased(InodeId inode) {
      return isLeased(inode) && question != null && question.holds(inode) ? question : null;
    }

    /**
     * Returns the stamp that validates a directory's entries, or null if no valid lease covers
     * them.
     */
    HeldLeases.@Nullable Question leasedNames(InodeId directory) {
      return isLeased(directory) && question != null && question.holdsNames(directory)
          ? question
          : null;
    }

    private boolean isLeased(InodeId inode) {
      return leased.contains(inode.value());
    }
  }

  /**
   * Sends a mutation.
   *
   * @param where the directory or inode whose Raft group executes the mutation
   */
  Changed change(InodeId where, MutateRequest.Builder request) throws RefusedException {
    return new Operation(where, request, locked.get(where), null).run();
  }

  /**
   * Sends a mutation that depends on blocks reserved or uploaded by a specific session.
   *
   * @throws RefusedException EIO if that session ended before the mutation was applied
   */
  Changed changeIn(SessionId owner, InodeId where, MutateRequest.Builder request)
      throws RefusedException {
    return new Operation(where, request, locked.get(where), owner).run();
  }

  /**
   * Changes the locks of a claim that already holds some.
   *
   * @throws RefusedException EIO if the locks are lost
   */
  Changed changeLocks(LockClaim claim, MutateRequest.Builder request) throws RefusedException {
    return new Operation(claim.file(), request, claim, null).run();
  }

  /** One mutation, retried across as many sessions as needed. */
  private final class Operation {
    private final InodeId where;
    private final GroupId group;
    private final MutateRequest.Builder request;
    private final Deadline deadline = deadline();

    /** The locks that must be held, or null if none. */
    private final @Nullable LockClaim claim;

    /** The only session in which the mutation may be applied, or null for any session. */
    private final @Nullable SessionId owner;

    Operation(
        InodeId where,
        MutateRequest.Builder request,
        @Nullable LockClaim claim,
        @Nullable SessionId owner)
        throws RefusedException {
      this.where = where;
      this.group = routes.groupOf(where);
      this.request = request.clearSequence();
      this.claim = claim;
      this.owner = owner;
    }

    Changed run() throws RefusedException {
      admission.accept(group);
      return inSession(deadline, this::attempt);
    }

    private Changed attempt(SessionKeeper.ClientSession session) throws RefusedException {
      // A lock granted in the expired session may have been released, so request it again.
      boolean takesLock = request.getSetLock().getLock().getType() != FileLock.Type.NONE;
      if (request.getSequence() != 0 && !takesLock) { // it was sent in an earlier session
        MutateReply lost = lostReply(session);
        if (lost != null) {
          return changed(lost, leases.change(group));
        }
        request.clearSequence();
      }
      if (owner != null && !owner.equals(session.id)) {
        throw new RefusedException(
            Refusal.EIO,
            "session %s was lost, and with it the reserved blocks of inode %s: open the file again"
                .formatted(owner, where));
      }
      if (claim != null && !holds(claim, session, deadline)) {
        // The write-back journal retries after any other error, and would succeed once the fence is
        // removed.
        throw request.getCommit().getStagedCount() > 0
            ? new RefusedException(
                Refusal.ENOENT, "the lock on inode %s was lost with the session".formatted(where))
            : claim.lostError();
      }
      return change(group, session, request, deadline);
    }

    /**
     * Returns the stored reply to the last attempt, or null if it is safe to resend the request.
     */
    private @Nullable MutateReply lostReply(SessionKeeper.ClientSession session)
        throws RefusedException {
      ReadRequest read =
          ReadRequest.newBuilder()
              .setTarget(routes.target(group, session.id.value()))
              .setGetLostReply(
                  RequestId.newBuilder()
                      .setSession(request.getTarget().getSession())
                      .setSlot(request.getSlot())
                      .setSequence(request.getSequence()))
              .build();
      try {
        ReadReply reply =
            Answers.await(
                requests.send(
                    read.getKindCase(),
                    () -> leaders.call(group, RpcMethod.READ, read, ReadReply.class, deadline)));
        return reply.hasLostReply() ? reply.getLostReply() : null;
      } catch (RefusedException e) {
        if (e.refusal() != Refusal.EIO && e.refusal() != Refusal.BAD_REQUEST) {
          throw e;
        }
      }
      // No replies were stored, as with older versions. A commit can detect whether it was already
      // applied.
      if (request.hasCommit()) {
        request.getCommitBuilder().setRepeated(true);
      } else if (request.hasCommitBlocks() && owner != null) {
        // the writer determines the outcome by inspecting the file
        throw new RefusedException(Refusal.TIMED_OUT);
      } else if (!request.hasCommitBlocks() && !request.hasSetLock()) {
        throw new RefusedException(
            Refusal.EIO,
            "the session expired during a change of inode %s, and the metaservers cannot tell whether it was applied"
                .formatted(where));
      }
      return null;
    }
  }

  MutateReply mutate(
      GroupId group, SessionKeeper.ClientSession session, MutateRequest.Builder request)
      throws RefusedException {
    return mutate(group, session, request, Deadline.in(operationMax));
  }

  MutateReply mutate(
      GroupId group,
      SessionKeeper.ClientSession session,
      MutateRequest.Builder request,
      Deadline deadline)
      throws RefusedException {
    return change(group, session, request, deadline).reply;
  }

  @CanIgnoreReturnValue
  private Changed change(
      GroupId group,
      SessionKeeper.ClientSession session,
      MutateRequest.Builder request,
      Deadline deadline)
      throws RefusedException {
    SessionSlots.Slot slot = session.slots(group).take(deadline);
    request
        .setTarget(routes.target(group, session.id.value()))
        .setSlot(slot.number)
        .setSequence(slot.next());
    if (!request.hasTime()) { // otherwise keep the timestamp that this mount has already exposed
      request.setTime(clock.now());
    }
    HeldLeases.Change change = leases.change(group);
    request.setLease(change.lease());
    return send(new Unanswered.Request(group, session, slot, request.build()), change, deadline);
  }

  /** Resends a request. Its slot is released unless the request remains in doubt. */
  MutateReply send(Unanswered.Request request, Deadline deadline) throws RefusedException {
    return send(request, leases.change(request.group()), deadline).reply;
  }

  private Changed send(Unanswered.Request request, HeldLeases.Change change, Deadline deadline)
      throws RefusedException {
    boolean waits = false;
    CompletableFuture<Changed> answer =
        requests
            .send(
                request.message().getKindCase(),
                () ->
                    leaders.call(
                        request.group(),
                        RpcMethod.MUTATE,
                        request.message(),
                        MutateReply.class,
                        deadline))
            .whenComplete((reply, failure) -> failed(change, failure))
            .thenApply(reply -> changed(reply, change));
    try {
      return Answers.await(answer);
    } catch (RefusedException e) {
      // the caller will not update the cached entries, so invalidate them
      if (e.refusal() == Refusal.EINTR) {
        answer.thenAccept(
            changed ->
                changed.reply.getChangedList().forEach(id -> leases.forget(new InodeId(id))));
      }
      if (e.refusal() == Refusal.SESSION_EXPIRED) {
        request.session().slots(request.group()).expire();
      }
      waits = Unanswered.isNoAnswer(e) && unanswered.keep(request);
      throw e;
    } finally {
      if (!waits) {
        request.giveSlot();
      }
    }
  }

  /** Updates the lease state after a failure. Runs even if the caller has stopped waiting. */
  private void failed(HeldLeases.Change change, @Nullable Throwable failure) {
    if (failure == null) {
      return;
    }
    if (RefusalReply.unwrap(failure) instanceof RefusedException refused
        && !Unanswered.isNoAnswer(refused)) {
      leases.answered(change, List.of());
    } else {
      leases.doubt(change);
    }
  }

  private Changed changed(MutateReply reply, HeldLeases.Change change) {
    if (reply.getChangedBefore()) {
      leases.forgetAll();
    }
    List<InodeId> inodes = reply.getChangedList().stream().map(InodeId::new).toList();
    HeldLeases.Question leased = leases.answered(change, inodes);
    if (reply.getLease() == 0) {
      return new Changed(reply, null, Set.of());
    }
    Set<Long> known = new HashSet<>(reply.getChangedList());
    known.removeAll(reply.getNotLeasedList());
    return new Changed(reply, leased, known);
  }
}
