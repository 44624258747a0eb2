package io.curvefs.client.vfs;

import static io.curvefs.client.vfs.OpenFlags.ACCESS_MODE;
import static io.curvefs.client.vfs.OpenFlags.APPEND;
import static io.curvefs.client.vfs.OpenFlags.DATA_SYNC;
import static io.curvefs.client.vfs.OpenFlags.DIRECT;
import static io.curvefs.client.vfs.OpenFlags.READ_ONLY;
import static io.curvefs.client.vfs.OpenFlags.READ_WRITE;
import static io.curvefs.client.vfs.OpenFlags.WRITE_ONLY;

import com.google.protobuf.ByteString;
import io.curvefs.cache.page.PagedBytesRange;
import io.curvefs.client.file.AppendPart;
import io.curvefs.client.file.IoAction;
import io.curvefs.client.file.WriteKind;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.pagecache.CacheValidity;
import io.curvefs.client.pagecache.CachedHandle;
import io.curvefs.client.pagecache.KernelWrite;
import io.curvefs.client.pagecache.KernelWrite.Written;
import io.curvefs.client.pagecache.OpenReply;
import io.curvefs.client.pagecache.PageCache;
import io.curvefs.client.pagecache.StaleReadGuard;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.SetAttributes;
import io.curvefs.slice.AppendPlacement;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/**
 * Serves the kernel's requests that involve its page cache: opens, reads, writes, closes and
 * attributes. The kernel may be real or simulated. This class interprets each request's flags, and
 * passes the request and the operation that performs it to the {@link PageCache}, which decides
 * what the kernel may keep cached. Thread-safe.
 */
public final class FileRequests {
  private final Vfs vfs;
  private final OpenFiles files;
  private final PageCache cache;
  private final StaleReadGuard staleReads;
  private final NamespaceClient namespace;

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

