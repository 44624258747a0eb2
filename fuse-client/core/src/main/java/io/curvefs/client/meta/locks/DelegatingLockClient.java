package io.curvefs.client.meta.locks;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.locks.LockClient.FirstLockResult;
import io.curvefs.client.meta.session.HeldFileLocks;
import io.curvefs.client.meta.session.LockDelegationReturn;
import io.curvefs.client.meta.session.LockedFile;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.session.RpcFutures;
import io.curvefs.client.state.HandoverParticipant;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.posix.LockList;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.LockDelegation;
import io.curvefs.proto.LockTurn;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Takes the locks of applications as {@link LockClient} does, but asks for a file's
 * <em>delegation</em> when the file is locked again soon after a release. Under a delegation, locks
 * need no request. It belongs to the file's claim, so it expires, is reclaimed and fences like any
 * other lock.
 *
 * <p>Invariant: the file's row has either the locks that were granted, or the delegation, which
 * conflicts with every lock. One log entry replaces either by the other, and no lock changes while
 * the outcome of that entry is unknown.
 *
 * <p>Thread-safe, but the calls for one file must not overlap.
 */
public final class DelegatingLockClient implements HandoverParticipant {
  private static final Logger log = LoggerFactory.getLogger(DelegatingLockClient.class);

  private static final int DELEGATIONS_MAX = 256;
  private static final int RELEASES_MAX = 1024;
  private static final Duration RETRY_DELAY = Duration.ofSeconds(1);

  /**
   * An open database keeps its delegation through this many polls without a lock change, which take
   * 30 s. A new one would cost a SQLite transaction six Raft entries, whereas a poll costs none.
   */
  private static final int IDLE_POLLS_MAX = 15;

  private final FileAttributeCache cache;
  private final MetaClient meta;
  private final LockClient locks;

  @GuardedBy("this")
  private final Map<HeldFileLocks, ClaimedFile> claimed = new HashMap<>();

  /** The files that have a delegation, or may have one. */
  @GuardedBy("this")
  private final Map<InodeId, ClaimedFile> delegated = new LinkedHashMap<>();

  /** The time of each file's last release, oldest first. */
  @GuardedBy("this")
  private final Map<InodeId, Long> releasedAt = new LinkedHashMap<>();

  @GuardedBy("this")
  private boolean isHandingOver;

  private static final class Delegation {
    final long id;
    final StateRecord saved;

    /** False until it is confirmed, and again once it is to be returned. */
    volatile boolean isUsable;

    /** Whether a lock has changed during the current poll. */
    volatile boolean wasUsed;

    /** Whether it was requested for an fcntl(2) lock, as databases use them. */
    final boolean isForRanges;

    Delegation(long id, StateRecord saved, boolean isForRanges) {
      this.isForRanges = isForRanges;
      this.id = id;
      this.saved = saved;
    }
  }

  /** The locks of one claim. Changed only between {@link #enter} and {@link #leave}. */
  private final class ClaimedFile {
    final InodeId inode;
    private final AtomicReference<@Nullable CompletableFuture<Boolean>> entered =
        new AtomicReference<>();

    /** Null until the first request has ended. */
    volatile @Nullable HeldFileLocks claim;

    /** Without sessions. Includes a lock that may have been taken. */
    volatile List<FileLock> granted = List.of();

    volatile @Nullable Delegation delegation;

    ClaimedFile(InodeId inode) {
      this.inode = inode;
    }

    /** Unlike a monitor, this lets a signal end the wait for a return during an outage. */
    void enter() throws ErrorCodeException {
      CompletableFuture<Boolean> own = new CompletableFuture<>();
      for (CompletableFuture<Boolean> other = entered.compareAndExchange(null, own);
          other != null;
          other = entered.compareAndExchange(null, own)) {
        RpcFutures.await(meta.scheduler(), other);
      }
    }

    void leave() {
      Objects.requireNonNull(entered.getAndSet(null)).complete(true);
    }
  }

