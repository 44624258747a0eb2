package io.curvefs.client.vfs;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.locks.DelegatingLockClient;
import io.curvefs.client.meta.locks.LockClient;
import io.curvefs.client.meta.locks.LockContention;
import io.curvefs.client.meta.session.FileLockRecord;
import io.curvefs.client.meta.session.FileLockRecord.HandleLock;
import io.curvefs.client.meta.session.HeldFileLocks;
import io.curvefs.client.meta.session.LockedFile;
import io.curvefs.client.state.MountState;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.posix.LockList;
import io.curvefs.proto.FileLock;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Semaphore;
import java.util.function.LongPredicate;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The locks that processes on this host hold on one file. Locks also order visibility between
 * hosts: written data is committed before a lock is released, and the next holder has no older data
 * in any cache. Thread-safe; the monitor is held during requests to keep them in order.
 *
 * <p>FUSE does not distinguish open file description locks from process locks, so an owner's locks
 * are released with the handle that the owner used last.
 */
final class HostFileLocks {
  private static final Logger log = LoggerFactory.getLogger(HostFileLocks.class);

  private final InodeId inode;
  private final LockClient fences;
  private final DelegatingLockClient client;
  private final OpenFiles files;
  private final SqliteWalGuard walGuard;

  /**
   * Includes lost locks until their owners release them. The session of each is {@link
   * HeldFileLocks#first} of its claim. Written under the monitor.
   */
  private volatile List<FileLock> held = List.of();

  /**
   * The claims of {@link #held}, oldest first; all but the last are lost. Written under the
   * monitor.
   */
  private final List<HeldFileLocks> claims = new CopyOnWriteArrayList<>();

  /** The handle through which each owner last took a lock. */
  private final Map<LockOwner, Long> handles = new ConcurrentHashMap<>();

  /** Owners that have closed the file and whose locks are not yet released at the metaservers. */
  private final Set<LockOwner> departedOwners = ConcurrentHashMap.newKeySet();

  @GuardedBy("this")
  private final FileLockRecord saved;

  /** Whether an exclusive guard lock was granted. One in {@link #held} may be in doubt. */
  @GuardedBy("this")
  private boolean isGuardExclusive;

  /** The value of {@link OpenFiles#losses} that this file, if it is a WAL index, accounts for. */
  volatile long lossesHandled;

  /** Precedes the monitor, so that threads wait where the scheduler sees them. */
  final Semaphore turn;

  /** Number of threads using this object; guarded by the map that contains it. */
  int users;

  HostFileLocks(
      InodeId inode,
      LockClient fences,
      MountState state,
      Scheduler scheduler,
      DelegatingLockClient client,
      OpenFiles files,
      SqliteWalGuard walGuard) {
    this(new FileLockRecord(state, inode), fences, scheduler, client, files, walGuard);
    lossesHandled = files.losses(); // SQLite rebuilds an index that no process has locked
  }

  private HostFileLocks(
      FileLockRecord saved,
      LockClient fences,
      Scheduler scheduler,
      DelegatingLockClient client,
      OpenFiles files,
      SqliteWalGuard walGuard) {
    this.inode = saved.inode();
    this.saved = saved;
    this.turn = scheduler.newSemaphore(1, false);
    this.fences = fences;
    this.client = client;
    this.files = files;
    this.walGuard = walGuard;
  }

  /** Continues with an earlier worker's locks. An owner whose handle is gone has departed. */
  HostFileLocks(
      LockedFile inherited,
      LockClient fences,
      Scheduler scheduler,
      DelegatingLockClient client,
      OpenFiles files,
      SqliteWalGuard walGuard) {
    this(inherited.saved(), fences, scheduler, client, files, walGuard);
    claims.addAll(inherited.claims());
    held = saved.locks();
    for (HandleLock each : saved.held()) {
      if (files.contains(each.handle()) || GuardLocks.isGuard(each.lock())) {
        handles.put(LockOwner.of(each.lock()), each.handle());
      } else {
        departedOwners.add(LockOwner.of(each.lock()));
      }
    }
  }

