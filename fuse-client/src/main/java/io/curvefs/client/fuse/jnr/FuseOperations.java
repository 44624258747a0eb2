package io.curvefs.client.fuse.jnr;

import static io.curvefs.client.fuse.jnr.FuseReplies.FOPEN_CACHE_DIR;
import static io.curvefs.client.fuse.jnr.FuseReplies.FOPEN_DIRECT_IO;
import static io.curvefs.client.fuse.jnr.FuseReplies.FOPEN_KEEP_CACHE;
import static io.curvefs.client.fuse.jnr.FuseReplies.FOPEN_NO_FLUSH;
import static io.curvefs.client.fuse.jnr.FuseReplies.FOPEN_PASSTHROUGH;

import com.google.protobuf.ByteString;
import io.curvefs.cache.page.PagedBytesRange;
import io.curvefs.client.file.IoAction;
import io.curvefs.client.fuse.jnr.FuseCallbackTable.FuseOperation;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.session.DeleterScope;
import io.curvefs.client.meta.usage.FileSystemUsage;
import io.curvefs.client.pagecache.OpenReply;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.RequestScope;
import io.curvefs.client.state.StateRecord;
import io.curvefs.client.vfs.FileRequests;
import io.curvefs.client.vfs.OpenFlags;
import io.curvefs.client.vfs.OpenResult;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.id.InodeId;
import io.curvefs.proto.SetAttributes;
import io.curvefs.runtime.libc.LinuxAbi;
import io.curvefs.runtime.libc.NativeMemory;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.time.Duration;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Maps FUSE requests to VFS calls. Thread-safe. */
final class FuseOperations {
  private static final Logger log = LoggerFactory.getLogger(FuseOperations.class);

  /** A bucket has no limit on files, but df needs a total. */
  private static final long TOTAL_FILES = 1L << 40;

  private final Vfs vfs;
  private final FuseReplies replies;
  private final ReadBufferPool readBuffers;
  private final FuseMetrics metrics;
  private final FuseRequestRunner requests;
  private final WallClock clock;
  private final boolean noOpen;
  private final @Nullable PassthroughFiles passthroughFiles;
  private final FuseOpcodeTranslator opcodeShim;
  private final MappedPageSync pageSync;
  private final FuseNameCallbacks names;
  private final CreateRaceResolver creates;

  /**
   * Creates the request handlers.
   *
   * @param acls whether the kernel enforces ACLs
   * @param passthroughFiles the passthrough files, or null if passthrough is disabled
   * @param opcodeShim supplies the request fields that libfuse does not know
   */
  FuseOperations(
      Vfs vfs,
      FuseReplies replies,
      ReadBufferPool readBuffers,
      FuseMetrics metrics,
      FuseRequestRunner requests,
      WallClock clock,
      boolean acls,
      @Nullable PassthroughFiles passthroughFiles,
      FuseOpcodeTranslator opcodeShim,
      KernelNotifier kernel) {
    this.vfs = vfs;
    this.replies = replies;
    this.readBuffers = readBuffers;
    this.metrics = metrics;
    this.requests = requests;
    this.clock = clock;
    this.noOpen = kernel.skipsOpens();
    this.passthroughFiles = passthroughFiles;
    this.opcodeShim = opcodeShim;
    this.pageSync = kernel.pageSync;
    this.names = new FuseNameCallbacks(vfs, replies, clock, acls, opcodeShim, kernel);
    this.creates = new CreateRaceResolver(vfs, replies, clock, acls);
  }

  /**
   * Releases a handle that was never delivered to the caller. The request may already have been
   * replied to and freed, so a failure is only logged and never causes a second reply.
   */
  private static void abortOpen(FuseOperation operation, IoAction release) {
    try {
      release.run();
    } catch (IOException | RuntimeException e) {
      log.error("{}: cannot release the file of an interrupted open", operation, e);
    }
  }

  private long undelivered(long handle) throws IOException {
    vfs.handles().onUndelivered(handle);
    return handle;
  }

  /** Releases a handle if it exists. */
  @FunctionalInterface
  private interface HandleReleaser {
    void release(long handle) throws IOException;
  }

