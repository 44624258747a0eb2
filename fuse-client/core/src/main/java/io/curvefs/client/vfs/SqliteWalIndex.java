package io.curvefs.client.vfs;

import io.curvefs.client.file.FileIo;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.state.FileHandleRecord;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileLock;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Recognizes SQLite's WAL index, the {@code -shm} file, by its locks, and makes SQLite rebuild it.
 * The layout is part of SQLite's WAL-mode file format. Thread-safe.
 *
 * <p>Unlike a power failure, a loss of dirty data leaves the index alive. It still counts the lost
 * frames, so later commits would land behind a gap, where the next recovery stops. Invariant: after
 * a loss, no lock on an index is granted until its header is invalid. SQLite checks the header
 * after it has locked, and then recovers the index from the WAL. The mount does not know which WAL
 * belongs to an index, so any loss counts.
 */
final class SqliteWalIndex {
  private static final Logger log = LoggerFactory.getLogger(SqliteWalIndex.class);

  // The bytes that SQLite locks.
  private static final long WRITE = 120;
  private static final long CHECKPOINT = 121;
  private static final long READ_FIRST = 123;
  private static final long READ_LAST = 127;
  private static final long IN_USE = 128;

  /** The index starts with two copies of its header, which are equal if it is valid. */
  private static final int HEADER_BYTES = 48;

  private static final int VERSION = 3_007_000;
  private static final int PADDING_OFFSET = 4;

  /** Only a transaction that began earlier can overwrite the header again. */
  private static final int ATTEMPTS_MAX = 10;

  private final NamespaceClient namespace;
  private final OpenFiles files;

  SqliteWalIndex(NamespaceClient namespace, OpenFiles files) {
    this.namespace = namespace;
    this.files = files;
  }

  /** Whether this is the lock that a process holds on an index for as long as it uses it. */
  static boolean isUseLock(FileLock lock) {
    return lock.getType() == FileLock.Type.SHARED
        && lock.getFirst() > CHECKPOINT // it may be merged with adjacent locks
        && lock.getLast() == IN_USE;
  }

  /**
   * Whether a lock begins a write transaction or a checkpoint. A recovery, which read-only
   * connections run too, takes the write lock without a read lock.
   *
   * @param own the locks that the same owner holds on the index
   */
  static boolean beginsWrite(FileLock wanted, List<FileLock> own) {
    if (wanted.getType() != FileLock.Type.EXCLUSIVE || wanted.getFirst() != wanted.getLast()) {
      return false;
    }
    return wanted.getFirst() == CHECKPOINT
        || (wanted.getFirst() == WRITE
            && own.stream()
                .anyMatch(lock -> lock.getFirst() <= READ_LAST && lock.getLast() >= READ_FIRST));
  }

  /** Invalidates the header of an index. Leaves a file with any other content unchanged. */
  void invalidate(InodeId index) throws IOException {
    // The recovery must not find lost frames there.
    files.withHandle(FileHandleRecord::hasLostData).forEach(files.pageCache::dropPages);
    for (int attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      files.pageCache.dropPages(index);
      if (!files.withContent(index, this::invalidateIfValid)) {
        return;
      }
      log.info("inode {}: SQLite must rebuild this WAL index, because dirty data was lost", index);
    }
    throw new ErrorCodeException(ErrorCode.EIO, "cannot invalidate the WAL index " + index);
  }

  private boolean invalidateIfValid(FileIo index) throws IOException {
    ByteBuffer headers = ByteBuffer.allocate(2 * HEADER_BYTES).order(ByteOrder.nativeOrder());
    Attributes now = index.withUncommitted(() -> namespace.lastKnown(index.inode()));
    index.read(index.stream(0), 0, headers, now);
    if (headers.getInt(0) != VERSION
        || !headers.slice(0, HEADER_BYTES).equals(headers.slice(HEADER_BYTES, HEADER_BYTES))) {
      return false;
    }
    byte[] changed = {(byte) ~headers.get(PADDING_OFFSET)};
    index.write(PADDING_OFFSET, ByteBuffer.wrap(changed), index.failures());
    return true;
  }
}