  /** Whether {@link #releaseDepartedOwners} has work to do. */
  boolean hasLocksToRelease() {
    return !departedOwners.isEmpty() || SqliteWalGuard.isUnused(held);
  }

  /**
   * Saves the locks for a successor.
   *
   * @param pending a change that is about to be sent, or null
   */
  @GuardedBy("this")
  private void save(@Nullable FileLock pending) {
    saved.save(
        held.stream().map(this::withHandle).toList(), pending == null ? null : withHandle(pending));
  }

  private HandleLock withHandle(FileLock lock) {
    LockOwner owner = LockOwner.of(lock);
    long handle = handles.getOrDefault(owner, 0L);
    return new HandleLock(lock, departedOwners.contains(owner) ? 0 : handle);
  }

  List<FileLock> held() {
    return held;
  }

  /** Fails if a lock of any kind is lost and not yet released. Does not wait for the monitor. */
  void requireNoneLost() throws ErrorCodeException {
    for (HeldFileLocks claim : claims) {
      if (!fences.holds(claim) && claims.contains(claim)) {
        throw claim.lostError();
      }
    }
  }

  List<FileLock> heldBy(LockOwner owner) {
    return held.stream().filter(owner::owns).toList();
  }

  /** Returns the locks of other local owners that conflict with {@code wanted}. */
  List<FileLock> conflicts(FileLock wanted) {
    LockOwner owner = LockOwner.of(wanted);
    return held.stream()
        .filter(other -> !owner.owns(other) && LockList.conflictsWith(other, wanted))
        .toList();
  }

  /**
   * Acquires, changes or releases a lock.
   *
   * @return the file's attributes when the lock was acquired, or null if none was acquired
   * @throws ErrorCodeException EAGAIN if another owner's lock conflicts; EIO if this owner's locks
   *     are lost
   */
  synchronized @Nullable Attributes set(long handle, FileLock change, LockContention contention)
      throws IOException {
    LockOwner owner = LockOwner.of(change);
    // Record the handle first: the owner's previous handle may be released only now, and must not
    // release this lock with it. The kernel reuses the id of a closed file for the next one opened.
    handles.put(owner, handle);
    try {
      releaseDepartedOwners();
      Attributes now = change(owner, change, contention);
      if (now != null) {
        now = guardWalConnection(handle, change, now);
      }
      releaseUnusedGuard();
      return now;
    } finally {
      if (anyLockOf(owner) == null) {
        handles.remove(owner);
      } else {
        handles.put(owner, handle);
      }
      save(null);
    }
  }

  @GuardedBy("this")
  private @Nullable Attributes change(LockOwner owner, FileLock change, LockContention contention)
      throws IOException {
    FileLock own = anyLockOf(owner);
    if (change.getType() == FileLock.Type.NONE && own == null) {
      return null;
    }
    try {
      if (!conflicts(change).isEmpty()) {
        throw new ErrorCodeException(ErrorCode.EAGAIN);
      }
      // A holder does not yield, because the waiters may be waiting for it.
      return send(
          change, own, own != null && contention.yields() ? LockContention.IMMEDIATE : contention);
    } catch (ErrorCodeException e) {
      if (e.errorCode() == ErrorCode.EAGAIN && owner.isFlock() && own != null) {
        // as in flock(2): avoids deadlock between two upgraders
        send(owner.unlock(), own, LockContention.IMMEDIATE);
      }
      throw e;
    }
  }

  /**
   * Acquires the {@link SqliteWalGuard guard lock} if a lock that has just been granted needs it.
   * On failure that lock is released again.
   *
   * @return the latest attributes: another mount may write until the guard lock is acquired
   */
  @GuardedBy("this")
  private @Nullable Attributes guardWalConnection(long handle, FileLock granted, Attributes now)
      throws IOException {
    try {
      if (!walGuard.isWalConnection(handle, granted, now)) {
        return now;
      }
      // Sent for every connection, because a recorded guard lock may be lost or in doubt.
      return sendGuard(walGuard.guardLock(handle, held), granted.getPid());
    } catch (IOException e) {
      FileLock unlock = granted.toBuilder().setType(FileLock.Type.NONE).build();
      send(unlock, anyLockOf(LockOwner.of(granted)), LockContention.IMMEDIATE);
      throw e;
    }
  }

