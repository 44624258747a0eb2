package io.curvefs.client.meta.session;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.meta.lease.EntryName;
import io.curvefs.client.meta.lease.KernelNameTracker;
import io.curvefs.client.meta.lease.MetadataReadLeaseTracker;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.StateRecord;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.ReclaimLocks;
import io.curvefs.proto.RequestId;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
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
 * The same holds across workers for a mutation sent with {@link #changeOnce}. Thread-safe.
 */
public final class MutationSender {
  private static final Logger log = LoggerFactory.getLogger(MutationSender.class);

  private final LeaderClient leaders;
  private final WallClock clock;
  private final SplitFollower follower;
  private final MountRoutingTable routes;
  private final MetaRequestMetrics requests;
  private final SessionKeeper sessions;
  private final MetadataReadLeaseTracker leases;
  private final KernelNameTracker kernelNames;
  private final Consumer<RaftGroupId> admission;
  private final Scheduler scheduler;
  private final Duration operationTimeout;
  private final MountState state;
  private final String host;
  private final InheritedMutations inherited;
  private final SentNotices notices;
  private final BlockReservationRetryQueue inDoubt = new BlockReservationRetryQueue();

  /** Files that applications on this mount have locked exclusively. */
  private final Map<InodeId, HeldFileLocks> locked = new ConcurrentHashMap<>();

  /**
   * @param admission notified of each group that is about to admit the session
   * @param operationTimeout the timeout of one operation
   */
  MutationSender(
      LeaderClient leaders,
      WallClock clock,
      SplitFollower follower,
      MountRoutingTable routes,
      MetaRequestMetrics requests,
      SessionKeeper sessions,
      MetadataReadLeaseTracker leases,
      KernelNameTracker kernelNames,
      Consumer<RaftGroupId> admission,
      Duration operationTimeout,
      MountState state,
      InheritedMutations inherited,
      SentNotices notices,
      String host) {
    this.notices = notices;
    this.host = host;
    this.state = state;
    this.inherited = inherited;
    this.leaders = leaders;
    this.clock = clock;
    this.follower = follower;
    this.routes = routes;
    this.requests = requests;
    this.sessions = sessions;
    this.leases = leases;
    this.kernelNames = kernelNames;
    this.admission = admission;
    this.scheduler = leaders.scheduler();
    this.operationTimeout = operationTimeout;
  }

  /**
   * Allows changes to a file only while the locks of a claim are held.
   *
   * @param claim the claim, or null to remove the fence
   */
  public void fence(InodeId file, @Nullable HeldFileLocks claim) {
    if (claim == null) {
      locked.remove(file);
    } else {
      locked.put(file, claim);
    }
  }

  /**
   * Checks that a fenced file's locks are still held.
   *
   * @throws ErrorCodeException EIO if the file is fenced and its locks are lost
   */
  public void requireLocks(InodeId file) throws ErrorCodeException {
    HeldFileLocks claim = locked.get(file);
    if (claim != null && !holds(claim, deadline())) {
      throw claim.lostError();
    }
  }

  /**
   * Whether the current session holds the locks of a claim. Reclaims them if the session is new.
   */
  @CanIgnoreReturnValue
  public boolean holds(HeldFileLocks claim, Deadline deadline) throws ErrorCodeException {
    return !claim.isLost() && inSession(deadline, session -> holds(claim, session, deadline));
  }

  private boolean holds(HeldFileLocks claim, SessionKeeper.ClientSession session, Deadline deadline)
      throws ErrorCodeException {
    List<SessionId> from = claim.isLost() ? List.of() : claim.reclaiming(session.id);
    if (from.isEmpty()) {
      return !claim.isLost();
    }
    ReclaimLocks.Builder reclaim = ReclaimLocks.newBuilder().setInode(claim.file().value());
    from.forEach(earlier -> reclaim.addSessions(earlier.value()));
    try {
      mutate(claim.file(), session, MutateRequest.newBuilder().setReclaimLocks(reclaim), deadline);
      if (claim.reclaimed(session.id, from)) {
        log.info("inode {}: reclaimed its locks in session {}", claim.file(), session.id);
      }
    } catch (ErrorCodeException e) {
      // ENOENT: the file was deleted.
      if (!Set.of(ErrorCode.ENOLCK, ErrorCode.ENOENT).contains(e.errorCode())) {
        throw e;
      }
      if (claim.rejected(from) && !claim.isIdle()) {
        log.warn("{}", claim.lostError().getMessage());
      }
    }
    return !claim.isLost();
  }

  public Deadline deadline() {
    return Deadline.in(scheduler, operationTimeout);
  }

  /** Returns the block requests whose outcome is still unknown. */
  BlockReservationRetryQueue inDoubtRequests() {
    return inDoubt;
  }

  @FunctionalInterface
  public interface SessionCall<T> {
    T run(SessionKeeper.ClientSession session) throws ErrorCodeException;
  }

  /** Calls {@link #inSession(Deadline, SessionCall)} with the operation timeout. */
  <T> T inSession(SessionCall<T> call) throws ErrorCodeException {
    return inSession(deadline(), call);
  }

  /**
   * Runs a call in the current session, and retries it in a new session whenever the session
   * expires.
   */
  public <T> T inSession(Deadline deadline, SessionCall<T> call) throws ErrorCodeException {
    while (true) {
      SessionKeeper.ClientSession session = sessions.current(deadline);
      try {
        return call.run(session);
      } catch (ErrorCodeException e) {
        if (e.errorCode() != ErrorCode.SESSION_EXPIRED) {
          throw e;
        }
        sessions.markExpired(session.id);
      }
    }
  }

  /** Sends a mutation when it is run. */
  @FunctionalInterface
  public interface MutationCall {
    MutationResult run() throws ErrorCodeException;
  }

  /**
   * Sends a mutation.
   *
   * @param where the directory or inode whose Raft group executes the mutation
   */
  public MutationResult change(InodeId where, MutateRequest.Builder request)
      throws ErrorCodeException {
    return new RetryingMutation(where, request, locked.get(where), null).run();
  }

  /** Like {@link #change}, and lets the caller update the request in each session that sends it. */
  MutationResult change(InodeId where, MutateRequest.Builder request, Runnable beforeAttempt)
      throws ErrorCodeException {
    RetryingMutation mutation = new RetryingMutation(where, request, locked.get(where), null);
    mutation.beforeAttempt = beforeAttempt;
    return mutation.run();
  }

  /**
   * Sends the mutation that the current FUSE request asks for. If the request is resent and an
   * earlier worker's mutation was applied, returns the result of that instead. Not for mutations
   * that a resent request might send with other content, such as commits.
   */
  MutationResult changeOnce(InodeId where, MutateRequest.Builder request)
      throws ErrorCodeException {
    RetryingMutation mutation = new RetryingMutation(where, request, locked.get(where), null);
    MutateReply earlier = inherited.replyTo(where, request.getKindCase());
    if (earlier != null) {
      notices.record(request, null);
      return MutationResult.complete(leases, earlier, leases.beginMutation(routes.groupOf(where)));
    }
    mutation.isNoted = true;
    return mutation.run();
  }

  /**
   * Sends a mutation that depends on blocks reserved or uploaded by a specific session.
   *
   * @throws ErrorCodeException EIO if that session ended before the mutation was applied
   */
  MutationResult changeIn(SessionId owner, InodeId where, MutateRequest.Builder request)
      throws ErrorCodeException {
    return new RetryingMutation(where, request, locked.get(where), owner).run();
  }

  /**
   * Changes the locks of a claim that already holds some.
   *
   * @throws ErrorCodeException EIO if the locks are lost
   */
  public MutationResult changeLocks(HeldFileLocks claim, MutateRequest.Builder request)
      throws ErrorCodeException {
    return new RetryingMutation(claim.file(), request, claim, null).run();
  }

  /** One mutation, retried across as many sessions as needed. */
  private final class RetryingMutation {
    private final InodeId where;
    private final MutateRequest.Builder request;
    private final Deadline deadline = deadline();

    /** The locks that must be held, or null if none. */
    private final @Nullable HeldFileLocks claim;

    /** The only session in which the mutation may be applied, or null for any session. */
    private final @Nullable SessionId owner;

    /** Whether a successor must be able to find the result. */
    private boolean isNoted;

    private Runnable beforeAttempt = () -> {};

    RetryingMutation(
        InodeId where,
        MutateRequest.Builder request,
        @Nullable HeldFileLocks claim,
        @Nullable SessionId owner) {
      this.where = where;
      this.request = request.clearSequence();
      this.claim = claim;
      this.owner = owner;
      DeleterScope.addTo(request, host);
      MutationScopes.declare(request, where);
    }

    MutationResult run() throws ErrorCodeException {
      try {
        MutationResult result = inSession(deadline, this::attempt);
        notices.record(request, result.reply());
        return result;
      } catch (ErrorCodeException e) {
        if (e.isInDoubt() || request.getCommit().getRepeated()) {
          notices.record(request, null);
        }
        throw e;
      }
    }

    private MutationResult attempt(SessionKeeper.ClientSession session) throws ErrorCodeException {
      // A lock granted in the expired session may have been released, so request it again.
      boolean takesLock = request.getSetLock().getLock().getType() != FileLock.Type.NONE;
      if (request.getSequence() != 0 && !takesLock) { // it was sent in an earlier session
        MutateReply lost = lostReply(session);
        if (lost != null) {
          return MutationResult.complete(leases, lost, leases.beginMutation(routes.groupOf(where)));
        }
        request.clearSequence();
      }
      if (owner != null && !owner.equals(session.id)) {
        throw new ErrorCodeException(
            ErrorCode.EIO,
            "session %s was lost, and with it the reserved blocks of inode %s: open the file again"
                .formatted(owner, where));
      }
      if (claim != null && !holds(claim, session, deadline)) {
        // The write-back journal retries after any other error, and would succeed once the fence is
        // removed.
        throw request.getCommit().getStagedCount() > 0
            ? new ErrorCodeException(
                ErrorCode.ENOENT, "the lock on inode %s was lost with the session".formatted(where))
            : claim.lostError();
      }
      beforeAttempt.run();
      return change(where, session, request, deadline, isNoted);
    }

    /**
     * Returns the stored reply to the last attempt, or null if it is safe to resend the request.
     */
    private @Nullable MutateReply lostReply(SessionKeeper.ClientSession session)
        throws ErrorCodeException {
      RequestId last =
          RequestId.newBuilder()
              .setSession(request.getTarget().getSession())
              .setSlot(request.getSlot())
              .setSequence(request.getSequence())
              .build();
      try {
        return routes
            .retryAfterSplit(
                () ->
                    Optional.ofNullable(
                        storedReply(routes.groupOf(where), last, session, deadline)))
            .orElse(null);
      } catch (ErrorCodeException e) {
        if (!isReplyGone(e)) {
          throw e;
        }
      }
      // The replies are no longer stored. A commit can detect whether it was already
      // applied.
      if (request.hasCommit()) {
        request.getCommitBuilder().setRepeated(true);
      } else if (request.hasCommitBlocks() && owner != null) {
        // the writer determines the outcome by inspecting the file
        throw new ErrorCodeException(ErrorCode.TIMED_OUT);
      } else if (!request.hasCommitBlocks() && !request.hasSetLock() && !request.hasMarkPending()) {
        throw new ErrorCodeException(
            ErrorCode.EIO,
            "the session expired during a change of inode %s, and the metaservers cannot tell whether it was applied"
                .formatted(where));
      }
      return null;
    }
  }

  /**
   * Returns the reply to a request of an expired session, or null if it was never applied.
   *
   * @throws ErrorCodeException see {@link #isReplyGone}
   */
  private @Nullable MutateReply storedReply(
      RaftGroupId group, RequestId request, SessionKeeper.ClientSession session, Deadline deadline)
      throws ErrorCodeException {
    ReadRequest read =
        ReadRequest.newBuilder()
            .setTarget(routes.target(group, session.id.value()))
            .setGetLostReply(request)
            .build();
    ReadReply reply =
        RpcFutures.await(
            scheduler,
            requests.send(
                read.getKindCase(),
                () -> leaders.call(group, RpcMethod.READ, read, ReadReply.class, deadline)));
    return reply.hasLostReply() ? reply.getLostReply() : null;
  }

  /** Whether a failure means that the group cannot tell if an earlier request was applied. */
  static boolean isReplyGone(ErrorCodeException failure) {
    return failure.errorCode() == ErrorCode.EIO;
  }

  /**
   * Makes the outcome of an earlier worker's request final, by sending a substitute with the same
   * slot and sequence number. The group applies only the first of the two.
   *
   * @return the reply to whichever was applied; null if the session has expired without either
   * @throws ErrorCodeException see {@link #isReplyGone}
   */
  @CanIgnoreReturnValue
  @Nullable MutateReply supersede(
      RaftGroupId group, RequestId request, MutateRequest.Builder substitute)
      throws ErrorCodeException {
    Deadline deadline = deadline();
    MutateRequest message =
        substitute
            .setTarget(routes.target(group, request.getSession()))
            .setSlot(request.getSlot())
            .setSequence(request.getSequence())
            .setTime(clock.now())
            .build();
    return inSession(
            deadline,
            session ->
                Optional.ofNullable(
                    session.id.value() == request.getSession()
                        ? RpcFutures.await(
                            scheduler,
                            leaders.call(
                                group, RpcMethod.MUTATE, message, MutateReply.class, deadline))
                        : storedReply(group, request, session, deadline)))
        .orElse(null);
  }

  /** Sends a mutation to an inode's group in one session. */
  @CanIgnoreReturnValue
  public MutateReply mutate(
      InodeId where,
      SessionKeeper.ClientSession session,
      MutateRequest.Builder request,
      Deadline deadline)
      throws ErrorCodeException {
    return change(where, session, request, deadline, /* isNoted= */ false).reply();
  }

  /** Sends a mutation of a group's space on volumes in one session. */
  @CanIgnoreReturnValue
  public MutateReply mutate(
      RaftGroupId group,
      SessionKeeper.ClientSession session,
      MutateRequest.Builder request,
      Deadline deadline)
      throws ErrorCodeException {
    return change(group, null, session, request, deadline, /* isNoted= */ false).reply();
  }

  private MutationResult change(
      InodeId where,
      SessionKeeper.ClientSession session,
      MutateRequest.Builder request,
      Deadline deadline,
      boolean isNoted)
      throws ErrorCodeException {
    RaftGroupId group = routes.groupOf(where);
    admission.accept(group);
    return change(group, where, session, request, deadline, isNoted);
  }

  /**
   * Sends a mutation in one session.
   *
   * @param where see {@link SplitFollower#mutate}
   * @param isNoted whether to note it under that inode for the current FUSE request
   */
  private MutationResult change(
      RaftGroupId group,
      @Nullable InodeId where,
      SessionKeeper.ClientSession session,
      MutateRequest.Builder request,
      Deadline deadline,
      boolean isNoted)
      throws ErrorCodeException {
    SessionRequestSlots.RequestSlot slot = session.slots(group).acquire(deadline);
    long lockedInode =
        Math.max(request.getSetLock().getInode(), request.getReclaimLocks().getInode());
    request
        .setTarget(routes.target(group, session.id.value()))
        .setSlot(slot.number)
        .setSequence(slot.next(lockedInode));
    if (!request.hasTime()) { // otherwise keep the timestamp that this mount has already exposed
      request.setTime(clock.now());
    }
    MutationScopes.declareIfEmpty(request);
    Set<EntryName> removed = MutationScopes.removedNames(request);
    MetadataReadLeaseTracker.PendingMutation change =
        leases.beginMutation(group, MutationScopes.of(request), removed);
    if (!removed.isEmpty()) { // only now that these names cannot be pinned again
      request.setRemovedNamesMillis(kernelNames.beginRemoval(removed));
    }
    if (request.hasLink()) {
      extendToLinkedFile(request, group, change);
    }
    request.setLease(change.lease());
    BlockReservationRetryQueue.SlottedRequest slotted =
        new BlockReservationRetryQueue.SlottedRequest(group, session, slot, request.build());
    return isNoted && where != null
        ? sendNoted(slotted, where, change, deadline)
        : send(slotted, where, change, deadline, slotted::releaseSlot);
  }

  /** Saves a recall for each link of a tree, and the request for the attributes that follows. */
  private void extendToLinkedFile(
      MutateRequest.Builder request,
      RaftGroupId home,
      MetadataReadLeaseTracker.PendingMutation change) {
    InodeId file = new InodeId(request.getLink().getInode());
    RaftGroupId group = routes.knownGroupOf(file);
    request.getScopeBuilder().clearLinkedGroup();
    if (group != null && !group.equals(home)) {
      request.getScopeBuilder().setLinkedGroup(group.value());
      leases.extendScope(change, group, file);
    }
  }

  /** Keeps the slot, and so the group's stored reply, until the kernel has its own reply. */
  private MutationResult sendNoted(
      BlockReservationRetryQueue.SlottedRequest request,
      InodeId where,
      MetadataReadLeaseTracker.PendingMutation change,
      Deadline deadline)
      throws ErrorCodeException {
    StateRecord note = inherited.note(where, request.message());
    boolean mayBeApplied = true;
    try {
      return send(request, where, change, deadline, () -> {});
    } catch (ErrorCodeException e) {
      mayBeApplied = e.isInDoubt() || e.errorCode() == ErrorCode.SESSION_EXPIRED;
      throw e;
    } finally {
      if (mayBeApplied) {
        state.currentRequest().afterReply(request::releaseSlot);
      } else {
        note.remove();
        request.releaseSlot();
      }
    }
  }

  /** Resends a request. Its slot is released unless the request remains in doubt. */
  MutateReply send(BlockReservationRetryQueue.SlottedRequest request, Deadline deadline)
      throws ErrorCodeException {
    return send(
            request, null, leases.beginMutation(request.group()), deadline, request::releaseSlot)
        .reply();
  }

  private MutationResult send(
      BlockReservationRetryQueue.SlottedRequest request,
      @Nullable InodeId where,
      MetadataReadLeaseTracker.PendingMutation change,
      Deadline deadline,
      Runnable releaseSlot)
      throws ErrorCodeException {
    boolean isInDoubt = false;
    CompletableFuture<MutationResult> response =
        requests
            .send(
                request.message().getKindCase(),
                () -> follower.mutate(request.message(), where, deadline))
            .whenComplete((reply, failure) -> failed(change, failure))
            .thenApply(reply -> MutationResult.complete(leases, reply, change));
    try {
      MutationResult result = RpcFutures.await(scheduler, response);
      request.slot().markAnswered();
      return result;
    } catch (ErrorCodeException e) {
      if (!e.isInDoubt()) {
        request.slot().markAnswered();
      }
      // the caller will not update the cached entries, so invalidate them
      if (e.errorCode() == ErrorCode.EINTR) {
        response.thenAccept(
            changed ->
                changed.reply().getChangedList().forEach(id -> leases.invalidate(new InodeId(id))));
      }
      if (e.errorCode() == ErrorCode.SESSION_EXPIRED) {
        request.session().slots(request.group()).expire();
      }
      isInDoubt = e.isInDoubt() && inDoubt.offer(request);
      throw e;
    } finally {
      if (!isInDoubt) {
        releaseSlot.run();
      }
    }
  }

  /** Updates the lease state after a failure. Runs even if the caller has stopped waiting. */
  private void failed(
      MetadataReadLeaseTracker.PendingMutation change, @Nullable Throwable failure) {
    if (failure == null) {
      return;
    }
    if (RpcErrors.unwrap(failure) instanceof ErrorCodeException refused && !refused.isInDoubt()) {
      leases.completeMutation(change, List.of());
    } else {
      leases.markInDoubt(change);
    }
  }
}
