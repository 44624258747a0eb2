package io.curvefs.client.vfs;

import io.curvefs.client.file.FileIo;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.posix.LockList;
import io.curvefs.proto.FileLock;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Lets only one mount at a time write an LMDB database. Its writers' mutex and the number of its
 * last transaction are in a shared mapping of the lock file, which is coherent only within one
 * mount. Thread-safe.
 *
 * <p>Invariant: a mount writes a data file only while it holds the {@linkplain GuardLocks guard
 * lock} on it, and only if no other mount has been its writer since this one opened it. The first
 * write takes the lock, and the close of the last writable handle releases it. Programs open a
 * database for writing by default, so no open fails.
 *
 * <p>A data file is recognized by its header. That is read only while a process holds the lock that
 * LMDB keeps on the first byte of its lock file, so other hosts pay nothing.
 */
final class LmdbGuard {
  private static final Logger log = LoggerFactory.getLogger(LmdbGuard.class);

  // The two meta pages at the start of a data file, as 64-bit builds of LMDB 0.9 write them.
  private static final int MAGIC = 0xBEEFC0DE;
  private static final int MAGIC_OFFSET = 16;
  private static final int PAGE_BYTES_OFFSET = 40;
  private static final int TRANSACTION_OFFSET = 144;
  private static final int META_BYTES = TRANSACTION_OFFSET + Long.BYTES;
  private static final int PAGE_BYTES_MIN = 4096;

  private static final Duration PATIENCE = Duration.ofSeconds(1);

  private final NamespaceClient namespace;
  private final OpenFiles files;
  private final GuardLocks guards;
  private final Scheduler scheduler;

  /** The data files that are open for writing, and empty files until their first write. */
  private final Map<InodeId, Database> databases = new ConcurrentHashMap<>();

  /** The transaction numbers in the two meta pages. Every commit changes one. */
  private record Transactions(long even, long odd) {}

  /** Those of a new database, and of a file that is no database yet. */
  private static final Transactions NONE = new Transactions(0, 0);

  /** Changed only while {@link #turn} is held. */
  private final class Database {
    final Semaphore turn = scheduler.newSemaphore(1, false);

    /** Null if unknown, as in a new worker. */
    @Nullable Transactions atOpen;

    /** Whether another mount has been the writer since the open. */
    boolean isOutdated;

    volatile boolean isGuarded;
  }

  LmdbGuard(NamespaceClient namespace, OpenFiles files, GuardLocks guards, Scheduler scheduler) {
    this.namespace = namespace;
    this.files = files;
    this.guards = guards;
    this.scheduler = scheduler;
  }

  /** Continues with an earlier worker's files. The first write shows which are databases. */
  void inherit() {
    if (isInUse()) {
      files.writable().forEach(open -> databases.put(open.data.inode(), new Database()));
    }
    for (InodeId inode : guards.lockedInodes()) {
      if (guards.heldOn(inode).stream().anyMatch(GuardLocks.LMDB::owns)) {
        databases.put(inode, new Database());
        guards.later(() -> afterRelease(inode));
      }
    }
  }

  /** LMDB's lock is exclusive while a process opens a database that nobody else has open. */
  private Stream<FileLock> useLocks() {
    return guards.lockedInodes().stream()
        .flatMap(inode -> guards.heldOn(inode).stream())
        .filter(lock -> !lock.getFlock() && lock.getLast() == 0);
  }

  private boolean isInUse() {
    return useLocks().findAny().isPresent();
  }

  /** Call it before the reply to an open for reading and writing. */
  void afterOpen(FileHandle open) throws IOException {
    InodeId inode = open.data.inode();
    // Unlike get, this waits for an afterRelease that has not seen the new handle.
    if (!isInUse() || databases.computeIfPresent(inode, (same, known) -> known) != null) {
      return;
    }
    long length = files.pending().show(lastKnown(open.data)).length();
    if (length % PAGE_BYTES_MIN != 0) {
      return;
    }
    Database database = new Database();
    if (length == 0) { // another mount may write the header before the program looks for it
      database.atOpen = NONE;
      databases.putIfAbsent(inode, database);
      return;
    }
    files.pending().awaitRequired(inode);
    database.atOpen = transactions(open.data, lastKnown(open.data));
    if (database.atOpen != null) {
      // The lock file may lack commits that the data file has, until their writer has closed it.
      database.isOutdated =
          useLocks().noneMatch(lock -> lock.getType() == FileLock.Type.EXCLUSIVE)
              && guards.isHeldElsewhere(inode, GuardLocks.LMDB);
      databases.putIfAbsent(inode, database);
    }
  }

