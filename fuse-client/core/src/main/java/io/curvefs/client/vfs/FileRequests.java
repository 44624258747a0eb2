package io.curvefs.client.vfs;

import static io.curvefs.client.vfs.OpenFlags.ACCESS_MODE;
import static io.curvefs.client.vfs.OpenFlags.APPEND;
import static io.curvefs.client.vfs.OpenFlags.DATA_SYNC;
import static io.curvefs.client.vfs.OpenFlags.DIRECT;
import static io.curvefs.client.vfs.OpenFlags.READ_ONLY;
import static io.curvefs.client.vfs.OpenFlags.READ_WRITE;
import static io.curvefs.client.vfs.OpenFlags.WRITE_ONLY;

import io.curvefs.cache.page.PagedBytesRange;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.pagecache.CachedFile;
import io.curvefs.client.pagecache.PageCache;
import io.curvefs.client.pagecache.StaleReadGuard;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.SetAttributes;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/**
 * Serves the requests that involve the kernel's page cache, for a real or a simulated kernel. Each
 * runs an operation, and reports it to the {@link PageCache} before the reply. Thread-safe.
 */
public final class FileRequests {
  private final Vfs vfs;
  private final OpenFiles files;
  private final PageCache cache;
  private final StaleReadGuard staleReads;
  private final AppendConflictLog conflicts;
  private final NamespaceClient namespace;
  private final MetaClient meta;

  /**
   * A read or write.
   *
   * @param id increases in the order in which the kernel sends requests
   * @param flags the descriptor's {@link OpenFlags}
   * @param usesPageCache false for direct I/O; a mapping uses the page cache even with O_DIRECT
   */
  public record Io(
      long id, InodeId inode, long handle, long offset, int flags, boolean usesPageCache) {
    boolean has(int flag) {
      return (flags & flag) != 0;
    }

    /** The parts of a write with O_DIRECT arrive in any order, and keep the kernel's offsets. */
    boolean appends() {
      return has(APPEND) && !has(DIRECT);
    }
  }

  private record Written(long at, int bytes) {}

  /** The reads and writes of a direct handle bypass the page cache. */
  public record OpenReply(boolean keepPages, boolean isDirect) {}

  FileRequests(
      Vfs vfs,
      OpenFiles files,
      StaleReadGuard staleReads,
      AppendConflictLog conflicts,
      NamespaceClient namespace,
      MetaClient meta) {
    this.conflicts = conflicts;
    this.namespace = namespace;
    this.meta = meta;
    this.vfs = vfs;
    this.files = files;
    this.cache = files.pageCache;
    this.staleReads = staleReads;
  }

  private boolean skipsOpens() {
    return cache.kernel().skipsOpens();
  }

  /** Serves stat(2), and the permission check of an open. */
  public Attributes getattr(InodeId inode) throws ErrorCodeException {
    if (skipsOpens()) {
      staleReads.beforeOpen(inode);
    }
    long appendedEnd = cache.appendedEnd(inode);
    Attributes found = attributesEvenIfRemoved(inode, false);
    if (skipsOpens() && found.isRegular() && found.nlink() == 0 && files.find(inode) == null) {
      // The file could be deleted under a new reader, so the kernel must look its path up again.
      throw new ErrorCodeException(ErrorCode.ESTALE);
    }
    return reply(found, appendedEnd);
  }

  /** Serves a read that has reached the cached length, and would end at the one in the reply. */
  public Attributes getattrForRead(InodeId inode, long handle) throws IOException {
    long appendedEnd = 0;
    if (skipsOpens()) {
      staleReads.checkUnopened(namespace.attributes(inode));
    } else {
      OpenFiles.FileHandle open = files.get(handle);
      if (!open.isWritable()) { // a logger's lseek(2) to the end sends this request too
        open.data.commitAppends(Long.MAX_VALUE); // while the reader locks no page
        appendedEnd = cache.appendedEnd(inode);
      }
      staleReads.checkLength(open.cached);
    }
    return reply(attributesEvenIfRemoved(inode, !skipsOpens()), appendedEnd);
  }