  /**
   * Releases the handles that earlier workers made for a resent open and did not deliver. That
   * happens after the reply, so that the file stays open throughout.
   */
  private void releaseUndelivered(FuseOperation operation, HandleReleaser releaser) {
    RequestScope request = vfs.state().currentRequest();
    for (StateRecord note : request.inherited(RecordKind.NEW_HANDLE)) {
      long handle = note.get(0);
      request.afterReply(() -> abortOpen(operation, () -> releaser.release(handle)));
    }
  }

  void install(FuseCallbackTable callbacks) {
    names.install(callbacks);
    callbacks.set(FuseOperation.GETATTR, this::getattr);
    callbacks.set(FuseOperation.SETATTR, this::setattr);
    callbacks.set(FuseOperation.OPEN, this::open);
    callbacks.set(FuseOperation.READ, this::read);
    callbacks.set(FuseOperation.WRITE, this::write);
    callbacks.set(FuseOperation.FLUSH, this::flush);
    callbacks.set(FuseOperation.RELEASE, this::release);
    callbacks.set(FuseOperation.FSYNC, this::fsync);
    callbacks.set(FuseOperation.OPENDIR, this::opendir);
    callbacks.set(FuseOperation.READDIR, this::readdir);
    callbacks.set(FuseOperation.RELEASEDIR, this::releasedir);
    callbacks.set(FuseOperation.FSYNCDIR, this::fsyncdir);
    callbacks.set(FuseOperation.STATFS, this::statfs);
    callbacks.set(FuseOperation.CREATE, this::create);
  }

  // ---- attributes ----

  private void getattr(long request, long inode, long fileInfo) throws IOException {
    InodeId id = requests.inode(inode);
    Attributes attributes =
        fileInfo == 0
            ? vfs.requests().getattr(id)
            : vfs.requests().getattrForRead(id, FuseReplies.handle(fileInfo));
    if (opcodeShim.wantsBirthTime()) {
      replies.statx(request, attributes);
    } else {
      replies.attributes(request, attributes);
    }
  }

  private void setattr(long request, long inode, long stat, long toSet, long fileInfo)
      throws IOException {
    if (fileInfo != 0 && FuseReplies.handle(fileInfo) == MappedPageSync.HANDLE) {
      replies.attributes(request, vfs.requests().resetLength(requests.inode(inode)));
      return;
    }
    long id = requests.inode(inode).value();
    SetAttributes.Builder set = StatLayout.read(id, stat, (int) toSet, clock.now());
    // The kernel leaves it to the file system to clear setuid and setgid on an owner change. An
    // empty setattr, sent before a write or fallocate, requests only that.
    if (opcodeShim.clearsSetuid() || set.hasUid() || set.hasGid() || toSet == 0) {
      vfs.attributes().clearSetuidBits(set, replies.credentials(request));
    }
    DeleterScope.Work<IOException> change =
        () -> replies.attributes(request, vfs.requests().setattr(set));
    if (vfs.attributes().mayKeepContent(set)) {
      DeleterScope.run(replies.credentials(request).asDeleter(), change);
    } else {
      change.run();
    }
  }

  private void statfs(long request, long inode) throws IOException {
    FileSystemUsage usage = vfs.usage(requests.inode(inode));
    long files = usage.inodesMax() == 0 ? TOTAL_FILES : usage.inodesMax();
    replies.usage(request, usage.totalBytes(), usage.bytes(), files, usage.inodes());
  }

  // ---- files ----

  private void create(long request, long parent, long nameAddress, long mode, long fileInfo)
      throws IOException {
    releaseUndelivered(
        FuseOperation.CREATE,
        handle -> {
          if (vfs.handles().isOpen(handle)) {
            vfs.handles().release(undelivered(handle));
          }
        });
    ByteString name = FuseRequestRunner.name(nameAddress);
    OpenResult opened =
        creates.createOrOpen(
            request,
            requests.inode(parent),
            name,
            StatLayout.permissions((int) mode),
            FuseReplies.flags(fileInfo));
    if (opened == null) {
      requests.retry(request);
      return;
    }
    vfs.paths().isRetry(replies.callerThread(request)); // ends the thread's retry
    long handle = opened.handle();
    boolean delivered = false;
    try {
      int caching = finishOpen(request, opened, flags(fileInfo));
      Attributes attributes = vfs.attributes().get(vfs.handles().inodeOf(handle));
      vfs.pageCache().beforeReply(attributes);
      long node = vfs.nodes().assign(parent, name, attributes);
      Duration timeout = names.entryTimeouts(parent).grant(name, attributes);
      delivered = replies.created(request, fileInfo, handle, caching, node, attributes, timeout);
    } finally {
      if (!delivered) {
        abortOpen(FuseOperation.CREATE, () -> vfs.handles().release(undelivered(handle)));
      }
    }
  }

