package io.curvefs.client.vfs;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.content.FileContent;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.posix.LockList;
import io.curvefs.proto.FileLock;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Locks of flock(2) and fcntl(2) that count on all hosts. A file that nobody locks costs nothing;
 * taking a lock, and letting go of it, are one request each. Thread-safe.
 */
public final class FileLocks implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(FileLocks.class);

  /**
   * The kernel tells of a last close when close(2) has returned, and another thread hears of it: a
   * lock that is in the way here may be gone in a moment. Looks are counted, rather than time,
   * since what holds that thread up (a busy machine, a collection) holds them up too.
   */
  private static final int RELEASE_LOOKS = 20;

  private static final long LOOK_NANOS = TimeUnit.MILLISECONDS.toNanos(1);

  /**
   * The same for a lock of flock(2) on another host, which programs mostly end by closing the file:
   * pauses before it is asked for again.
   */
  private static final List<Integer> RELEASE_ELSEWHERE_MILLIS = List.of(10, 40);

  private static final int DROPPING_THREADS = 4;

  private final NamespaceClient namespace;
  private final OpenFiles files;
  private final SeenVersions seen;
  private final Map<InodeId, LockedFile> locked = new ConcurrentHashMap<>();
  private final LockWaits waits = new LockWaits(this);

  /**
   * Dropping a page waits for the read or write that it is part of, and that for a request thread:
   * so none of those drops any. Has no thread until pages are stale.
   */
  private final ExecutorService dropping =
      Executors.newFixedThreadPool(DROPPING_THREADS, new DefaultThreadFactory("lock-pages", true));

  private volatile StalePages pages = inode -> {};

  FileLocks(NamespaceClient namespace, OpenFiles files, SeenVersions seen) {
    this.namespace = namespace;
    this.files = files;
    this.seen = seen;
  }

  /** A program that has asked for a lock; it is answered once, on any thread. */
  public interface Waiter {
    boolean isInterrupted();

    void granted();

    void failed(Exception why);
  }

  /**
   * @param dropped drops what the asking side has of a file, and returns when it has
   */
  public void tellStalePages(StalePages dropped) {
    pages = dropped;
  }

  /**
   * Answers a program that has got its way, once nothing older than its lock is cached.
   *
   * @param now the file when the lock was taken; null: none was
   */
  void grant(Waiter waiter, @Nullable Attributes now) {
    if (now == null || seen.isCurrent(now)) {
      waiter.granted();
      return;
    }
    dropping.execute(
        () -> {
          try {
            refresh(now);
          } catch (RuntimeException e) {
            waiter.failed(e);
            return;
          }
          waiter.granted();
        });
  }

  private void refresh(Attributes now) {
    if (!seen.isCurrent(now)) {
      FileContent open = files.find(now.id());
      if (open != null) {
        open.changed();
      }
      pages.stale(now.id());
      seen.dropped(now);
    }
  }

  /** Whether a program here has a lock of the file. */
  public boolean areHeldOn(InodeId inode) {
    return locked.containsKey(inode);
  }

  /**
   * Takes a lock, changes one or lets go of one, without waiting for others. The waiter is answered
   * unless this throws.
   *
   * @param change without a session
   * @throws RefusedException EAGAIN when another's is in the way
   */
  public void set(long handle, FileLock change, Waiter waiter) throws IOException {
    InodeId inode = files.use(handle).data.inode();
    for (int look = 0; look < RELEASE_LOOKS && !conflictsHere(inode, change).isEmpty(); look++) {
      LockSupport.parkNanos(LOOK_NANOS);
    }
    grant(waiter, setPatiently(inode, handle, change));
  }

  private @Nullable Attributes setPatiently(InodeId inode, long handle, FileLock change)
      throws IOException {
    for (int refusals = 0; ; refusals++) {
      try {
        return with(inode, file -> file.set(handle, change));
      } catch (RefusedException e) {
        boolean isElsewhere =
            e.refusal() == Refusal.EAGAIN && conflictsHere(inode, change).isEmpty();
        if (!isElsewhere || !change.getFlock() || refusals == RELEASE_ELSEWHERE_MILLIS.size()) {
          throw e;
        }
        LockSupport.parkNanos(
            TimeUnit.MILLISECONDS.toNanos(RELEASE_ELSEWHERE_MILLIS.get(refusals)));
      }
    }
  }

  /**
   * The same for a program that waits for others, which keeps no thread.
   *
   * @throws RefusedException EDEADLK when owners here would wait for each other
   */
  public void await(long handle, FileLock change, Waiter waiter) throws IOException {
    InodeId inode = files.use(handle).data.inode();
    Attributes now;
    try {
      now = attempt(inode, handle, change);
    } catch (RefusedException e) {
      if (e.refusal() != Refusal.EAGAIN) {
        throw e;
      }
      waits.add(inode, handle, change, waiter);
      return;
    }
    grant(waiter, now);
  }

  /**
   * {@link LockedFile#set} for a waiter, which does not queue behind the commit of a holder here.
   */
  @Nullable Attributes attempt(InodeId inode, long handle, FileLock change) throws IOException {
    if (!conflictsHere(inode, change).isEmpty() && !hasAny(inode, LockOwner.of(change))) {
      throw new RefusedException(Refusal.EAGAIN);
    }
    return with(inode, file -> file.set(handle, change));
  }

  /** F_GETLK: a lock that is in the way, without a pid if it is another host's; null: none is. */
  public @Nullable FileLock test(long handle, FileLock wanted) throws IOException {
    InodeId inode = files.use(handle).data.inode();
    tellOfLeaving(inode);
    List<FileLock> here = conflictsHere(inode, wanted);
    if (!here.isEmpty()) {
      return here.get(0);
    }
    int session = namespace.meta().session().value();
    FileLock other =
        LockList.conflict(
            namespace.locks().of(inode), wanted.toBuilder().setSession(session).build());
    return other == null || other.getSession() == session
        ? other
        : other.toBuilder().clearPid().build();
  }

  List<FileLock> conflictsHere(InodeId inode, FileLock wanted) {
    LockedFile file = locked.get(inode);
    return file == null ? List.of() : file.conflicts(wanted);
  }

  boolean hasAny(InodeId inode, LockOwner owner) {
    LockedFile file = locked.get(inode);
    return file != null && file.held().stream().anyMatch(owner::has);
  }

  /** A process closes a descriptor of the file, and with that lets go of its locks of fcntl(2). */
  public void closed(InodeId inode, long process) {
    LockedFile file = locked.get(inode);
    if (file != null && file.closedBy(new LockOwner(process, false))) {
      letGoOfLeaving(inode);
    }
  }

  /** The last descriptor of a handle is closed. */
  void released(InodeId inode, long handle) {
    LockedFile file = locked.get(inode);
    if (file != null && file.released(handle)) {
      letGoOfLeaving(inode);
    }
  }

  private void letGoOfLeaving(InodeId inode) {
    try {
      tellOfLeaving(inode);
    } catch (IOException e) {
      log.warn(
          "inode {}: cannot release the locks of a closed file yet; will retry: {}",
          inode,
          e.getMessage());
      waits.later(() -> letGoOfLeaving(inode));
    }
  }

  private void tellOfLeaving(InodeId inode) throws IOException {
    with(
        inode,
        file -> {
          file.letGoOfLeaving();
          return null;
        });
  }

  @FunctionalInterface
  private interface Work {
    @Nullable Attributes on(LockedFile file) throws IOException;
  }

  @CanIgnoreReturnValue
  private @Nullable Attributes with(InodeId inode, Work work) throws IOException {
    LockedFile file =
        locked.compute(
            inode,
            (id, known) -> {
              LockedFile used = known != null ? known : new LockedFile(id, namespace, files);
              used.users++;
              return used;
            });
    List<FileLock> before = file.held();
    try {
      return work.on(file);
    } finally {
      locked.compute(inode, (id, same) -> --file.users == 0 && file.held().isEmpty() ? null : file);
      if (!file.held().containsAll(before)) {
        waits.wake(inode);
      }
    }
  }

  /** Locks themselves go with the session. */
  @Override
  public void close() {
    waits.close();
    dropping.shutdownNow();
  }
}