  public DelegatingLockClient(LockClient locks) {
    this.cache = locks.cache();
    this.meta = locks.meta();
    this.locks = locks;
  }

  /** Returns the inherited locks to the first caller, which is responsible for them from now on. */
  public synchronized List<LockedFile> takeInherited() {
    List<LockedFile> inherited = meta.takeInheritedLocks();
    for (LockedFile each : inherited) {
      for (HeldFileLocks claim : each.claims()) {
        ClaimedFile file = new ClaimedFile(claim.file());
        file.claim = claim;
        file.granted =
            each.saved().locks().stream()
                .filter(claim::includes)
                .map(lock -> lock.toBuilder().clearSession().build())
                .toList();
        claimed.put(claim, file);
      }
    }
    return inherited;
  }

  /** See {@link LockClient#first(InodeId, FileLock)}. The claim lasts until {@link #end}. */
  public FirstLockResult first(InodeId inode, FileLock lock, LockContention contention)
      throws ErrorCodeException {
    FirstLockResult cached = firstUnderDelegation(inode, lock);
    if (cached != null) {
      return cached;
    }
    ClaimedFile file = new ClaimedFile(inode);
    file.enter();
    try {
      MutateRequest.Builder request = request(file, lock, contention);
      FirstLockResult first = locks.first(inode, request, reply -> onReply(file, reply));
      file.claim = first.claim();
      synchronized (this) {
        claimed.put(first.claim(), file);
      }
      record(file, lock);
      watchOrReturn(file);
      return first;
    } catch (ErrorCodeException e) {
      removeDelegation(file); // it was refused, or its session has ended
      throw e;
    } finally {
      file.leave();
    }
  }

  /** Returns null if the file has no delegation, or has none any more. */
  private @Nullable FirstLockResult firstUnderDelegation(InodeId inode, FileLock lock)
      throws ErrorCodeException {
    ClaimedFile file = delegatedFile(inode);
    if (file == null) {
      return null;
    }
    file.enter();
    try {
      HeldFileLocks claim = file.claim;
      if (claim == null || !claim.isIdle()) { // its locks are lost
        returnDelegation(file);
        return null;
      }
      Attributes now = attributesAtGrant(file, lock);
      if (!keepsDelegation(file, claim)) {
        return null;
      }
      claim.setIdle(false);
      record(file, lock);
      return new FirstLockResult(claim, now, null);
    } finally {
      file.leave();
    }
  }

  /** See {@link LockClient#set}. */
  @CanIgnoreReturnValue
  public @Nullable Attributes set(HeldFileLocks claim, FileLock change, LockContention contention)
      throws ErrorCodeException {
    ClaimedFile file = claimedFile(claim);
    boolean takes = change.getType() != FileLock.Type.NONE;
    file.enter();
    try {
      if (LockList.conflict(file.granted, change) != null) {
        throw new ErrorCodeException(ErrorCode.EAGAIN);
      }
      Attributes now = takes ? attributesAtGrant(file, change) : null;
      if (keepsDelegation(file, claim)) {
        record(file, change);
        return now;
      }
      return send(file, claim, change, contention);
    } finally {
      file.leave();
    }
  }

  private @Nullable Attributes send(
      ClaimedFile file, HeldFileLocks claim, FileLock change, LockContention contention)
      throws ErrorCodeException {
    MutateReply reply;
    try {
      reply = meta.mutations().changeLocks(claim, request(file, change, contention)).reply();
    } catch (ErrorCodeException e) {
      if (change.getType() != FileLock.Type.NONE && e.isInDoubt()) {
        record(file, change);
      }
      if (e.errorCode() == ErrorCode.EAGAIN) {
        removeDelegation(file);
      }
      watchOrReturn(file);
      throw e;
    }
    onReply(file, reply);
    record(file, change);
    watchOrReturn(file);
    return locks.attributes(file.inode, reply);
  }