  /**
   * Makes the guard lock exclusive, if there is one and the database is open for writing.
   *
   * @throws ErrorCodeException EAGAIN if another mount has a connection
   */
  synchronized void upgradeGuard(int pid) throws IOException {
    if (!isGuardExclusive && SqliteWalGuard.isHeld(held) && files.isOpenForWriting(inode)) {
      try {
        sendGuard(SqliteWalGuard.guardLock(FileLock.Type.EXCLUSIVE), pid);
      } finally {
        save(null);
      }
    }
  }

  @GuardedBy("this")
  @CanIgnoreReturnValue
  private @Nullable Attributes sendGuard(FileLock guard, int pid) throws IOException {
    try {
      Attributes now = send(guard, anyLockOf(SqliteWalGuard.OWNER), LockContention.IMMEDIATE);
      isGuardExclusive = guard.getType() == FileLock.Type.EXCLUSIVE;
      return now;
    } catch (ErrorCodeException e) {
      if (e.errorCode() == ErrorCode.EAGAIN) {
        walGuard.logDenial(inode, pid);
      }
      throw e;
    }
  }

  @GuardedBy("this")
  private void releaseUnusedGuard() throws IOException {
    if (SqliteWalGuard.isUnused(held)) {
      releaseAllOf(SqliteWalGuard.OWNER);
    }
  }

  @GuardedBy("this")
  private void releaseAllOf(LockOwner owner) throws IOException {
    FileLock own = anyLockOf(owner);
    if (own != null && !fences.holds(claimOf(own))) {
      discardLostLocks(owner);
    } else if (own != null) {
      send(owner.unlock(), own, LockContention.IMMEDIATE);
    }
  }

  private @Nullable FileLock anyLockOf(LockOwner owner) {
    return held.stream().filter(owner::owns).findFirst().orElse(null);
  }

  /**
   * Sends a lock change, after committing written data where needed.
   *
   * @param own a lock that the owner holds, or null if it holds none
   */
  @GuardedBy("this")
  @CanIgnoreReturnValue
  private @Nullable Attributes send(
      FileLock change, @Nullable FileLock own, LockContention contention) throws IOException {
    if (own != null && !fences.holds(claimOf(own))) {
      HeldFileLocks lost = claimOf(own);
      if (change.getType() == FileLock.Type.NONE) {
        discardLostLocks(LockOwner.of(change)); // all of its locks, whatever the range
      }
      throw lost.lostError();
    }
    IOException dropped = null;
    if (held.stream().anyMatch(other -> isWeakened(other, change))) {
      dropped = commitOrDrop();
    } else if (change.getType() == FileLock.Type.EXCLUSIVE && fence() == null) {
      files.drain(inode); // data written before the lock must not be lost with the lock
    }
    Attributes now = request(change, own, contention);
    if (dropped != null) {
      throw dropped; // deferred until now: few programs retry an unlock
    }
    return change.getType() == FileLock.Type.NONE ? null : now;
  }

  /** A lock that may have been taken is recorded too, so that its owner's exit releases it. */
  @GuardedBy("this")
  private @Nullable Attributes request(
      FileLock change, @Nullable FileLock own, LockContention contention) throws IOException {
    boolean takes = change.getType() != FileLock.Type.NONE;
    HeldFileLocks claim = own != null ? claimOf(own) : liveClaim();
    save(change);
    if (claim != null) {
      try {
        Attributes now = client.set(claim, change, contention);
        record(claim, change);
        return now;
      } catch (ErrorCodeException e) {
        if (!claim.isLost()) {
          if (takes && e.isInDoubt()) {
            record(claim, change);
          }
          throw e;
        }
        if (own != null) {
          if (!takes) {
            discardLostLocks(LockOwner.of(change));
          }
          throw e;
        }
        // Only other owners have lost their locks.
      }
    }
    LockClient.FirstLockResult first = client.first(inode, change, contention);
    claims.add(first.claim());
    record(first.claim(), change);
    ErrorCodeException doubt = first.doubt();
    if (doubt != null) {
      throw doubt;
    }
    return first.file();
  }

