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
 * Changes metadata, each time exactly once however often the request has to be sent: it has a slot
 * of the session and a number there, by which its group knows it again. When the session expires,
 * the group is asked whether the request was applied; if not, it is retried in the next session.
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

  /** Files that programs here have locked exclusively. */
  private final Map<InodeId, LockClaim> locked = new ConcurrentHashMap<>();

  /**
   * @param admission told of each group that is about to admit the session
   * @param operationMax the longest wait for an answer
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
   * Has a file changed only while the locks of a claim are held.
   *
   * @param claim null: at any time
   */
  void fence(InodeId file, @Nullable LockClaim claim) {
    if (claim == null) {
      locked.remove(file);
    } else {
      locked.put(file, claim);
    }
  }

  /**
   * @throws RefusedException EIO when the file is fenced and the locks are lost
   */
  void requireLocks(InodeId file) throws RefusedException {
    LockClaim claim = locked.get(file);
    if (claim != null && !holds(claim, deadline())) {
      throw claim.lostError();
    }
  }

  /** Whether the current session holds the locks of a claim; reclaims them if it is a new one. */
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
      // ENOENT: the file is gone. BAD_REQUEST: the metaserver is of an earlier version.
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

  /** Requests about blocks that wait for an answer. */
  Unanswered unanswered() {
    return unanswered;
  }

  @FunctionalInterface
  interface SessionCall<T> {
    T run(SessionKeeper.ClientSession session) throws RefusedException;
  }

  /** {@link #inSession(Deadline, SessionCall)} within the bound of an operation. */
  <T> T inSession(SessionCall<T> call) throws RefusedException {
    return inSession(deadline(), call);
  }

  /** Makes a call in the current session, and again in the next one whenever that expires. */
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
   * What a change has made of inodes, of which some may be repeated without asking.
   *
   * @param question null: none of it may
   * @param leased inodes of which it may
   */
  record Changed(MutateReply reply, HeldLeases.@Nullable Question question, Set<Long> leased) {
    /** What to ask whether the attributes of an inode are still so; null: it is not known. */
    HeldLeases.@Nullable Question leased(InodeId inode) {
      return isLeased(inode) && question != null && question.holds(inode) ? question : null;
    }

    /** The same for the names in a directory. */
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
   * Changes something.
   *
   * @param where an inode of the group that is to carry it out: the directory, or the inode itself
   */
  Changed change(InodeId where, MutateRequest.Builder request) throws RefusedException {
    return new Operation(where, request, locked.get(where), null).run();
  }

  /**
   * Changes something by means of what a session has reserved or uploaded.
   *
   * @throws RefusedException EIO when that session ended before the change was applied
   */
  Changed changeIn(SessionId owner, InodeId where, MutateRequest.Builder request)
      throws RefusedException {
    return new Operation(where, request, locked.get(where), owner).run();
  }

  /**
   * Changes the locks of a claim that has some.
   *
   * @throws RefusedException EIO when they are lost
   */
  Changed changeLocks(LockClaim claim, MutateRequest.Builder request) throws RefusedException {
    return new Operation(claim.file(), request, claim, null).run();
  }

  /** One change, through as many sessions as it takes. */
  private final class Operation {
    private final InodeId where;
    private final GroupId group;
    private final MutateRequest.Builder request;
    private final Deadline deadline = deadline();

    /** Locks that must be held; null: none. */
    private final @Nullable LockClaim claim;

    /** The only session in which it may be applied; null: any. */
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
      // A lock that was granted in the expired session may be gone: it is requested again.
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
        // A journal tries again after any other refusal, until the fence is gone and it succeeds.
        throw request.getCommit().getStagedCount() > 0
            ? new RefusedException(
                Refusal.ENOENT, "the lock on inode %s was lost with the session".formatted(where))
            : claim.lostError();
      }
      return change(group, session, request, deadline);
    }

    /** The reply to the last attempt; null: sending the request again is safe. */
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
      // No replies were kept, as by earlier versions. A commit can tell whether it was applied.
      if (request.hasCommit()) {
        request.getCommitBuilder().setRepeated(true);
      } else if (request.hasCommitBlocks() && owner != null) {
        throw new RefusedException(Refusal.TIMED_OUT); // the writer finds out from the file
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
    if (!request.hasTime()) { // else it is of a change that was shown here before
      request.setTime(clock.now());
    }
    HeldLeases.Change change = leases.change(group);
    request.setLease(change.lease());
    return send(new Unanswered.Request(group, session, slot, request.build()), change, deadline);
  }

  /** Sends a request again; its slot is free then, unless it waits on. */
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
      if (e.refusal() == Refusal.EINTR) { // nobody will remember what names stand for then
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

  /** Also when nobody waits for the answer any more. */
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