  /** Returns the locks on a file, or none while the file is delegated to this mount. */
  public List<FileLock> remoteLocks(InodeId inode) throws ErrorCodeException {
    ClaimedFile file = delegatedFile(inode);
    if (file != null) {
      file.enter();
      try {
        HeldFileLocks claim = file.claim;
        if (claim != null && keepsDelegation(file, claim)) {
          return List.of();
        }
      } finally {
        file.leave();
      }
    }
    return locks.of(inode);
  }

  /** Ends a claim that no longer holds any locks. It is discarded after its delegation. */
  public synchronized void end(HeldFileLocks claim) {
    claim.setIdle(true);
    discardIfUnused(claimedFile(claim));
  }

  private synchronized ClaimedFile claimedFile(HeldFileLocks claim) {
    return Objects.requireNonNull(claimed.get(claim));
  }

  private synchronized @Nullable ClaimedFile delegatedFile(InodeId inode) {
    return delegated.get(inode);
  }

  @GuardedBy("this")
  private void discardIfUnused(ClaimedFile file) {
    HeldFileLocks claim = file.claim;
    if (claim != null && claim.isIdle() && file.delegation == null) {
      claimed.remove(claim);
      locks.end(claim);
    }
  }

  /**
   * Other hosts can write to a delegated file only without a lock. An owner's first lock shows such
   * writes. Its further locks do not ask again, because compaction keeps a busy database unleased.
   *
   * <p>The read may outlast the session, so it must precede {@link #keepsDelegation}.
   *
   * @return null if the file has no delegation
   */
  private @Nullable Attributes attributesAtGrant(ClaimedFile file, FileLock lock)
      throws ErrorCodeException {
    if (file.delegation == null) {
      return null;
    }
    if (file.granted.stream()
        .anyMatch(own -> own.getOwner() == lock.getOwner() && own.getFlock() == lock.getFlock())) {
      return cache.attributes(file.inode);
    }
    Attributes leased = cache.leasedAttributes(file.inode);
    return leased != null ? leased : cache.freshAttributes(file.inode);
  }

  private synchronized void record(ClaimedFile file, FileLock change) {
    file.granted = LockList.with(file.granted, change);
    if (change.getType() == FileLock.Type.NONE) {
      releasedAt.remove(file.inode);
      releasedAt.put(file.inode, meta.scheduler().nanoTime());
      if (releasedAt.size() > RELEASES_MAX) {
        releasedAt.remove(releasedAt.keySet().iterator().next());
      }
    }
  }

  /**
   * Returns the request for a change, which also asks for a delegation if that is likely to pay.
   */
  private synchronized MutateRequest.Builder request(
      ClaimedFile file, FileLock change, LockContention contention) {
    MutateRequest.Builder request = LockClient.request(file.inode, change, contention);
    Long released = releasedAt.get(file.inode);
    if (change.getType() == FileLock.Type.NONE
        || released == null
        || meta.scheduler().nanoTime() - released > LockList.RECALL_POLL_PERIOD.toNanos()
        || file.granted.size() > LockList.DELEGATED_LOCKS_MAX / 2
        || delegated.size() >= DELEGATIONS_MAX
        || delegated.containsKey(file.inode)
        || isHandingOver) {
      return request;
    }
    long id = meta.scheduler().random().nextLong();
    file.delegation =
        new Delegation(
            id,
            meta.state().add(RecordKind.LOCK_DELEGATION, file.inode.value(), id),
            !change.getFlock());
    delegated.put(file.inode, file);
    return request.setDelegate(LockDelegation.newBuilder().setId(id).addAllLocks(file.granted));
  }

  private void onReply(ClaimedFile file, MutateReply reply) {
    Delegation delegation = file.delegation;
    if (delegation != null && reply.getDelegated()) {
      delegation.isUsable = true;
    } else {
      removeDelegation(file);
    }
  }