  /** Returns the flags for the reply. */
  private int finishOpen(long request, OpenResult opened, int flags) throws IOException {
    vfs.handles().onOpened(opened.handle(), replies.callerThread(request));
    OpenReply reply = vfs.requests().finishOpen(opened, flags);
    return (reply.keepPages() ? FOPEN_KEEP_CACHE : 0) | (reply.isDirect() ? FOPEN_DIRECT_IO : 0);
  }

  /** Returns the {@link OpenFlags}. The value of O_DIRECT depends on the architecture. */
  private static int flags(long fileInfo) {
    int flags = FuseReplies.flags(fileInfo);
    return (flags & LinuxAbi.O_DIRECT) != 0 ? flags | OpenFlags.DIRECT : flags & ~OpenFlags.DIRECT;
  }

  private void open(long request, long inode, long fileInfo) throws IOException {
    if (noOpen) {
      replies.notImplemented(request); // the kernel sends no further open requests
      return;
    }
    if (pageSync.openedBy(replies, request) != null) {
      replies.opened(request, MappedPageSync.HANDLE, FOPEN_KEEP_CACHE | FOPEN_NO_FLUSH, 0);
      return;
    }
    releaseUndelivered(
        FuseOperation.OPEN,
        handle -> {
          if (vfs.handles().isOpen(handle)) {
            close(inode, undelivered(handle));
          }
        });
    int flags = flags(fileInfo);
    OpenResult opened =
        vfs.requests().open(requests.inode(inode), flags, replies.callerThread(request));
    long handle = opened.handle();
    boolean delivered = false;
    int local =
        passthroughFiles == null
            ? 0
            : passthroughFiles.open(inode, () -> vfs.reads().localCopy(handle));
    try {
      if (local > 0) {
        vfs.handles().beginPassthrough(handle);
      }
      int caching = finishOpen(request, opened, flags);
      int reply = local > 0 ? FOPEN_PASSTHROUGH : caching;
      if ((flags & OpenFlags.ACCESS_MODE) == OpenFlags.READ_ONLY
          && (caching & FOPEN_DIRECT_IO) == 0
          && !vfs.locks().needsClose(requests.inode(inode))) {
        reply |= FOPEN_NO_FLUSH;
      }
      delivered = replies.opened(request, handle, reply, local);
    } finally {
      if (!delivered) {
        abortOpen(FuseOperation.OPEN, () -> close(inode, undelivered(handle)));
      }
    }
  }

  private void read(long request, long inode, long size, long offset, long fileInfo)
      throws IOException {
    FileRequests.Io read = io(inode, offset, fileInfo);
    try (PagedBytesRange cached = vfs.requests().borrow(read, (int) size)) {
      if (cached != null) {
        metrics.read(cached.length());
        replies.data(request, cached.buffers());
        return;
      }
    }
    int pooled = readBuffers.acquire(size);
    try {
      ByteBuffer data =
          pooled == ReadBufferPool.NONE ? replies.dataBuffer() : readBuffers.buffer(pooled);
      vfs.requests().read(read, data.limit((int) Math.min(size, data.capacity())));
      metrics.read(data.position());
      replies.data(request, data.flip());
    } finally {
      readBuffers.release(pooled);
    }
  }

  private FileRequests.Io io(long inode, long offset, long fileInfo) {
    return new FileRequests.Io(
        opcodeShim.uniqueId(),
        requests.inode(inode),
        FuseReplies.handle(fileInfo),
        offset,
        flags(fileInfo),
        FuseReplies.lockOwner(fileInfo) == 0); // only direct I/O names a lock owner
  }

