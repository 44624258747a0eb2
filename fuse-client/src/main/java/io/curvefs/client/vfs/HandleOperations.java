package io.curvefs.client.vfs;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.OpenedInode;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.vfs.OpenFiles.HandleOwner;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.FileType;
import java.io.IOException;
import java.util.List;
import java.util.function.Consumer;

/**
 * Opens and releases file handles, and decides at each open whether the kernel's caches of the file
 * are still valid. Thread-safe.
 */
public final class HandleOperations {
  private final NamespaceClient namespace;
  private final OpenFiles files;
  private final PendingDataGate pending;
  private final EntryOperations entries;
  private final FileLocks locks;
  private final KernelCacheTracker kernelCache;
  private final StaleReadGuard staleReads;
  private final WritebackSelector writeback;
  private final FileRewrites rewrites;
  private final VfsOptions options;

  HandleOperations(
      NamespaceClient namespace,
      OpenFiles files,
      EntryOperations entries,
      FileLocks locks,
      KernelCacheTracker kernelCache,
      StaleReadGuard staleReads,
      WritebackSelector writeback,
      VfsOptions options) {
    this.namespace = namespace;
    this.files = files;
    this.pending = files.pending();
    this.entries = entries;
    this.locks = locks;
    this.kernelCache = kernelCache;
    this.staleReads = staleReads;
    this.writeback = writeback;
    this.rewrites = new FileRewrites(namespace, files, writeback);
    this.options = options;
  }

  /** Keeps the files that are open now out of a journal that was added after they were opened. */
  public void keepWriteThrough() {
    files.writable().forEach(handle -> handle.setBypassesJournal(true));
  }

  /**
   * Opens a file. Data that other mounts wrote and closed earlier is visible from now on
   * (close-to-open). An open for reading or appending waits for data in their write-back journals.
   * Any other may be followed by a truncation, because the kernel does not pass O_TRUNC, so its
   * reads and writes wait instead.
   *
   * @throws ErrorCodeException ESTALE if the kernel would append at a stale length, or may have
   *     cached a stale name; it then looks the path up again and retries
   */
  public OpenResult open(InodeId inode, OpenMode access) throws ErrorCodeException {
    return open(inode, access, files::syncPages);
  }

  /** Like {@link #open}, for a caller that holds a directory's lock, which a page sync may need. */
  public OpenResult openInLockedDirectory(InodeId inode, OpenMode access)
      throws ErrorCodeException {
    return open(inode, access, files::writeBackPages);
  }

  private OpenResult open(InodeId inode, OpenMode access, Consumer<InodeId> fetchPages)
      throws ErrorCodeException {
    if (access == OpenMode.READ) {
      staleReads.beforeOpen(inode);
      writeBackIfSparse(inode, fetchPages);
    } else {
      options.requireWritable();
    }
    boolean bypassesJournal = access != OpenMode.READ && writeback.bypassesJournal(inode);
    OpenedInode opened =
        access == OpenMode.READ ? namespace.openCached(inode) : namespace.openForWriting(inode);
    if (access != OpenMode.READ && opened.attributes().isInSnapshot()) {
      namespace.close(inode);
      throw new ErrorCodeException(ErrorCode.EROFS);
    }
    if (access != OpenMode.WRITE) {
      opened = awaitUploads(opened, access);
    }
    if (access == OpenMode.APPEND && !kernelCache.hasLength(opened.attributes())) {
      namespace.close(inode);
      throw new ErrorCodeException(ErrorCode.ESTALE);
    }
    Attributes reported = kernelCache.passthrough().apply(pending.show(opened.attributes()));
    long handle =
        files.add(
            opened, reported, access == OpenMode.READ ? HandleOwner.READER : HandleOwner.WRITER);
    if (access != OpenMode.READ) {
      files.get(handle).setBypassesJournal(bypassesJournal);
    }
    KernelCacheTracker.CacheValidity caches = kernelCache.recordOpen(reported);
    return new OpenResult(handle, caches.pagesAreCurrent(), !caches.lengthIsCurrent());
  }

  /** The file stays open meanwhile, so it may be removed or replaced. Closes it on failure. */
  private OpenedInode awaitUploads(OpenedInode opened, OpenMode access) throws ErrorCodeException {
    InodeId inode = opened.attributes().id();
    try {
      boolean hasWaited =
          access == OpenMode.READ
              ? pending.awaitComplete(opened.attributes())
              : pending.awaitAll(opened.attributes());
      return hasWaited
          ? new OpenedInode(
              namespace.lastKnown(inode),
              FileChunks.getDefaultInstance(),
              opened.requestedAt(),
              opened.isVerified())
          : opened;
    } catch (ErrorCodeException | RuntimeException e) {
      namespace.close(inode);
      throw e;
    }
  }

