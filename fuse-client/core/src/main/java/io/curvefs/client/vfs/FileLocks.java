package io.curvefs.client.vfs;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.locks.DelegatingLockClient;
import io.curvefs.client.meta.locks.LockClient;
import io.curvefs.client.meta.locks.LockContention;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.LockedFile;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.posix.LockList;
import io.curvefs.proto.FileLock;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Semaphore;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Implements flock(2) and fcntl(2) locks that apply across all hosts. Files that are never locked
 * incur no cost; acquiring and releasing a lock take at most one request each. Thread-safe.
 */
public final class FileLocks implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(FileLocks.class);

  /**
   * How often to poll before reporting a local conflict. The kernel sends the release of a last
   * close to another thread after close(2) has returned, so a conflicting lock may be about to
   * disappear. The limit counts polls rather than time, because load or a GC pause that delays that
   * thread delays the polls too.
   */
  private static final int RELEASE_POLLS = 20;

  private static final Duration POLL_PAUSE = Duration.ofMillis(1);

  /**
   * How long the leader waits before it denies a flock(2) lock held on another host. Applications
   * usually release such a lock by closing the file, which takes effect with the same delay.
   */
  private static final Duration REMOTE_RELEASE_GRACE = Duration.ofMillis(50);

  private final NamespaceClient namespace;
  private final MetaClient meta;
  private final DelegatingLockClient client;
  private final OpenFiles files;
  private final boolean isStrict;
  private final SqliteWalGuard walGuard;
  private final SqliteWalIndex walIndex;
  private final LmdbGuard lmdb;
  private final DirectoryFlockGuard directories;
  private final Map<InodeId, HostFileLocks> locked = new ConcurrentHashMap<>();
  private final Scheduler scheduler;
  private final Semaphore invalidatingWalIndex;
  private final LockWaitQueue waits;
  private final LockReplyGate replies = new LockReplyGate();

  /**
   * Invalidates pages. An invalidation waits for reads and writes of the page, which in turn need a
   * request thread, so request threads must not invalidate. Each waiting caller has its own thread.
   */
  private final ExecutorService invalidationThreads;

  FileLocks(NamespaceClient namespace, MetaClient meta, OpenFiles files, boolean isStrict) {
    this.isStrict = isStrict;
    this.scheduler = meta.scheduler();
    this.invalidatingWalIndex = scheduler.newSemaphore(1, true);
    this.waits = new LockWaitQueue(this, scheduler);
    this.invalidationThreads = scheduler.newCachedPool("lock-pages");
    this.namespace = namespace;
    this.meta = meta;
    this.client = new DelegatingLockClient(namespace.locks());
    this.files = files;
    this.walGuard = new SqliteWalGuard(files);
    this.walIndex = new SqliteWalIndex(namespace, files);
    for (LockedFile inherited : client.takeInherited()) {
      locked.put(
          inherited.saved().inode(),
          new HostFileLocks(
              inherited, namespace.locks(), meta.scheduler(), client, files, walGuard));
    }
    locked.forEach(
        (inode, file) -> {
          if (file.hasLocksToRelease()) {
            waits.retryLater(() -> releaseClosedOrRetry(inode));
          }
        });
    GuardLocks guards = new Guards();
    this.lmdb = new LmdbGuard(namespace, files, guards, scheduler);
    this.directories = new DirectoryFlockGuard(guards);
    lmdb.inherit();
    meta.state().register(replies);
    meta.state().register(client);
  }

  LmdbGuard lmdb() {
    return lmdb;
  }

  public DirectoryFlockGuard directories() {
    return directories;
  }

  /** A pending lock request. It is completed exactly once, on any thread. */
  public interface LockWaiter {
    /** Must not be called during or after the completion, which frees the native request. */
    boolean isInterrupted();

    void granted();

    void failed(Exception why);
  }

  /**
   * Completes a successful lock request, after invalidating any cached data older than the lock.
   *
   * @param committed the file's attributes when the lock was acquired; null if no lock was acquired
   */
  void grant(LockWaiter waiter, @Nullable Attributes committed) {
    Attributes now = committed == null ? null : files.pending().show(committed);
    if (now != null) {
      files.pageCache.onLockGranted(now.id());
      files.remoteChanges.onLocked(now);
    }
    if (now == null
        || (files.pageCache.versions().isCurrent(now) && outdatedWalIndex(now.id()) == null)) {
      waiter.granted();
      return;
    }
    invalidationThreads.execute(
        () -> {
          try {
            refresh(now);
            invalidateWalIndex(now.id());
          } catch (IOException | RuntimeException e) {
            waiter.failed(e);
            return;
          }
          waiter.granted();
        });
  }

  private void refresh(Attributes now) {
    if (!files.pageCache.versions().isCurrent(now)) {
      Optional.ofNullable(files.find(now.id())).ifPresent(FileIo::changed);
      files.pageCache.invalidate(now);
    }
  }

  /** Returns the file's locks if it is a WAL index that may count lost frames, otherwise null. */
  private @Nullable HostFileLocks outdatedWalIndex(InodeId inode) {
    HostFileLocks file = locked.get(inode);
    if (file == null || file.lossesHandled == files.losses()) {
      return null;
    }
    return file.held().stream()
            .filter(SqliteWalIndex::isUseLock)
            .flatMap(lock -> walDatabasesOf(LockOwner.of(lock)))
            .anyMatch(database -> SqliteWalGuard.isExclusive(database.getValue().held()))
        ? file
        : null;
  }

  private void invalidateWalIndex(InodeId inode) throws IOException {
    if (outdatedWalIndex(inode) == null) {
      return;
    }
    invalidatingWalIndex.acquireUninterruptibly();
    try {
      long losses = files.losses();
      HostFileLocks file = outdatedWalIndex(inode);
      if (file != null) {
        walIndex.invalidate(inode);
        file.lossesHandled = losses;
      }
    } finally {
      invalidatingWalIndex.release();
    }
  }

  /** Returns the SQLite databases in WAL mode to which a process is connected. */
  private Stream<Map.Entry<InodeId, HostFileLocks>> walDatabasesOf(LockOwner process) {
    return locked.entrySet().stream()
        .filter(file -> SqliteWalGuard.isHeld(file.getValue().held()))
        .filter(file -> !file.getValue().heldBy(process).isEmpty());
  }

  /**
   * Checks a request if it is for a lock on a WAL index. The index's database is not known, so a
   * write needs the guard lock of each database of the process that is open for writing.
   *
   * @throws ErrorCodeException EAGAIN if another mount has a connection; EIO if the handle's
   *     mapping has lost data
   */
  private void checkWalIndexLock(InodeId inode, long handle, FileLock change) throws IOException {
    HostFileLocks file = locked.get(inode);
    if (file == null || change.getType() == FileLock.Type.NONE) {
      return;
    }
    LockOwner process = LockOwner.of(change);
    List<FileLock> own = file.heldBy(process);
    if (own.stream().noneMatch(SqliteWalIndex::isUseLock)) {
      return;
    }
    files.get(handle).throwIfDataDropped();
    if (SqliteWalIndex.beginsWrite(change, own)) {
      for (InodeId database : walDatabasesOf(process).map(Map.Entry::getKey).toList()) {
        with(
            database,
            locks -> {
              locks.upgradeGuard(change.getPid());
              return null;
            });
      }
    }
  }

  /** Whether a process on this mount holds a lock on the file. */
  public boolean areHeldOn(InodeId inode) {
    HostFileLocks file = locked.get(inode);
    List<FileLock> held = file == null ? List.of() : file.held();
    return file != null && (held.isEmpty() || !held.stream().allMatch(GuardLocks.LMDB::owns));
  }

  /** See {@link HostFileLocks#requireNoneLost}. */
  void requireNoneLost(InodeId inode) throws ErrorCodeException {
    HostFileLocks file = locked.get(inode);
    if (file != null) {
      file.requireNoneLost();
    }
  }

  /**
   * Whether the kernel must report each close of a read-only descriptor that is opened now. That is
   * decided at the open, so a file's first lock cannot change it.
   */
  public boolean needsClose(InodeId inode) {
    return isStrict || areHeldOn(inode);
  }

  /**
   * Acquires, changes or releases a lock without waiting for other holders. The waiter is completed
   * unless this method throws.
   *
   * @param change the lock change, without a session
   * @throws ErrorCodeException EAGAIN if another owner holds a conflicting lock
   */
  public void set(long handle, FileLock change, LockWaiter waiter) throws IOException {
    InodeId inode = files.use(handle).data.inode();
    checkWalIndexLock(inode, handle, change);
    awaitLateRelease(inode, change);
    LockContention contention =
        change.getFlock()
            ? new LockContention(false, Deadline.in(scheduler, REMOTE_RELEASE_GRACE))
            : LockContention.IMMEDIATE;
    grant(waiter, with(inode, file -> file.set(handle, change, contention)));
  }

  /**
   * Like {@link #set}, but waits for conflicting locks, without occupying a thread.
   *
   * @throws ErrorCodeException EDEADLK if owners on this mount would deadlock
   */
  public void await(long handle, FileLock change, LockWaiter waiter) throws IOException {
    InodeId inode = files.use(handle).data.inode();
    Attributes now;
    try {
      now = attempt(inode, handle, change);
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.EAGAIN) {
        throw e;
      }
      waits.add(inode, handle, change, replies.guard(waiter));
      return;
    }
    grant(replies.guard(waiter), now);
  }

  /**
   * Calls {@link HostFileLocks#set} for a waiter. Fails fast on a local conflict instead of queuing
   * behind the holder's commit.
   */
  @Nullable Attributes attempt(InodeId inode, long handle, FileLock change) throws IOException {
    checkWalIndexLock(inode, handle, change);
    if (!localConflicts(inode, change).isEmpty() && !hasAny(inode, LockOwner.of(change))) {
      throw new ErrorCodeException(ErrorCode.EAGAIN);
    }
    return with(inode, file -> file.set(handle, change, LockContention.YIELDING));
  }

  LockClient.QueuedLock queue(InodeId inode, FileLock wanted) throws ErrorCodeException {
    return namespace.locks().queue(inode, wanted);
  }

  /**
   * Implements F_GETLK. Returns the conflicting lock with the lowest offset, preferring those of
   * this host, or null if there is none. The lock of another host has no pid.
   */
  public @Nullable FileLock test(long handle, FileLock wanted) throws IOException {
    InodeId inode = files.use(handle).data.inode();
    releaseClosed(inode);
    awaitLateRelease(inode, wanted);
    FileLock here = lowest(localConflicts(inode, wanted).stream());
    if (here != null) {
      return here;
    }
    int session = meta.session().value();
    FileLock ours = wanted.toBuilder().setSession(session).build();
    FileLock other =
        lowest(
            client.remoteLocks(inode).stream().filter(lock -> LockList.conflictsWith(lock, ours)));
    return other == null || other.getSession() == session
        ? other
        : other.toBuilder().clearPid().build();
  }

  private void awaitLateRelease(InodeId inode, FileLock wanted) {
    for (int poll = 0; poll < RELEASE_POLLS && !localConflicts(inode, wanted).isEmpty(); poll++) {
      scheduler.pause(POLL_PAUSE);
    }
  }

  /** Linux reports an owner's locks in this order, so a program can list them with F_GETLK. */
  private static @Nullable FileLock lowest(Stream<FileLock> locks) {
    return locks.min(Comparator.comparingLong(FileLock::getFirst)).orElse(null);
  }

  List<FileLock> localConflicts(InodeId inode, FileLock wanted) {
    HostFileLocks file = locked.get(inode);
    return file == null ? List.of() : file.conflicts(wanted);
  }

  boolean hasAny(InodeId inode, LockOwner owner) {
    HostFileLocks file = locked.get(inode);
    return file != null && file.held().stream().anyMatch(owner::owns);
  }

  /** Releases a process's fcntl(2) locks when it closes any descriptor of the file. */
  public void closed(InodeId inode, long process) {
    HostFileLocks file = locked.get(inode);
    if (file != null && file.closedBy(new LockOwner(process, false))) {
      releaseClosedOrRetry(inode);
    }
  }

  /** Releases a handle's locks when its last descriptor is closed. */
  void released(InodeId inode, long handle) {
    HostFileLocks file = locked.get(inode);
    if (file != null && (file.released(handle) || file.hasLocksToRelease())) {
      releaseClosedOrRetry(inode);
    }
  }

  private void releaseClosedOrRetry(InodeId inode) {
    try {
      releaseClosed(inode);
    } catch (IOException e) {
      log.warn(
          "inode {}: cannot release the locks of a closed file yet; will retry: {}",
          inode,
          e.getMessage());
      waits.retryLater(() -> releaseClosedOrRetry(inode));
    }
  }

  private void releaseClosed(InodeId inode) throws IOException {
    with(
        inode,
        file -> {
          file.releaseDepartedOwners();
          return null;
        });
  }

  @FunctionalInterface
  private interface LockedFileAction {
    @Nullable Attributes on(HostFileLocks file) throws IOException;
  }

  @CanIgnoreReturnValue
  private @Nullable Attributes with(InodeId inode, LockedFileAction work) throws IOException {
    HostFileLocks file =
        locked.compute(
            inode,
            (id, known) -> {
              HostFileLocks used =
                  known != null
                      ? known
                      : new HostFileLocks(
                          id, namespace.locks(), meta.state(), scheduler, client, files, walGuard);
              used.users++;
              return used;
            });
    List<FileLock> before = file.held();
    file.turn.acquireUninterruptibly();
    try {
      return work.on(file);
    } finally {
      file.turn.release();
      locked.compute(inode, (id, same) -> --file.users == 0 && file.held().isEmpty() ? null : file);
      if (!file.held().containsAll(before)) {
        waits.wake(inode);
      }
    }
  }

  private final class Guards implements GuardLocks {
    /** No release of a handle ends a guard lock. */
    private static final long NO_HANDLE = 0;

    @Override
    public @Nullable Attributes acquire(InodeId inode, LockOwner guard, Duration patience)
        throws IOException {
      FileLock lock = GuardLocks.lock(guard, FileLock.Type.EXCLUSIVE);
      Deadline deadline = Deadline.in(scheduler, patience);
      while (true) {
        try {
          return with(inode, file -> file.set(NO_HANDLE, lock, LockContention.IMMEDIATE));
        } catch (ErrorCodeException e) {
          if (e.errorCode() != ErrorCode.EAGAIN || deadline.hasPassed()) {
            throw e;
          }
        }
        scheduler.pause(REMOTE_RELEASE_GRACE);
      }
    }

    @Override
    public Runnable abandon(InodeId inode, LockOwner guard) {
      HostFileLocks file = locked.get(inode);
      return file != null && file.closedBy(guard) ? () -> releaseClosedOrRetry(inode) : () -> {};
    }

    @Override
    public boolean isHeldElsewhere(InodeId inode, LockOwner guard) throws IOException {
      int session = meta.session().value();
      return client.remoteLocks(inode).stream()
          .anyMatch(lock -> guard.owns(lock) && lock.getSession() != session);
    }

    @Override
    public List<FileLock> heldOn(InodeId inode) {
      HostFileLocks file = locked.get(inode);
      return file == null ? List.of() : file.held();
    }

    @Override
    public List<InodeId> lockedInodes() {
      return List.copyOf(locked.keySet());
    }

    @Override
    public void later(Runnable task) {
      waits.retryLater(task);
    }
  }

  /** Stops the threads. The locks themselves are released when the session ends. */
  @Override
  public void close() {
    waits.close();
    invalidationThreads.shutdownNow();
  }
}
