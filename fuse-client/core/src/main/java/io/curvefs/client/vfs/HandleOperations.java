package io.curvefs.client.vfs;

import com.google.protobuf.ByteString;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.PendingContent;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.OpenedInode;
import io.curvefs.client.meta.lease.EntryName;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MappedFileClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.pagecache.CacheValidity;
import io.curvefs.client.pagecache.PageCache;
import io.curvefs.client.pagecache.StaleReadGuard;
import io.curvefs.client.state.FileHandleRecord;
import io.curvefs.client.vfs.OpenFiles.HandleOwner;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.FileType;
import java.io.IOException;
import java.util.List;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Opens and releases file handles, and decides at each open whether the kernel's caches of the file
 * are still valid. Thread-safe.
 */
public final class HandleOperations {
  private static final Logger log = LoggerFactory.getLogger(HandleOperations.class);

  private final NamespaceClient namespace;
  private final MetaClient meta;
  private final OpenFiles files;
  private final PendingDataGate pending;
  private final EntryOperations entries;
  private final FileLocks locks;
  private final PageCache pageCache;
  private final StaleReadGuard staleReads;
  private final WritebackSelector writeback;
  private final FileRewrites rewrites;
  private final VfsOptions options;

  HandleOperations(
      NamespaceClient namespace,
      MetaClient meta,
      OpenFiles files,
      EntryOperations entries,
      FileLocks locks,
      StaleReadGuard staleReads,
      WritebackSelector writeback,
      VfsOptions options) {
    this.namespace = namespace;
    this.meta = meta;
    this.files = files;
    this.pending = files.pending();
    this.entries = entries;
    this.locks = locks;
    this.pageCache = files.pageCache;
    this.staleReads = staleReads;
    this.writeback = writeback;
    this.rewrites = new FileRewrites(namespace, meta, files, writeback);
    this.options = options;
  }

  /** Keeps the files that are open now out of a journal that was added after they were opened. */
  public void keepWriteThrough() {
    files.writable().forEach(handle -> handle.setBypassesJournal(true));
  }

  /**
   * Opens a file. Data that other mounts wrote and closed earlier is visible from now on
   * (close-to-open). An open for reading or appending waits for data in their write-back journals,
   * the former only until it is in the shared cache, and the latter not for the tail of a log. Any
   * other may be followed by a truncation, because the kernel does not pass O_TRUNC, so its reads
   * and writes wait instead.
   *
   * @throws ErrorCodeException ESTALE if the kernel would append at a stale length, or may have
   *     cached a stale name; it then looks the path up again and retries
   */
  public OpenResult open(InodeId inode, OpenMode access) throws ErrorCodeException {
    return open(inode, access, pageCache::syncPages);
  }

  /** Like {@link #open}, for a caller that holds a directory's lock, which a page sync may need. */
  public OpenResult openInLockedDirectory(InodeId inode, OpenMode access)
      throws ErrorCodeException {
    return open(inode, access, pageCache::writeBackPages);
  }

  private OpenResult open(InodeId inode, OpenMode access, Consumer<InodeId> fetchPages)
      throws ErrorCodeException {
    if (access == OpenMode.READ) {
      staleReads.beforeOpen(inode);
      writeBackIfSparse(inode, fetchPages);
    } else {
      options.requireWritable();
      EntryName entry = writeback.nameOf(inode);
      if (entry != null) {
        locks.directories().beforeWriting(entry.parent());
      }
    }
    boolean bypassesJournal = access != OpenMode.READ && writeback.bypassesJournal(inode);
    OpenedInode opened =
        access == OpenMode.READ
            ? namespace.openCached(inode)
            : namespace.openForWriting(inode, access != OpenMode.WRITE);
    PendingContent content = null;
    Attributes shown;
    Attributes withOwn;
    try {
      if (access != OpenMode.READ) {
        opened = prepareWriter(opened, access);
      } else if (pending.isPending(opened.attributes())) {
        content = pending.awaitComplete(opened.attributes());
        // Content is used only after a response, and its reader must follow the coming commits.
        opened = afterWait(opened, opened.isVerified() || content != null);
      }
      shown = pending.show(opened.attributes());
      withOwn = withOwnWrites(shown);
    } catch (ErrorCodeException | RuntimeException e) {
      namespace.close(inode);
      throw e;
    }
    Attributes reported = pageCache.reported(shown);
    long handle =
        files.add(
            opened, reported, access == OpenMode.READ ? HandleOwner.READER : HandleOwner.WRITER);
    if (access != OpenMode.READ) {
      files.get(handle).setBypassesJournal(bypassesJournal);
      files.get(handle).data.appendAfter(pending.foreignMarks(opened.attributes()));
    } else if (content != null) {
      files.get(handle).setPendingContent(content);
    }
    CacheValidity caches = pageCache.opens().record(pageCache.reported(withOwn));
    return new OpenResult(handle, caches.pagesAreCurrent(), !caches.lengthIsCurrent());
  }

  /** sendfile(2) and mappings use the length that the open leaves in the kernel. */
  private Attributes withOwnWrites(Attributes committed) throws ErrorCodeException {
    FileIo data = files.find(committed.id());
    return data != null && data.isDirty() ? data.withAllAppends(() -> committed) : committed;
  }