  /**
   * Fetches the dirty pages that may lie in a file's holes. Leaving that to lseek(2) is too late
   * for tar(1), which takes a file without blocks for zeros, and fails if the times change as it
   * reads.
   */
  private void writeBackIfSparse(InodeId inode, Consumer<InodeId> fetchPages) {
    if (!files.mayBeMapped(inode)) {
      return;
    }
    Attributes last = namespace.lastCached(inode);
    if (last == null ? files.needsPageSync() : last.allocated() < last.length()) {
      fetchPages.accept(inode);
    }
  }

  /** Call it before the reply to an open, with an action that invalidates the file's attributes. */
  public void refreshLength(long handle, Runnable invalidate) throws ErrorCodeException {
    OpenFiles.FileHandle open = files.get(handle);
    kernelCache.refreshLength(open.data.inode(), open.version, invalidate);
  }

  /** Records that a handle is open for reading and writing, as a shared, writable mapping needs. */
  public void allowMapping(long handle) throws ErrorCodeException {
    OpenFiles.FileHandle open = files.get(handle);
    open.allowMapping(open.version);
  }

  /**
   * Call it for a close(2). If a mapping can outlive the descriptor and munmap(2) will not wait for
   * this mount, the opens of other mounts wait from now on. Whether a mapping exists is unknown:
   * /proc/PID/maps needs a lock that execve(2) holds while it closes descriptors.
   */
  public void registerIfMappable(long handle) throws ErrorCodeException {
    files.registerIfMappable(handle);
  }

  /** Keeps the length that a handle was opened with, while the kernel reads a backing file. */
  public void beginPassthrough(long handle) throws ErrorCodeException {
    OpenFiles.FileHandle open = files.get(handle);
    kernelCache.passthrough().add(open.data.inode(), open.length, open.version);
    open.progress().markRead(); // the mount sees none of its reads
  }

  public void endPassthrough(InodeId inode) {
    kernelCache.passthrough().remove(inode);
  }

  /** Opens a file that a job in this process reads: no successor inherits the handle. */
  public long openInternal(InodeId inode) throws ErrorCodeException {
    OpenedInode opened = namespace.open(inode);
    pending.show(opened.attributes());
    return files.add(opened, HandleOwner.INTERNAL);
  }

  /** Opens a file that the kernel reads without an open request. */
  long openImplicitly(InodeId inode) throws ErrorCodeException {
    try {
      return files.add(namespace.openCached(inode), HandleOwner.INTERNAL);
    } catch (ErrorCodeException e) {
      throw staleReads.onReadFailed(inode, e);
    }
  }

  /** Like {@link #createOpen}, for a job in this process: no successor inherits the handle. */
  public OpenResult createOpenInternal(
      CallerIdentity caller, InodeId parent, ByteString name, int mode) throws ErrorCodeException {
    return createOpen(caller, parent, name, mode, HandleOwner.INTERNAL);
  }

  /** Creates and opens a file in one request. */
  public OpenResult createOpen(CallerIdentity caller, InodeId parent, ByteString name, int mode)
      throws ErrorCodeException {
    return createOpen(caller, parent, name, mode, HandleOwner.WRITER);
  }

  private OpenResult createOpen(
      CallerIdentity caller, InodeId parent, ByteString name, int mode, HandleOwner owner)
      throws ErrorCodeException {
    boolean bypassesJournal = writeback.newFileBypassesJournal(parent);
    Attributes attributes =
        namespace
            .mutator()
            .createOpen(entries.prepareCreate(caller, parent, name, FileType.REGULAR, mode));
    writeback.onLookup(parent, name, attributes);
    FileChunks empty = FileChunks.newBuilder().setChunksKnown(1).build();
    long handle =
        files.add(
            new OpenedInode(attributes, empty, namespace.meta().scheduler().bootNanos()), owner);
    files.get(handle).setBypassesJournal(bypassesJournal);
    kernelCache.recordAttributes(attributes);
    kernelCache.recordOpen(attributes);
    return new OpenResult(handle, true, false);
  }

  /** Whether a file handle exists. */
  public boolean isOpen(long handle) {
    return files.contains(handle);
  }

  /** Returns the inode of each file handle. */
  public List<InodeId> openInodes() {
    return files.inodes();
  }

  public InodeId inodeOf(long handle) throws ErrorCodeException {
    return files.get(handle).data.inode();
  }

  public void release(long handle) throws IOException {
    InodeId inode;
    boolean endsWriting;
    try {
      OpenFiles.FileHandle open = files.use(handle);
      inode = open.data.inode();
      endsWriting = open.isWritable() && !open.hasFailed();
      locks.released(inode, handle);
    } finally {
      files.release(handle);
    }
    if (endsWriting) {
      rewrites.afterRelease(inode);
    }
  }
}