  private synchronized void removeDelegation(ClaimedFile file) {
    Delegation delegation = file.delegation;
    if (delegation != null) {
      delegation.saved.remove();
      file.delegation = null;
      delegated.remove(file.inode);
      discardIfUnused(file);
    }
  }

  /** Returns the file's delegation to the leader, unless the next change may be made under it. */
  private boolean keepsDelegation(ClaimedFile file, HeldFileLocks claim) throws ErrorCodeException {
    Delegation delegation = file.delegation;
    if (delegation == null) {
      return false;
    }
    boolean hasRoom = file.granted.size() + 2 <= LockList.DELEGATED_LOCKS_MAX; // for a split
    if (locks.holds(claim) && delegation.isUsable && hasRoom) {
      delegation.wasUsed = true;
      return true;
    }
    return !returnDelegation(file);
  }

  @CanIgnoreReturnValue
  private boolean returnDelegation(ClaimedFile file) throws ErrorCodeException {
    Delegation delegation = file.delegation;
    if (delegation == null) {
      return true;
    }
    delegation.isUsable = false;
    LockDelegation returned =
        LockDelegation.newBuilder().setId(delegation.id).addAllLocks(file.granted).build();
    if (!LockDelegationReturn.run(meta, file.inode, file.claim, returned)) {
      return false;
    }
    removeDelegation(file);
    return true;
  }

  /** Follows a request that may have asked for a delegation. */
  private void watchOrReturn(ClaimedFile file) {
    Delegation delegation = file.delegation;
    if (delegation != null) {
      poll(file, delegation, 0);
    }
  }

  /** Keeps the delegation until it is recalled, a poll fails, or its locks no longer change. */
  private void poll(ClaimedFile file, Delegation delegation, int idlePolls) {
    HeldFileLocks claim = file.claim;
    if (claim == null || !delegation.isUsable) {
      returnInBackground(file, delegation);
      return;
    }
    delegation.wasUsed = false;
    meta.reads()
        .awaitRecall(file.inode, claim.holder().value(), delegation.id)
        .whenComplete(
            (turn, failure) -> {
              int idle = delegation.wasUsed ? 0 : idlePolls + 1;
              boolean isOpenDatabase = delegation.isForRanges && meta.opens().isOpen(file.inode);
              if (turn == LockTurn.POLL_AGAIN && idle <= (isOpenDatabase ? IDLE_POLLS_MAX : 0)) {
                poll(file, delegation, idle);
              } else {
                returnInBackground(file, delegation);
              }
            });
  }

  private void returnInBackground(ClaimedFile file, Delegation delegation) {
    delegation.isUsable = false;
    try {
      meta.delegationReturns().execute(() -> returnOrRetry(file, delegation));
    } catch (RejectedExecutionException e) {
      // already closed; the delegation ends with the session, or passes to the successor
    }
  }

  private void returnOrRetry(ClaimedFile file, Delegation delegation) {
    try {
      file.enter();
      try {
        if (!delegation.equals(file.delegation) || returnDelegation(file)) {
          return;
        }
      } finally {
        file.leave();
      }
    } catch (ErrorCodeException e) {
      log.info(
          "inode {}: its lock delegation will be returned later: {}", file.inode, e.getMessage());
    }
    meta.scheduler().after(RETRY_DELAY).execute(() -> returnInBackground(file, delegation));
  }

  /** Returns all delegations, since the successor may be of a version that does not know them. */
  @Override
  public void prepare() throws ErrorCodeException {
    List<ClaimedFile> files;
    synchronized (this) {
      isHandingOver = true;
      files = List.copyOf(delegated.values());
    }
    for (ClaimedFile file : files) {
      file.enter();
      try {
        if (!returnDelegation(file)) {
          throw new ErrorCodeException(
              ErrorCode.BUSY,
              "a downgraded metaserver cannot take over the locks of inode %s: try again when they are released"
                  .formatted(file.inode));
        }
      } finally {
        file.leave();
      }
    }
  }

  @Override
  public synchronized void resume() {
    isHandingOver = false;
  }
}