  private OpenedInode prepareWriter(OpenedInode opened, OpenMode access) throws ErrorCodeException {
    Attributes file = opened.attributes();
    if (file.isInSnapshot()) {
      throw new ErrorCodeException(ErrorCode.EROFS);
    }
    FileIo data = files.find(file.id());
    if (data != null) {
      data.withUncommitted(() -> file); // drops obsolete late data before this writer adopts it
    }
    OpenedInode current = opened;
    if (access != OpenMode.WRITE && pending.isPending(file) && !isLogTail(file)) {
      // The caller may resume from the marked length. A change keeps late data from extending it.
      namespace.content().commit(CommitExtents.newBuilder().setInode(file.id().value()));
      pending.awaitAll(file);
      current = afterWait(opened, opened.isVerified());
    }
    if (access == OpenMode.APPEND && !pageCache.versions().hasLength(current.attributes())) {
      throw new ErrorCodeException(ErrorCode.ESTALE);
    }
    return current;
  }

  /** The file stays open during a wait, so it may be removed or replaced. */
  private OpenedInode afterWait(OpenedInode opened, boolean isVerified) throws ErrorCodeException {
    Attributes now = namespace.lastKnown(opened.attributes().id());
    return new OpenedInode(now, FileChunks::getDefaultInstance, opened.requestedAt(), isVerified);
  }

  private boolean isLogTail(Attributes file) {
    EntryName entry = writeback.nameOf(file.id());
    return pending.isLogTail(file, entry == null ? "" : entry.name().toStringUtf8());
  }

  /** Sets the test of whether a fatal signal has reached a thread. */
  public void setKillDetector(CallerThreads threads) {
    files.threads = threads;
  }

  /** Records the thread that has opened a handle. */
  public void onOpened(long handle, int thread) throws ErrorCodeException {
    FileHandleRecord saved = files.get(handle).saved;
    if (saved != null && saved.isWritable()) {
      saved.setOpener(thread);
    }
  }

  /** Records the thread that writes through a handle. */
  public void onWrite(long handle, int thread) throws ErrorCodeException {
    files.get(handle).programs().onWrite(handle, thread);
  }

  /** Call it when a killed program is gone, although its write or flush is still in progress. */
  public void onAbandoned(long handle) {
    try {
      files.get(handle).programs().remove(handle);
    } catch (ErrorCodeException e) {
      log.debug("handle {} has no data left: {}", handle, e.getMessage());
    }
  }

  /**
   * Fetches the dirty pages that may lie in a file's holes. Leaving that to lseek(2) is too late
   * for tar(1), which takes a file without blocks for zeros, and fails if the times change as it
   * reads.
   */
  private void writeBackIfSparse(InodeId inode, Consumer<InodeId> fetchPages) {
    if (!pageCache.mayBeMapped(inode)) {
      return;
    }
    Attributes last = namespace.lastCached(inode);
    if (last == null ? pageCache.kernel().queuesMappedPages() : last.allocated() < last.length()) {
      fetchPages.accept(inode);
    }
  }

  /** See {@link PageCache#allowMapping}. */
  public void allowMapping(long handle) throws ErrorCodeException {
    files.allowMapping(files.get(handle));
  }

  /**
   * Call it for a close(2). If a mapping can outlive the descriptor and munmap(2) will not wait for
   * this mount, the opens of other mounts wait from now on. Whether a mapping exists is unknown:
   * /proc/PID/maps needs a lock that execve(2) holds while it closes descriptors. The registration
   * lasts until the release of the last mappable handle, because the kernel may write back through
   * any of them.
   */
  public void registerIfMappable(long handle) throws ErrorCodeException {
    if (!pageCache.kernel().queuesMappedPages()) {
      return;
    }
    FileHandle open = files.get(handle);
    if (open.cached.isMappable()) {
      MappedFileClient mapped = meta.mappedFiles();
      mapped.add(open.data.inode());
      mapped.update(open.data.inode());
    }
  }

  /** Sends what was written through the mappings of a file that another mount is opening. */
  void flushRecalled(InodeId inode) {
    pageCache.syncPages(inode);
    try {
      files.flush(inode);
    } catch (IOException e) {
      log.warn("inode {}: cannot flush mapped pages for another mount: {}", inode, e.getMessage());
    }
  }

  /** Keeps the length that a handle was opened with, while the kernel reads a backing file. */
  public void beginPassthrough(long handle) throws ErrorCodeException {
    FileHandle open = files.get(handle);
    open.cached.beginPassthrough();
    open.progress().markRead(); // the mount sees none of its reads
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
    locks.directories().beforeWriting(parent);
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
        files.add(new OpenedInode(attributes, empty, meta.scheduler().bootNanos()), owner);
    files.get(handle).setBypassesJournal(bypassesJournal);
    pageCache.versions().recordAttributes(attributes);
    pageCache.opens().record(attributes);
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

  /**
   * To be called before the release of a handle that the kernel has not received. The release then
   * does not prove that the kernel has dropped its pages.
   */
  public void onUndelivered(long handle) throws ErrorCodeException {
    FileHandle open = files.get(handle);
    open.cached.onUndelivered();
    open.dropsUnknownPages = false;
  }

  public void release(long handle) throws IOException {
    InodeId inode = null;
    boolean endsWriting;
    try {
      FileHandle open = files.use(handle);
      inode = open.data.inode();
      endsWriting = open.isWritable() && !open.hasFailed();
      locks.released(inode, handle);
    } finally {
      try {
        files.release(handle);
      } finally {
        if (inode != null) {
          locks.lmdb().afterRelease(inode);
        }
      }
    }
    if (endsWriting) {
      rewrites.afterRelease(inode);
    }
  }
}