  private Attributes reply(Attributes found, long appendedEnd) throws ErrorCodeException {
    vfs.snapshots().rejectIfDeleted(found);
    cache.resetIfShorter(found, appendedEnd);
    cache.beforeReply(found);
    return found;
  }

  private Attributes attributesEvenIfRemoved(InodeId inode, boolean isForRead)
      throws ErrorCodeException {
    try {
      return isForRead
          ? vfs.attributes().get(inode, files.pending()::showToReader)
          : vfs.attributes().get(inode);
    } catch (ErrorCodeException e) {
      // Only ESTALE makes the kernel look up a name again that it has cached without a lease.
      boolean isFinal =
          e.errorCode() == ErrorCode.ENOENT && !skipsOpens() && vfs.paths().areNamesCurrent();
      Attributes open = isFinal ? vfs.directories().removedWhileOpen(inode) : null;
      if (open == null) {
        throw e;
      }
      return open;
    }
  }

  public Attributes setattr(SetAttributes.Builder set) throws IOException {
    vfs.attributes().set(set);
    Attributes after = vfs.attributes().get(new InodeId(set.getInode()));
    if (set.hasLength()) {
      cache.beforeTruncateReply(after);
    } else {
      cache.beforeReply(after);
    }
    return after;
  }

  /** Like {@link HandleOperations#open}. The reply needs {@link #finishOpen}. */
  public OpenResult open(InodeId inode, int flags, int thread) throws ErrorCodeException {
    // The kernel retries the path walk only once. The mount places each append anyway.
    OpenMode append = vfs.paths().isRetry(thread) ? OpenMode.RETRIED_APPEND : OpenMode.APPEND;
    OpenMode write = (flags & APPEND) != 0 ? append : OpenMode.WRITE;
    return vfs.handles().open(inode, (flags & ACCESS_MODE) == READ_ONLY ? OpenMode.READ : write);
  }

  /** Prepares the reply to an open or create. After a failure the caller releases the handle. */
  public OpenReply finishOpen(OpenResult opened, int flags) throws IOException {
    OpenFiles.FileHandle open = files.get(opened.handle());
    CachedFile.Handle handle = open.cached;
    if (!open.isWritable() && open.data.hasAppendedPastEnd(handle.file().appendedEnd)) {
      open.data.commitAppends(Long.MAX_VALUE);
      cache.resetLength(handle.file()); // or a read would get EINTR, which stdio does not retry
    }
    if ((flags & ACCESS_MODE) == READ_WRITE) {
      vfs.handles().allowMapping(opened.handle());
    }
    if (opened.lengthChanged()) {
      cache.refreshLength(handle);
    }
    boolean wouldPad =
        (flags & ACCESS_MODE) != WRITE_ONLY && vfs.reads().hasStaleLength(opened.handle());
    boolean keepPages = opened.keepPages() && !wouldPad;
    // The kernel would split a buffered write at a page boundary, where another host's could land.
    boolean onlyAppends = appendsAtCommit(flags) && (flags & DIRECT) == 0;
    cache.beforeOpenReply(handle, keepPages, onlyAppends);
    return new OpenReply(keepPages, wouldPad || onlyAppends);
  }

  private boolean appendsAtCommit(int flags) {
    return (flags & (ACCESS_MODE | APPEND)) == (WRITE_ONLY | APPEND)
        && !meta.fileSystem().hasVolumeStorage();
  }

  /** See {@link ReadOperations#borrow}. */
  public @Nullable PagedBytesRange borrow(Io read, int bytes) throws IOException {
    if (skipsOpens() || bytes < ReadOperations.BORROWED_BYTES_MIN) {
      return null;
    }
    beforeRead(read, bytes);
    return vfs.reads().borrow(read.handle, read.offset, bytes);
  }