    /**
     * Returns whether Linux may have split a write after this request. A buffered request ends with
     * the first page that the write fills only in part. Any request ends after 1 MiB of pages, and
     * so has a little less data if it starts within one.
     */
    boolean mayContinue(int bytes, int pageBytes) {
      return usesPageCache
          ? offset % pageBytes != 0 && (offset + bytes) % pageBytes == 0
          : bytes > AppendPlacement.ATOMIC_BYTES_MAX - pageBytes
              && bytes < AppendPlacement.ATOMIC_BYTES_MAX;
    }
  }

  FileRequests(Vfs vfs, OpenFiles files, StaleReadGuard staleReads, NamespaceClient namespace) {
    this.namespace = namespace;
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
    vfs.attributePolicy().beforeGetattr(inode);
    return cache.getattr(
        inode,
        false,
        () -> {
          Attributes found = attributesEvenIfRemoved(inode, false);
          staleReads.checkLinked(found, () -> files.find(inode) != null);
          vfs.snapshots().rejectIfDeleted(found);
          return found;
        });
  }

  /**
   * Serves the request for attributes that the kernel sends when a read reaches the cached length.
   * The read will end at the length in the reply.
   */
  public Attributes getattrForRead(InodeId inode, long handle) throws IOException {
    FileHandle open = skipsOpens() ? null : files.get(handle);
    // A logger's lseek(2) to the end sends this request too.
    boolean isOfWriter = open != null && open.isWritable();
    if (open != null && !isOfWriter) {
      // Commit this mount's appends now, while the reader does not hold the lock of any page.
      open.data.commitAppends(Long.MAX_VALUE);
    }
    boolean isRecalled = open != null && files.extensions.beforeReadAtEnd(open);
    return cache.getattr(
        inode,
        isOfWriter,
        () -> {
          if (open == null) {
            staleReads.checkUnopened(namespace.attributes(inode));
          } else {
            staleReads.checkLength(open.cached);
          }
          Attributes found = attributesEvenIfRemoved(inode, open != null && !isRecalled);
          vfs.snapshots().rejectIfDeleted(found);
          return found;
        });
  }

  private Attributes attributesEvenIfRemoved(InodeId inode, boolean isForRead)
      throws ErrorCodeException {
    try {
      return isForRead
          ? vfs.attributes().get(inode, files.pending()::showToReader)
          : vfs.attributes().get(inode);
    } catch (ErrorCodeException e) {
      // Only ESTALE makes the kernel look up a name again that it has cached without a lease. The
      // attributes of a removed directory are therefore returned only if the kernel's names are
      // current.
      boolean isFinal =
          e.errorCode() == ErrorCode.ENOENT && !skipsOpens() && vfs.paths().areNamesCurrent();
      Attributes open = isFinal ? vfs.directories().removedWhileOpen(inode) : null;
      if (open == null) {
        throw e;
      }
      return open;
    }
  }

  /** Serves readlink(2), and each path that leads through the link: the kernel caches no target. */
  public ByteString readlink(InodeId inode) throws ErrorCodeException {
    ByteString target = vfs.paths().readLink(inode);
    files.accessTimes.onRead(inode);
    return target;
  }

  /** Serves the truncation with which the mount gives the kernel a file's actual length. */
  public Attributes resetLength(InodeId inode) throws ErrorCodeException {
    Attributes actual = vfs.attributes().get(inode);
    cache.beforeResetReply(actual);
    return actual;
  }

  public Attributes setattr(SetAttributes.Builder set) throws IOException {
    InodeId inode = new InodeId(set.getInode());
    vfs.attributes().set(set);
    if (set.hasLength()) {
      files.remoteChanges.awaitReadersOfTruncation(inode);
    }
    Attributes after = vfs.attributes().get(inode);
    if (set.hasLength()) {
      cache.beforeTruncateReply(after);
    } else {
      cache.beforeReply(after);
    }
    return after;
  }

  /**
   * Opens a file like {@link HandleOperations#open}. The caller must call {@link #finishOpen}
   * before it replies.
   */
  public OpenResult open(InodeId inode, int flags, int thread) throws ErrorCodeException {
    // The kernel retries the path walk only once, so the retry of an append must not fail again.
    // That is safe, because the mount chooses the offset of each append anyway.
    OpenMode append = vfs.paths().isRetry(thread) ? OpenMode.RETRIED_APPEND : OpenMode.APPEND;
    OpenMode write = (flags & APPEND) != 0 ? append : OpenMode.WRITE;
    return vfs.handles().open(inode, (flags & ACCESS_MODE) == READ_ONLY ? OpenMode.READ : write);
  }

  /** Prepares the reply to an open or create. After a failure the caller releases the handle. */
  public OpenReply finishOpen(OpenResult opened, int flags) throws IOException {
    FileHandle open = files.get(opened.handle());
    if ((flags & ACCESS_MODE) == READ_WRITE) {
      vfs.handles().allowMapping(opened.handle());
      vfs.locks().lmdb().afterOpen(open);
      open.dropsUnknownPages = open.data.served().mustDropPages();
    }
    boolean keepsPages = !open.dropsUnknownPages && opened.keepPages();
    OpenReply reply =
        cache
            .opens()
            .finish(
                open.cached,
                open.data,
                new CacheValidity(!opened.lengthChanged(), keepsPages),
                (flags & ACCESS_MODE) == WRITE_ONLY ? null : () -> vfs.reads().lastKnown(open),
                appendsDirectly(flags));
    if (open.saved != null && (flags & ACCESS_MODE) != READ_ONLY) {
      open.saved.setAccess(
          (flags & ACCESS_MODE) == WRITE_ONLY, (flags & APPEND) != 0, reply.isDirect());
    }
    files.remoteChanges.onOpened(open, reply.keepPages());
    files.extensions.onOpened(open);
    files.accessTimes.onOpened(open, flags);
    return reply;
  }

  /**
   * Whether a handle bypasses the page cache for its appends. One that can read does not, because
   * it may be mapped, unless it has O_DIRECT: Linux would send all parts of a write at once, and
   * their offsets do not show which is the first if other hosts append too.
   */
  private static boolean appendsDirectly(int flags) {
    int access = flags & ACCESS_MODE;
    return (flags & APPEND) != 0
        && (access == WRITE_ONLY || (access == READ_WRITE && (flags & DIRECT) != 0));
  }

  /** See {@link ReadOperations#borrow}. */
  public @Nullable PagedBytesRange borrow(Io read, int bytes) throws IOException {
    if (skipsOpens() || bytes < ReadOperations.BORROWED_BYTES_MIN) {
      return null;
    }
    beforeRead(read, bytes);
    return vfs.reads().borrow(read.handle, read.offset, bytes);
  }

  private void beforeRead(Io read, int bytes) throws IOException {
    try {
      files.remoteChanges.beforeRead(read.inode, read.offset, read.offset + bytes);
    } catch (ErrorCodeException e) {
      throw staleReads.onReadFailed(read.inode, e);
    }
    if (read.usesPageCache) {
      FileHandle open = files.use(read.handle);
      cache
          .io()
          .beforeRead(
              open.cached,
              open.data,
              read.id,
              read.offset,
              bytes,
              () -> namespace.lastKnown(read.inode));
    }
  }

  /** Fills a buffer from position 0, unless the file ends first. */
  public void read(Io read, ByteBuffer dst) throws IOException {
    if (skipsOpens()) {
      vfs.reads().readUnopened(read.inode, read.offset, dst);
      if (!read.has(OpenFlags.NO_ATIME)) {
        files.accessTimes.onRead(read.inode);
      }
    } else if (read.usesPageCache) {
      beforeRead(read, dst.remaining());
      IoAction readPages = () -> vfs.reads().readPages(read.handle, read.offset, dst);
      cache.io().read(files.get(read.handle).cached, read.offset, dst, readPages);
    } else {
      beforeRead(read, dst.remaining());
      vfs.reads().read(read.handle, read.offset, dst);
    }
    if (read.usesPageCache) {
      cache.io().beforeReadReply(dst);
    }
  }

  /** Serves write(2), and returns the number of bytes written. */
  public int write(Io write, ByteBuffer src) throws IOException {
    FileHandle open = files.get(write.handle);
    if (!write.has(APPEND)) {
      files.remoteChanges.beforeWriteInPlace(open);
      files.extensions.beforeWrite(open, write.offset + src.remaining());
    }
    CachedHandle handle = open.cached;
    KernelWrite.Store store = () -> store(write, handle, src);
    KernelWrite request =
        new KernelWrite(handle, write.id, write.offset, src.remaining(), write.has(APPEND), store);
    if (write.usesPageCache) {
      files.remoteChanges.beforeBufferedWrite(
          write.inode, write.offset, write.offset + src.remaining());
      return cache
          .io()
          .writeBuffered(request, src, vfs.state().currentRequest().isResent())
          .bytes();
    }
    boolean isDirectHandle = open.saved != null && open.saved.isDirect();
    if (write.has(DIRECT) && !request.appends() && !isDirectHandle) {
      return cache.io().write(request).bytes();
    }
    // For a direct handle, the kernel does not drop cached pages, remove file capabilities or
    // implement O_SYNC, so the mount does all three.
    vfs.xattrs().removeCapability(write.inode);
    long length = request.appends() ? vfs.writes().lastLength(write.handle) : write.offset;
    boolean mayContinue =
        request.appends() && write.mayContinue(request.bytes(), cache.kernel().pageBytes());
    Written written = cache.io().writeDirect(request, length, mayContinue);
    if (write.has(DATA_SYNC)) {
      vfs.writes().flush(write.handle);
    }
    return written.bytes();
  }

  private Written store(Io write, CachedHandle handle, ByteBuffer src) throws IOException {
    if (write.has(APPEND)) {
      int bytes = src.remaining();
      AppendPart part =
          new AppendPart(
              write.mayContinue(bytes, cache.kernel().pageBytes()),
              write.usesPageCache || (write.flags & ACCESS_MODE) == READ_WRITE ? write.offset : -1);
      if (part.isShown()) {
        cache.io().beforeShownAppend(handle, write.offset);
      }
      long at = vfs.writes().append(write.handle, src, part);
      return new Written(at, bytes - src.remaining());
    }
    long at = write.offset;
    if (!write.usesPageCache) {
      return new Written(at, vfs.writes().write(write.handle, at, src));
    }
    // Reads from the kernel's cache are not seen, so any descriptor that can read may have.
    WriteKind kind =
        handle.isMappable()
            ? files.remoteChanges.kindOfRewrite(files.get(write.handle).data)
            : WriteKind.CACHED;
    int bytes = vfs.writes().write(write.handle, at, src, kind);
    if (kind != WriteKind.CACHED) {
      files.remoteChanges.afterRewrite(write.inode, at, at + bytes);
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
