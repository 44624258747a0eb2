package io.curvefs.client.vfs;

import static java.nio.charset.StandardCharsets.US_ASCII;

import com.github.benmanes.caffeine.cache.Caffeine;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.meta.Attributes;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileLock;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Recognizes connections to SQLite databases in WAL mode. They coordinate through a shared mapping,
 * which is coherent only within one mount.
 *
 * <p>Such a connection holds SQLite's SHARED lock on the database file from before it opens the WAL
 * until after it has closed it. Invariant: while a process holds that lock, its mount holds the
 * {@linkplain GuardLocks guard lock} on the same file, exclusively before the process writes.
 * Thread-safe.
 *
 * <p>Denying a reader's lock on the {@code -shm} file would be too late. SQLite has opened the WAL
 * by then, ignores its busy timeout, and fails with "locking protocol" after 10 s. However, a
 * process takes the SHARED lock only for its first connection. If that is read-only, the guard lock
 * becomes exclusive when a later connection {@linkplain SqliteWalIndex#beginsWrite begins to
 * write}.
 */
final class SqliteWalGuard {
  private static final Logger log = LoggerFactory.getLogger(SqliteWalGuard.class);

  static final LockOwner OWNER = GuardLocks.SQLITE;

  /** The byte range of SQLite's SHARED and EXCLUSIVE locks. */
  private static final long SHARED_FIRST = 0x40000002L;

  private static final long SHARED_LAST = SHARED_FIRST + 509;

  private static final byte[] MAGIC = "SQLite format 3\0".getBytes(US_ASCII);
  private static final int READ_VERSION_OFFSET = 19;
  private static final int WAL_VERSION = 2;

  private final OpenFiles files;

  /** SQLite retries a denied lock many times a second. */
  private final Set<InodeId> recentlyLogged =
      Collections.newSetFromMap(
          Caffeine.newBuilder()
              .expireAfterWrite(Duration.ofMinutes(1))
              .maximumSize(1000)
              .<InodeId, Boolean>build()
              .asMap());

  SqliteWalGuard(OpenFiles files) {
    this.files = files;
  }

  /**
   * Whether a lock that has just been granted is SQLite's SHARED lock on a database in WAL mode.
   * The journal mode cannot change while that lock is held. Reads nothing for any other lock.
   *
   * @param now the file's attributes at the grant
   */
  boolean isWalConnection(long handle, FileLock granted, Attributes now) throws IOException {
    if (granted.getType() != FileLock.Type.SHARED
        || granted.getFirst() != SHARED_FIRST
        || granted.getLast() != SHARED_LAST) {
      return false;
    }
    FileHandle open = files.get(handle);
    FileIo file = open.data;
    if (!files.pageCache.versions().isCurrent(now)) {
      file.changed();
    }
    ByteBuffer header = ByteBuffer.allocate(READ_VERSION_OFFSET + 1);
    file.read(open.stream, 0, header, file.withUncommitted(() -> now));
    return header.slice(0, MAGIC.length).equals(ByteBuffer.wrap(MAGIC))
        && header.get(READ_VERSION_OFFSET) == WAL_VERSION;
  }

  /**
   * Returns the guard lock that a new connection needs. It covers only the last possible byte.
   *
   * @param held this mount's locks on the file
   */
  FileLock guardLock(long handle, List<FileLock> held) throws IOException {
    boolean exclusive = files.get(handle).isWritable() || isExclusive(held);
    return guardLock(exclusive ? FileLock.Type.EXCLUSIVE : FileLock.Type.SHARED);
  }

  static FileLock guardLock(FileLock.Type type) {
    return GuardLocks.lock(OWNER, type);
  }

  static boolean isExclusive(List<FileLock> held) {
    return held.stream()
        .anyMatch(lock -> OWNER.owns(lock) && lock.getType() == FileLock.Type.EXCLUSIVE);
  }

  static boolean isHeld(List<FileLock> held) {
    return held.stream().anyMatch(OWNER::owns);
  }

  /** Whether this mount's locks on a file include a guard lock that no connection needs. */
  static boolean isUnused(List<FileLock> held) {
    return isHeld(held)
        && held.stream()
            .noneMatch(
                lock ->
                    !lock.getFlock()
                        && lock.getFirst() <= SHARED_FIRST
                        && lock.getLast() >= SHARED_LAST);
  }

  /** Logs why a connection was denied, at most once a minute for each file. */
  void logDenial(InodeId inode, int pid) {
    if (recentlyLogged.add(inode)) {
      log.warn(
          "inode {}: process {} gets \"database is locked\", because this SQLite database is in WAL"
              + " mode and open on another mount. WAL mode needs shared memory: close the database"
              + " there first, or switch it to PRAGMA journal_mode=DELETE, or open it with mode=ro"
              + " on all hosts",
          inode,
          pid);
    }
  }
}