  @GuardedBy("this")
  private @Nullable HeldFileLocks liveClaim() throws ErrorCodeException {
    HeldFileLocks last = claims.isEmpty() ? null : claims.get(claims.size() - 1);
    return last != null && fences.holds(last) ? last : null;
  }

  @GuardedBy("this")
  private void record(HeldFileLocks claim, FileLock change) {
    updateHeld(LockList.with(held, change.toBuilder().setSession(claim.first().value()).build()));
  }

  @GuardedBy("this")
  private HeldFileLocks claimOf(FileLock lock) {
    return claims.stream().filter(claim -> claim.includes(lock)).findFirst().orElseThrow();
  }

  /**
   * Waits until no data written so far can reach the file later.
   *
   * @return the error that caused the data to be dropped, or null if it was committed
   */
  private @Nullable IOException commitOrDrop() throws IOException {
    try {
      files.drain(inode);
      return null;
    } catch (IOException e) {
      FileIo file = files.find(inode);
      if (file != null && file.isDirty()) {
        throw e;
      }
      return e;
    }
  }

  /**
   * Whether the change downgrades or releases part of a lock, allowing other owners to read or
   * write.
   */
  private static boolean isWeakened(FileLock other, FileLock change) {
    return LockOwner.of(change).owns(other)
        && other.getTypeValue() > change.getTypeValue()
        && other.getFirst() <= change.getLast()
        && change.getFirst() <= other.getLast();
  }

  @GuardedBy("this")
  private void discardLostLocks(LockOwner owner) throws IOException {
    if (commitOrDrop() != null) {
      log.warn("inode {}: discarding data written under a lost lock", inode);
    }
    updateHeld(held.stream().filter(lock -> !owner.owns(lock)).toList());
  }

  @GuardedBy("this")
  private void updateHeld(List<FileLock> locks) {
    held = locks;
    isGuardExclusive &= SqliteWalGuard.isHeld(locks);
    save(null);
    fences.fence(inode, fence());
    for (HeldFileLocks claim : List.copyOf(claims)) {
      if (locks.stream().noneMatch(claim::includes)) {
        claims.remove(claim);
        client.end(claim);
      }
    }
  }

  /** Returns the oldest claim with an exclusive lock, or null if there is none. */
  @GuardedBy("this")
  private @Nullable HeldFileLocks fence() {
    return HeldFileLocks.fenceOf(held, claims);
  }

  /** Records that a process closed the file, and returns whether it held locks. */
  boolean closedBy(LockOwner owner) {
    return markDeparted(owner, any -> true);
  }

  /**
   * Records that a handle's last descriptor was closed, and returns whether locks were taken
   * through it.
   */
  boolean released(long handle) {
    boolean any = false;
    for (LockOwner owner : List.copyOf(handles.keySet())) {
      any |= markDeparted(owner, last -> last == handle);
    }
    return any;
  }

  /**
   * Marks the owner as departed atomically, so that {@link #set} either runs first or sees the
   * mark.
   */
  private boolean markDeparted(LockOwner owner, LongPredicate isClosed) {
    boolean[] left = {false};
    handles.computeIfPresent(
        owner,
        (same, last) -> {
          if (!isClosed.test(last)) {
            return last;
          }
          departedOwners.add(owner);
          left[0] = true;
          return null;
        });
    return left[0];
  }

  /**
   * Releases the locks of departed owners. Owners whose release fails are retried by the next call.
   */
  synchronized void releaseDepartedOwners() throws IOException {
    try {
      for (LockOwner owner : List.copyOf(departedOwners)) {
        if (!owner.isFlock() && SqliteWalGuard.isHeld(held)) {
          // A process that exits with an open connection closes the database before its WAL, whose
          // inode is not known here. The next mount must find the WAL complete.
          files.drainAll();
        }
        releaseAllOf(owner);
        departedOwners.remove(owner);
      }
      releaseUnusedGuard();
    } finally {
      save(null);
    }
  }
}
