package io.curvefs.client.vfs;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.LockClient;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.posix.LockList;
import io.curvefs.proto.FileLock;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The locks that programs on this host have of one file, as the metaservers know them. A lock
 * orders what hosts see: what was written is committed before it is let go of, and who gets it has
 * nothing older in any cache. Thread-safe; its monitor is held over requests, so that they keep
 * their order.
 */
final class LockedFile {
  private static final Logger log = LoggerFactory.getLogger(LockedFile.class);

  private final InodeId inode;
  private final NamespaceClient namespace;
  private final OpenFiles files;
  private final Consumer<Attributes> refresh;

  /** With those of sessions that are over, until their owners let go. Written under the monitor. */
  private volatile List<FileLock> held = List.of();

  /** The handle through which each owner has locked last. */
  private final Map<LockOwner, Long> handles = new ConcurrentHashMap<>();

  /** Owners that are gone, of whom the metaservers have not been told yet. */
  private final Set<LockOwner> leaving = ConcurrentHashMap.newKeySet();

  /** Threads that work with this; guarded by the map that has it. */
  int users;

  /**
   * @param refresh drops what the asking side has of an older version than this
   */
  LockedFile(
      InodeId inode, NamespaceClient namespace, OpenFiles files, Consumer<Attributes> refresh) {
    this.inode = inode;
    this.namespace = namespace;
    this.files = files;
    this.refresh = refresh;
  }

  List<FileLock> held() {
    return held;
  }

  /** Locks of other owners here that are in the way. */
  List<FileLock> conflicts(FileLock wanted) {
    LockOwner owner = LockOwner.of(wanted);
    return held.stream()
        .filter(other -> !owner.has(other) && LockList.excludes(other, wanted))
        .toList();
  }

  /**
   * Takes a lock, changes one or lets go of one.
   *
   * @throws RefusedException EAGAIN when another's is in the way; EIO when the owner's are lost
   */
  synchronized void set(long handle, FileLock change) throws IOException {
    LockOwner owner = LockOwner.of(change);
    letGoOfLeaving();
    FileLock own = own(owner);
    if (change.getType() == FileLock.Type.NONE && own == null) {
      return;
    }
    try {
      if (!conflicts(change).isEmpty()) {
        throw new RefusedException(Refusal.EAGAIN);
      }
      send(change, own);
    } catch (RefusedException e) {
      if (e.refusal() == Refusal.EAGAIN && owner.isFlock() && own != null) {
        send(owner.unlock(), own); // flock(2) does so first: two who upgrade do not wait for ever
      }
      throw e;
    } finally {
      if (own(owner) == null) {
        handles.remove(owner);
      } else {
        handles.put(owner, handle);
      }
    }
  }

  private @Nullable FileLock own(LockOwner owner) {
    return held.stream().filter(owner::has).findFirst().orElse(null);
  }

  /**
   * @param own one that the owner has; null: it has none
   */
  @GuardedBy("this")
  private void send(FileLock change, @Nullable FileLock own) throws IOException {
    int session = namespace.meta().session().value();
    if (own != null && own.getSession() != session) {
      throw lost(change);
    }
    FileLock lock = change.toBuilder().setSession(session).build();
    if (held.stream().anyMatch(other -> isWeakened(other, lock))) {
      files.drain(inode);
    }
    boolean takes = lock.getType() != FileLock.Type.NONE;
    Attributes now;
    try {
      now = namespace.locks().set(inode, lock);
    } catch (RefusedException e) {
      if (takes && LockClient.isInDoubt(e)) {
        become(LockList.with(held, lock)); // so that its owner's end is told
      }
      throw e.refusal() == Refusal.BAD_REQUEST ? new RefusedException(Refusal.ENOLCK) : e;
    }
    become(LockList.with(held, lock));
    if (takes && now != null) {
      refresh.accept(now);
    }
  }

  /** Whether others may come to read, or to write, where they could not so far. */
  private static boolean isWeakened(FileLock other, FileLock change) {
    return LockOwner.of(change).has(other)
        && other.getTypeValue() > change.getTypeValue()
        && other.getFirst() <= change.getLast()
        && change.getFirst() <= other.getLast();
  }

  /** An owner whose session is over gets no more; when it lets go, it does of all. */
  @GuardedBy("this")
  private RefusedException lost(FileLock change) {
    if (change.getType() == FileLock.Type.NONE) {
      forget(LockOwner.of(change));
    }
    return new RefusedException(
        Refusal.EIO,
        "the locks of inode %s were lost with the session: other hosts may have had them"
            .formatted(inode));
  }

  @GuardedBy("this")
  private void forget(LockOwner owner) {
    try {
      files.drain(inode);
    } catch (IOException e) {
      log.warn("inode {}: what was written under a lost lock is dropped", inode);
    }
    become(held.stream().filter(lock -> !owner.has(lock)).toList());
  }

  @GuardedBy("this")
  private void become(List<FileLock> locks) {
    held = locks;
    SessionId oldest =
        locks.stream()
            .filter(lock -> lock.getType() == FileLock.Type.EXCLUSIVE)
            .map(lock -> new SessionId(lock.getSession()))
            .findFirst()
            .orElse(null);
    namespace.locks().fence(inode, oldest);
  }

  /** A process has closed the file; says whether it had locks. */
  boolean closedBy(LockOwner owner) {
    return handles.remove(owner) != null && leaving.add(owner);
  }

  /** The last descriptor of a handle is closed; says whether locks were taken through it. */
  boolean released(long handle) {
    boolean any = false;
    for (LockOwner owner : List.copyOf(handles.keySet())) {
      any |= handles.remove(owner, handle) && leaving.add(owner);
    }
    return any;
  }

  /**
   * Lets go of the locks of owners that are gone. Those for which that fails stay for the next
   * call.
   */
  synchronized void letGoOfLeaving() throws IOException {
    for (LockOwner owner : List.copyOf(leaving)) {
      FileLock own = own(owner);
      if (own != null && own.getSession() != namespace.meta().session().value()) {
        forget(owner);
      } else if (own != null) {
        send(owner.unlock(), own);
      }
      leaving.remove(owner);
    }
  }
}