  private void write(long request, long inode, long buffer, long size, long offset, long fileInfo)
      throws IOException {
    long handle = FuseReplies.handle(fileInfo);
    ByteBuffer data = NativeMemory.buffer(buffer, (int) size);
    if (opcodeShim.clearsSetuid()
        && vfs.attributes().clearSetuidBits(requests.inode(inode), replies.credentials(request))) {
      vfs.pageCache().invalidateAttributes(requests.inode(inode));
    }
    int written = (int) size;
    if (FuseReplies.isMmapWriteback(fileInfo)) {
      vfs.writes().writePages(handle, offset, data, size <= NativeMemory.PAGE_BYTES);
    } else {
      vfs.handles().onWrite(handle, replies.callerThread(request));
      written = vfs.requests().write(io(inode, offset, fileInfo), data);
    }
    metrics.written(written);
    replies.written(request, written);
  }

  private void flush(long request, long inode, long fileInfo) throws IOException {
    if (noOpen) {
      replies.notImplemented(request);
      return;
    }
    long handle = FuseReplies.handle(fileInfo);
    if (handle != MappedPageSync.HANDLE) {
      vfs.requests().flush(requests.inode(inode), handle, FuseReplies.lockOwner(fileInfo));
    }
    replies.done(request);
  }

  private void fsync(long request, long inode, long dataOnly, long fileInfo) throws IOException {
    if (!noOpen && FuseReplies.handle(fileInfo) != MappedPageSync.HANDLE) {
      vfs.writes().flush(FuseReplies.handle(fileInfo));
    }
    replies.done(request);
  }

  private void release(long request, long inode, long fileInfo) throws IOException {
    closeIfOpen(inode, FuseReplies.handle(fileInfo));
    replies.done(request);
  }

  /** An earlier worker may have released the handle without replying. */
  private void closeIfOpen(long inode, long handle) throws IOException {
    if (vfs.handles().isOpen(handle)) {
      close(inode, handle);
    }
  }

  private void close(long inode, long handle) throws IOException {
    if (passthroughFiles != null && passthroughFiles.close(inode)) {
      vfs.pageCache().endPassthrough(requests.inode(inode));
    }
    vfs.handles().release(handle);
  }

  // ---- directories ----

  private void opendir(long request, long inode, long fileInfo) throws IOException {
    releaseUndelivered(FuseOperation.OPENDIR, this::closeDirectoryIfOpen);
    // First, because the open reads the first page.
    boolean isImmutable = vfs.snapshots().isComplete(requests.inode(inode));
    long handle = vfs.directories().open(requests.inode(inode));
    if (!replies.opened(request, handle, isImmutable ? FOPEN_CACHE_DIR | FOPEN_KEEP_CACHE : 0, 0)) {
      abortOpen(FuseOperation.OPENDIR, () -> vfs.directories().release(handle));
    }
  }

  private void readdir(long request, long inode, long size, long offset, long fileInfo)
      throws IOException {
    ByteBuffer data = replies.dataBuffer().order(ByteOrder.nativeOrder());
    data.limit((int) Math.min(size, data.capacity()));
    long handle = FuseReplies.handle(fileInfo);
    if (offset == 0) {
      vfs.attributePolicy().beforeListing(requests.inode(inode));
    }
    if (opcodeShim.wantsAttributes()) {
      ReaddirPlusReply reply = replies.readdirPlus(data);
      vfs.directories().readWithAttributes(handle, offset, reply);
      reply.finish(names.entryTimeouts(inode), vfs.nodes(), inode);
    } else {
      vfs.directories()
          .read(
              handle,
              offset,
              (name, child, type, next) -> DirentLayout.put(data, name, child, type, next));
    }
    replies.data(request);
  }

  private void releasedir(long request, long inode, long fileInfo) throws IOException {
    closeDirectoryIfOpen(FuseReplies.handle(fileInfo));
    replies.done(request);
  }

  private void closeDirectoryIfOpen(long handle) throws IOException {
    if (vfs.directories().isOpen(handle)) {
      vfs.directories().release(handle);
    }
  }

  /** Does nothing: directory operations are in the Raft log before they are acknowledged. */
  private void fsyncdir(long request, long inode, long dataOnly, long fileInfo) throws IOException {
    replies.done(request);
  }
}