  /**
   * Appends wait for a read once it is recorded, so it first waits for their commit, and for that
   * of later ones in its range. A follower thus does not hold up an appender.
   */
  private void beforeRead(Io read, int bytes) throws IOException {
    if (read.usesPageCache) {
      OpenFiles.FileHandle open = files.use(read.handle);
      boolean hasWaited = open.data.commitAppends(read.offset + bytes);
      while (hasWaited && read.offset < namespace.lastKnown(read.inode).length()) {
        hasWaited = open.data.commitAppends(read.offset + bytes);
      }
      open.cached.file().beforeRead(read.id, read.offset, bytes);
    }
  }

  /** Fills a buffer from position 0, unless the file ends first. */
  public void read(Io read, ByteBuffer dst) throws IOException {
    if (skipsOpens()) {
      vfs.reads().readUnopened(read.inode, read.offset, dst);
    } else if (read.usesPageCache) {
      beforeRead(read, dst.remaining());
      vfs.reads().readPages(read.handle, read.offset, dst);
    } else {
      vfs.reads().read(read.handle, read.offset, dst);
    }
    int page = cache.kernel().pageBytes();
    if (read.usesPageCache && dst.limit() > page && dst.remaining() >= page) {
      // Read-ahead in a file that has shrunk. Of several short replies, the kernel takes the length
      // from the first and pads the others with zeros. After an error it reads one page at a time.
      throw new ErrorCodeException(ErrorCode.ESTALE);
    }
  }

  /** Serves write(2), and returns the number of bytes written. */
  public int write(Io write, ByteBuffer src) throws IOException {
    CachedFile file = files.get(write.handle).cached.file();
    int bytes = src.remaining();
    if (write.usesPageCache) {
      file.onCached(write.offset + bytes);
      Written written = store(write, file, src);
      if (written.at != write.offset) {
        cache.startDrop(write.inode); // the kernel cached the data at the wrong offset
      } else if (vfs.state().currentRequest().isResent() // an earlier worker's reads are unknown
          || file.isOvertaken(write.id, write.offset, bytes)) {
        cache.startDrop(write.inode);
        cache.awaitDrops(write.inode);
      }
      return written.bytes;
    }
    // fcntl(2) may have set O_DIRECT on a handle that bypasses the page cache anyway.
    return write.has(DIRECT) && !appendsAtCommit(write.flags)
        ? store(write, file, src).bytes
        : writeDirect(write, file, src);
  }

  /** For such a handle the kernel leaves the pages, file capabilities and O_SYNC to the mount. */
  private int writeDirect(Io write, CachedFile file, ByteBuffer src) throws IOException {
    vfs.xattrs().removeCapability(write.inode);
    long length = write.appends() ? vfs.writes().lastLength(write.handle) : write.offset;
    Written written = new Written(write.offset, 0);
    cache.beginDirectWrite(file, write.offset, length);
    file.appendedEnd = write.appends() ? write.offset : 0;
    try {
      written = store(write, file, src);
    } finally {
      cache.endDirectWrite(file, Math.min(write.offset, written.at));
    }
    file.appendedEnd = write.appends() ? write.offset + written.bytes : 0;
    if (write.has(DATA_SYNC)) {
      vfs.writes().flush(write.handle);
    }
    return written.bytes;
  }

  private Written store(Io write, CachedFile file, ByteBuffer src) throws IOException {
    int bytes = src.remaining();
    long at;
    if (write.appends() && appendsAtCommit(write.flags)) {
      at = vfs.writes().append(write.handle, src);
    } else {
      at = write.appends() ? vfs.writes().appendOffset(write.handle, write.offset) : write.offset;
      if (write.has(APPEND)) {
        conflicts.beforeAppend(write.inode, file, at);
      }
      bytes = vfs.writes().write(write.handle, at, src);
    }
    file.onWritten(write.offset + bytes);
    if (write.appends()) {
      file.onAppended(files.get(write.handle).cached, write.offset + bytes, at + bytes);
    }
    return new Written(at, bytes);
  }

  /** Serves close(2). */
  public void flush(InodeId inode, long handle, long lockOwner) throws IOException {
    try {
      vfs.handles().registerIfMappable(handle);
      vfs.writes().flushOnClose(handle);
    } finally {
      vfs.locks().closed(inode, lockOwner);
    }
  }
}