  /**
   * Checks a write to any file.
   *
   * @throws ErrorCodeException EBUSY if it could undo another mount's transactions
   */
  void beforeWrite(FileIo file, long offset, ByteBuffer data) throws IOException {
    boolean writesHeader = offset == 0 && isMetaPage(data);
    Database database =
        writesHeader && isInUse()
            ? databases.computeIfAbsent(file.inode(), created -> new Database())
            : databases.get(file.inode());
    if (database == null || database.isGuarded) {
      return;
    }
    database.turn.acquireUninterruptibly();
    try {
      if (!database.isGuarded) {
        guard(file, database, writesHeader ? data : null);
      }
    } finally {
      database.turn.release();
    }
  }

  private void guard(FileIo file, Database database, @Nullable ByteBuffer header)
      throws IOException {
    InodeId inode = file.inode();
    if (guards.heldOn(inode).stream().anyMatch(LmdbGuard::coversGuard)) {
      return; // the program locks the data file itself
    }
    if (transactions(file, lastKnown(file)) == null) { // new, truncated, or no database
      if (header == null) {
        databases.remove(inode, database);
        guards.abandon(inode, GuardLocks.LMDB).run();
        return;
      }
      database.atOpen = NONE;
      database.isOutdated = false;
    } else if (database.atOpen == null && header != null && isNewDatabase(header)) {
      database.atOpen = NONE; // the program has found the file empty
    }
    database.isOutdated = database.isOutdated || !becomeWriter(file, database.atOpen);
    if (database.isOutdated) {
      guards.abandon(inode, GuardLocks.LMDB).run();
      log.warn(
          "inode {}: a write fails with EBUSY, because another mount has written this LMDB database"
              + " while it was open here. LMDB needs shared memory: write on one host only, or"
              + " close the database there and then open it again here",
          inode);
      throw new ErrorCodeException(ErrorCode.EBUSY);
    }
    database.isGuarded = true;
  }

  private static boolean coversGuard(FileLock lock) {
    return !lock.getFlock() && lock.getLast() == LockList.END && !GuardLocks.isGuard(lock);
  }

  /** Returns false if another mount is the writer, or has committed since the open. */
  private boolean becomeWriter(FileIo file, @Nullable Transactions atOpen) throws IOException {
    Attributes now;
    try {
      now = guards.acquire(file.inode(), GuardLocks.LMDB, PATIENCE);
    } catch (ErrorCodeException e) {
      if (e.errorCode() == ErrorCode.EAGAIN) {
        return false;
      }
      throw e;
    }
    if (now == null || atOpen == null) {
      return true;
    }
    file.changed();
    Transactions current = transactions(file, file.withUncommitted(() -> now));
    return atOpen.equals(current == null ? NONE : current);
  }

  /** Call it after a handle of any file has been released. */
  void afterRelease(InodeId inode) {
    Runnable[] unlock = {() -> {}};
    databases.computeIfPresent(
        inode,
        (same, database) -> {
          if (files.isOpenForWriting(inode)) {
            return database;
          }
          unlock[0] = guards.abandon(inode, GuardLocks.LMDB);
          return null;
        });
    unlock[0].run();
  }

  private Attributes lastKnown(FileIo file) throws ErrorCodeException {
    return file.withUncommitted(() -> namespace.lastKnown(file.inode()));
  }

  /** Returns null unless the file is a database. */
  private static @Nullable Transactions transactions(FileIo file, Attributes now)
      throws IOException {
    ByteBuffer first = readMeta(file, 0, now);
    if (!isMetaPage(first)) {
      return null;
    }
    ByteBuffer second =
        readMeta(file, Integer.toUnsignedLong(first.getInt(PAGE_BYTES_OFFSET)), now);
    return new Transactions(first.getLong(TRANSACTION_OFFSET), second.getLong(TRANSACTION_OFFSET));
  }

  /** Whether a write at the start of a file has both meta pages, and no commit in either. */
  private static boolean isNewDatabase(ByteBuffer header) {
    ByteBuffer pages = header.slice().order(ByteOrder.nativeOrder());
    int second = pages.getInt(PAGE_BYTES_OFFSET);
    return second > 0
        && second <= pages.remaining() - META_BYTES
        && pages.getLong(TRANSACTION_OFFSET) == 0
        && pages.getLong(second + TRANSACTION_OFFSET) == 0;
  }

  /** Bytes beyond the end of the file are zeros. */
  private static ByteBuffer readMeta(FileIo file, long offset, Attributes now) throws IOException {
    ByteBuffer meta = ByteBuffer.allocate(META_BYTES);
    if (offset < now.length()) {
      file.read(file.stream(0), offset, meta, now);
    }
    return meta.clear().order(ByteOrder.nativeOrder());
  }

  private static boolean isMetaPage(ByteBuffer data) {
    return data.remaining() >= META_BYTES
        && data.slice().order(ByteOrder.nativeOrder()).getInt(MAGIC_OFFSET) == MAGIC;
  }
}
