package io.curvefs.client.vfs;

import com.google.protobuf.ByteString;
import io.curvefs.cache.CachedPlainFile;
import io.curvefs.cache.page.PagedBytesRange;
import io.curvefs.client.file.AttributesToCommit;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.FileIoProvider;
import io.curvefs.client.file.prefetch.SiblingReadAhead;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.FileSystemUsage;
import io.curvefs.client.meta.MetaClient;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.client.meta.OpenedInode;
import io.curvefs.client.meta.lease.LeaseClock;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.RequestScope;
import io.curvefs.client.state.StateRecord;
import io.curvefs.client.vfs.OpenFiles.HandleOwner;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Create;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.FileType;
import io.curvefs.proto.SetAttributes;
import io.curvefs.slice.ChunkLayout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Implements POSIX file system operations on inode numbers and handles. A {@link
 * ErrorCodeException} carries the errno; any other {@link IOException} means EIO. Permission checks
 * are left to the kernel. Thread-safe.
 */
public final class Vfs {
  private static final int SYMLINK_MODE = 0777;

  private static final Duration ROOT_ATTRIBUTES_TIMEOUT = Duration.ofSeconds(2);

  /** For shorter reads, a copy is cheaper than a second cache lookup. */
  private static final int BORROWED_BYTES_MIN = 128 << 10;

  private final NamespaceClient namespace;
  private final OpenFiles files;
  private final NameResolver paths;
  private final ImplicitlyOpenedFiles unopened;
  private final OpenDirectories directories;
  private final SparseFileOperations space;
  private final VfsRenameAndLink renames;
  private final FileCloner clones;
  private final TreeSupport trees;
  private final FileLocks locks;
  private final QuotaEnforcer quotas;
  private final SiblingReadAhead siblings;
  private final KernelCacheTracker kernelCache;
  private final XattrHandler xattrs;
  private final VfsOptions options;

  /**
   * Creates the file system layer.
   *
   * @param kernelCache the listener that {@code data} reports to
   */
  public Vfs(
      NamespaceClient namespace,
      FileIoProvider data,
      KernelCacheTracker kernelCache,
      ControlXattrs control,
      VfsOptions options) {
    this.namespace = namespace;
    this.files = new OpenFiles(namespace, data, kernelCache, options.readAheadBytesMax());
    this.paths = new NameResolver(namespace, this::attributes);
    this.unopened = new ImplicitlyOpenedFiles(files, this::openImplicitly);
    this.siblings = data.siblings();
    this.kernelCache = kernelCache;
    this.quotas = new QuotaEnforcer(namespace, files);
    this.renames = new VfsRenameAndLink(namespace, files, quotas, options);
    this.locks = new FileLocks(namespace, files, kernelCache);
    this.clones = new FileCloner(namespace, files, quotas, kernelCache);
    this.trees = new TreeSupport(namespace, files, quotas, clones);
    this.xattrs =
        new XattrHandler(
            namespace, control, new AclXattrs(namespace, files, this::setAttributes), options);
    this.options = options;
    this.directories = new OpenDirectories(namespace, siblings, files, kernelCache, options.root());
    this.space = new SparseFileOperations(namespace, files, quotas, kernelCache, options);
    VfsHandover handover = new VfsHandover(state(), data, files, directories, kernelCache);
    handover.inheritKernelCache();
    state().register(handover);
  }

  public void setOpenListener(OpenListener listener) {
    files.setListener(listener);
  }

  /**
   * Registers the listener for stale pages. Required if the kernel sends no open and close requests
   * (see {@link #readUnopened}).
   */
  public void setStalePageListener(StalePageListener listener) {
    kernelCache.setStalePageListener(listener);
  }

  /** Sets what invalidates the kernel's attributes of a file that lost data. It must not block. */
  public void setAttributeInvalidator(Consumer<InodeId> invalidator) {
    kernelCache.setAttributeInvalidator(invalidator);
  }

  /**
   * Invalidates the kernel's pages of the files that were being written when the previous worker
   * ended: their data may be lost, or an invalidation may have been pending. Call it just before
   * requests are served again.
   */
  public void resume(StalePageListener pages) {
    files.resume(pages);
  }

  /**
   * Fails later writes with EROFS. A write in progress flushes its own data, so one flush after
   * this call covers every write that succeeds.
   */
  public void refuseWrites() {
    files.refuseWrites();
  }

  /** Returns the state that survives this process. */
  public MountState state() {
    return namespace.state();
  }

  public InodeId root() {
    return options.root();
  }

  // ---- names and attributes ----

  public InodeId lookup(InodeId parent, ByteString name) throws ErrorCodeException {
    return paths.child(parent, name);
  }

  /**
   * Looks up "." or ".." in a directory, or "." of any inode. The kernel uses this to resolve a
   * file handle (open_by_handle_at(2)) whose inode it has evicted.
   *
   * @throws ErrorCodeException ENOENT if the inode has no links left
   */
  public Attributes lookupDots(InodeId inode, boolean dotDot) throws ErrorCodeException {
    Attributes found = namespace.freshAttributes(inode);
    if (found.nlink() == 0) {
      throw new ErrorCodeException(ErrorCode.ENOENT);
    }
    boolean stays = !dotDot || !found.isDirectory() || inode.equals(options.root());
    return attributes(stays ? inode : new InodeId(found.parent()));
  }

  /**
   * Invalidates a cached entry that proved stale, so that the next {@link #lookup} queries the
   * metaserver.
   */
  public void invalidateName(InodeId parent, ByteString name) {
    namespace.invalidateName(parent, name);
  }

  /** Returns the attributes as seen by this mount, including its own uncommitted writes. */
  public Attributes attributes(InodeId inode) throws ErrorCodeException {
    FileIo open = files.find(inode);
    return open == null
        ? fetchAndRecordAttributes(inode)
        : open.withUncommitted(() -> fetchAndRecordAttributes(inode));
  }

  /**
   * Fetches attributes and records them as returned to the kernel. The root falls back to cached
   * attributes: every control request (such as for statistics) and unmount first stats the root,
   * and a metaserver outage must not block them.
   */
  private Attributes fetchAndRecordAttributes(InodeId inode) throws ErrorCodeException {
    Attributes attributes =
        inode.equals(options.root())
            ? namespace.attributesOrLast(inode, ROOT_ATTRIBUTES_TIMEOUT)
            : namespace.attributes(inode);
    kernelCache.recordAttributes(attributes);
    return attributes;
  }

  public ByteString readLink(InodeId inode) throws ErrorCodeException {
    Attributes attributes = paths.link(inode);
    if (attributes.type() != FileType.SYMLINK) {
      throw new ErrorCodeException(ErrorCode.EINVAL);
    }
    return attributes.symlinkTarget();
  }

  /** Creates an inode of any type except a symlink, for mknod(2) and mkdir(2). */
  public Attributes make(
      CallerIdentity caller, InodeId parent, ByteString name, FileType type, int mode, int rdev)
      throws ErrorCodeException {
    return namespace.mutator().create(create(caller, parent, name, type, mode).setRdev(rdev));
  }

  public Attributes symlink(
      CallerIdentity caller, InodeId parent, ByteString name, ByteString target)
      throws ErrorCodeException {
    CallerIdentity unmasked = new CallerIdentity(caller.uid(), caller.gid());
    return namespace
        .mutator()
        .create(
            create(unmasked, parent, name, FileType.SYMLINK, SYMLINK_MODE)
                .setSymlinkTarget(target));
  }

  private Create.Builder create(
      CallerIdentity caller, InodeId parent, ByteString name, FileType type, int mode)
      throws ErrorCodeException {
    options.requireWritable();
    if (!namespace.isAlreadyApplied()) {
      quotas.chargeCreate(parent, 0, 1);
    }
    return Create.newBuilder()
        .setParent(parent.value())
        .setName(name)
        .setType(type)
        .setMode(mode & ~caller.umask())
        .setMasked(mode & caller.umask())
        .setUid(caller.uid())
        .setGid(caller.gid());
  }

  public void unlink(InodeId parent, ByteString name) throws ErrorCodeException {
    options.requireWritable();
    namespace.mutator().unlink(parent, name);
  }

  public void removeDirectory(InodeId parent, ByteString name) throws ErrorCodeException {
    options.requireWritable();
    namespace.mutator().removeDirectory(parent, name);
  }

  /**
   * Changes attributes, ordered after earlier writes. For a new file that is being written, the
   * change may be deferred and is then committed, or lost, together with the data.
   *
   * @return the attributes as they are, or will be, at the metaserver
   */
  public Attributes setAttributes(SetAttributes.Builder set) throws IOException {
    options.requireWritable();
    InodeId inode = new InodeId(set.getInode());
    if (!set.hasLength()) {
      FileIo open = files.find(inode);
      if (open == null) {
        return namespace.setAttributesOnce(set);
      }
      // Checked last, because the final flush may start at any moment and miss the change.
      return mayDefer(set, inode) && open.attachToCommit(set) && !files.refusesWrites()
          ? attributes(inode)
          : open.setAttributes(set, () -> namespace.setAttributesOnce(set));
    }
    return files.withContent(
        inode,
        file -> {
          quotas.chargeGrowth(file, set.getLength());
          Attributes after = file.setAttributes(set, () -> namespace.setAttributesOnce(set));
          kernelCache.changedLocally(inode, after.dataVersion());
          file.changed();
          files.onTruncated(inode);
          return after;
        });
  }

  /**
   * Extends an attribute change to clear setuid and setgid, unless it sets the mode itself.
   *
   * @param caller the caller, which lacks the privilege to preserve these bits
   */
  public void clearSetuidBits(SetAttributes.Builder set, ControlXattrs.CallerCredentials caller)
      throws ErrorCodeException {
    if (!set.hasMode()) {
      Attributes now = attributes(new InodeId(set.getInode()));
      int mode = SetuidBits.clearedMode(now, caller);
      if (mode != now.mode()) {
        set.setMode(mode);
      }
    }
  }

  /**
   * Clears setuid and setgid on a write by a caller that lacks the privilege to preserve them.
   *
   * @return whether any bit was cleared
   */
  public boolean clearSetuidBits(InodeId inode, ControlXattrs.CallerCredentials caller)
      throws IOException {
    Attributes last = namespace.lastKnown(inode);
    int mode = SetuidBits.clearedMode(last, caller);
    if (mode == last.mode()) {
      return false;
    }
    setAttributes(SetAttributes.newBuilder().setInode(inode.value()).setMode(mode));
    return true;
  }

  /**
   * Whether a change may become visible late, or be lost with data that cannot be written. This
   * holds if other mounts see the file as empty and the change revokes no permission.
   */
  private boolean mayDefer(SetAttributes.Builder set, InodeId inode) throws ErrorCodeException {
    Attributes last = namespace.lastCached(inode);
    return last != null
        && last.length() == 0
        && !AttributesToCommit.revokesPermissions(set, attributes(inode));
  }

  // ---- files ----

  /**
   * The result of an open.
   *
   * @param keepPages whether the pages that the kernel has cached are still valid
   * @param lengthChanged whether the kernel may have a stale length; see {@link #refreshLength}
   */
  public record OpenResult(long handle, boolean keepPages, boolean lengthChanged) {}

  /** The access mode of an open. */
  public enum OpenMode {
    READ,
    WRITE,
    /** The kernel writes at the end of the file according to its cached length. */
    APPEND
  }

  /**
   * Opens a file. Data that other mounts wrote and closed earlier is visible from now on
   * (close-to-open).
   *
   * @throws ErrorCodeException ESTALE if the kernel would append at a stale length; it then looks
   *     the path up again and retries
   */
  public OpenResult open(InodeId inode, OpenMode access) throws ErrorCodeException {
    if (access != OpenMode.READ) {
      options.requireWritable();
    }
    OpenedInode opened =
        access == OpenMode.READ ? namespace.openCached(inode) : namespace.open(inode);
    if (access == OpenMode.APPEND && !kernelCache.hasLength(opened.attributes())) {
      namespace.close(inode);
      throw new ErrorCodeException(ErrorCode.ESTALE);
    }
    long handle =
        files.add(opened, access == OpenMode.READ ? HandleOwner.READER : HandleOwner.WRITER);
    KernelCacheTracker.CacheValidity caches = kernelCache.recordOpen(opened.attributes());
    return new OpenResult(handle, caches.pagesAreCurrent(), !caches.lengthIsCurrent());
  }

  /** Call it before the reply to an open, with an action that invalidates the file's attributes. */
  public void refreshLength(long handle, Runnable invalidate) throws ErrorCodeException {
    OpenFiles.FileHandle open = files.get(handle);
    kernelCache.refreshLength(open.data.inode(), open.version, invalidate);
  }

  /** Creates and opens a file in one request. */
  public OpenResult createOpen(CallerIdentity caller, InodeId parent, ByteString name, int mode)
      throws ErrorCodeException {
    return createOpen(caller, parent, name, mode, HandleOwner.WRITER);
  }

  /** Opens a file that a job in this process reads: no successor inherits the handle. */
  public long openInternal(InodeId inode) throws ErrorCodeException {
    return files.add(namespace.open(inode), HandleOwner.INTERNAL);
  }

  /** Like {@link #createOpen}, for a job in this process: no successor inherits the handle. */
  public OpenResult createOpenInternal(
      CallerIdentity caller, InodeId parent, ByteString name, int mode) throws ErrorCodeException {
    return createOpen(caller, parent, name, mode, HandleOwner.INTERNAL);
  }

  private OpenResult createOpen(
      CallerIdentity caller, InodeId parent, ByteString name, int mode, HandleOwner owner)
      throws ErrorCodeException {
    Attributes attributes =
        namespace.mutator().createOpen(create(caller, parent, name, FileType.REGULAR, mode));
    FileChunks empty = FileChunks.newBuilder().setChunksKnown(1).build();
    long handle =
        files.add(new OpenedInode(attributes, empty, LeaseClock.nanos()), owner);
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

  /**
   * Reads from an open file.
   *
   * @return the number of bytes read into dst; a short read occurs only at the end of the file
   */
  public int read(long handle, long offset, ByteBuffer dst) throws IOException {
    OpenFiles.FileHandle open = files.use(handle);
    if (options.readAheadBytesMax() > 0 && open.markFirstRead()) {
      siblings.onRead(open.data.inode());
    }
    int start = dst.position();
    int count = open.data.read(open.stream, offset, dst, lastKnown(open));
    // The read may have met a truncate or a loss, and taken the missing data for a hole.
    count = (int) Math.min(count, Math.max(0, lastKnown(open).length() - offset));
    dst.position(start + count);
    return count;
  }

  private Attributes lastKnown(OpenFiles.FileHandle open) throws ErrorCodeException {
    return open.data.withUncommitted(() -> namespace.lastKnown(open.data.inode()));
  }

  /**
   * Like {@link #read}, for the kernel's page cache.
   *
   * @throws ErrorCodeException EIO if the kernel might return zeros in place of lost appends; see
   *     {@link StaleLengthGuard}
   */
  public void readPages(long handle, long offset, ByteBuffer dst) throws IOException {
    OpenFiles.FileHandle open = files.get(handle);
    long end = offset + read(handle, offset, dst);
    if (dst.hasRemaining() && open.staleLength().wouldPad(end)) {
      throw FileIo.dataDropped(open.data.inode());
    }
  }

  /** Whether {@link #readPages} would fail at the end of the file. */
  public boolean hasStaleLength(long handle) throws ErrorCodeException {
    OpenFiles.FileHandle open = files.get(handle);
    return open.staleLength().isActive() && open.staleLength().wouldPad(lastKnown(open).length());
  }

  /** Reports the file's length after an append, according to the kernel and in fact. */
  public void onAppended(long handle, long kernelLength, long length) throws ErrorCodeException {
    files.get(handle).onAppended(kernelLength, length);
  }

  public ReadWriteRaceDetector races(long handle) throws ErrorCodeException {
    return files.get(handle).races();
  }

  /**
   * Like {@link #read}, but without a copy, for a handle that is reading a large file.
   *
   * @return null unless the whole range is cached in memory; the caller then reads it
   */
  public @Nullable PagedBytesRange borrow(long handle, long offset, int length) throws IOException {
    OpenFiles.FileHandle open = files.use(handle);
    if (offset == 0 || length < BORROWED_BYTES_MIN) {
      return null;
    }
    return open.data.borrow(open.stream, offset, length, namespace.lastKnown(open.data.inode()));
  }

  /**
   * Returns a local file with exactly the content of a file that is open for reading, for
   * passthrough reads, or null if there is none. The local file may be removed at any time, but
   * data read from it remains valid.
   */
  public @Nullable CachedPlainFile localCopy(long handle) {
    try {
      FileIo file = files.get(handle).data;
      return file.localCopy(namespace.lastKnown(file.inode()));
    } catch (ErrorCodeException e) {
      return null; // subsequent reads report the error
    }
  }

  private long openImplicitly(InodeId inode) throws ErrorCodeException {
    OpenedInode opened;
    try {
      opened = namespace.openCached(inode);
    } catch (ErrorCodeException e) {
      // The reader considers the file open, so ENOENT would make no sense.
      throw e.errorCode() == ErrorCode.ENOENT ? new ErrorCodeException(ErrorCode.ESTALE) : e;
    }
    kernelCache.recordAttributes(opened.attributes());
    return files.add(opened, HandleOwner.INTERNAL);
  }

  /**
   * Reads from a file that the kernel has not opened; see {@link #setStalePageListener}. Removal by
   * another mount is detected only if it precedes the first read.
   *
   * @return the number of bytes read, as for {@link #read}
   */
  public int readUnopened(InodeId inode, long offset, ByteBuffer dst) throws IOException {
    int room = dst.remaining();
    boolean reachedEnd = true;
    ImplicitlyOpenedFiles.ImplicitHandle use = unopened.begin(inode);
    try {
      kernelCache.recordUnopenedRead(namespace.lastKnown(inode));
      int count = read(use.handle(), offset, dst);
      reachedEnd = count < room || offset + count >= namespace.lastKnown(inode).length();
      return count;
    } finally {
      unopened.end(use, reachedEnd);
    }
  }

  /** Closes the files that {@link #readUnopened} has left open. */
  public void closeUnopened() throws IOException {
    unopened.closeIdle();
  }

  /**
   * Writes data and returns the number of bytes written. On a full volume this is a short write, as
   * write(2) specifies; otherwise the file would contain data from a failed write.
   */
  public int write(long handle, long offset, ByteBuffer src) throws IOException {
    int wanted = src.remaining();
    try {
      writeFully(handle, offset, src);
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOSPC || src.remaining() == wanted) {
        throw e;
      }
    }
    return wanted - src.remaining();
  }

  /**
   * Writes all data, or fails if only part of it fits. Required for pages of a mapped file: the
   * kernel treats any byte count as success, so msync(2) would hide the loss.
   */
  public void writeFully(long handle, long offset, ByteBuffer src) throws IOException {
    OpenFiles.FileHandle open = files.use(handle);
    open.throwIfDataDropped();
    if (offset + src.remaining() > ChunkLayout.FILE_BYTES_MAX) {
      throw new ErrorCodeException(ErrorCode.EFBIG);
    }
    namespace.locks().requireLocksHeld(open.data.inode());
    quotas.chargeGrowth(open.data, offset + src.remaining());
    open.write(offset, src);
  }

  /**
   * Returns the offset for an append. Another mount may have extended or truncated the file without
   * the kernel's knowledge. A resent append gets the same offset again.
   *
   * @param offset the end of the file according to the kernel
   */
  public long appendOffset(long handle, long offset) throws ErrorCodeException {
    FileIo file = files.get(handle).data;
    RequestScope request = state().currentRequest();
    List<StateRecord> chosen = request.inherited(RecordKind.APPEND_OFFSET);
    if (!chosen.isEmpty()) {
      return chosen.get(0).get(0);
    }
    long end = endOf(file, offset);
    request.note(RecordKind.APPEND_OFFSET, end);
    return end;
  }

  private long endOf(FileIo file, long offset) throws ErrorCodeException {
    InodeId inode = file.inode();
    long end = file.withUncommitted(() -> namespace.attributesOrLast(inode)).length();
    return end >= offset
        ? end // a stale, shorter length would overwrite existing data
        : file.withUncommitted(() -> namespace.freshAttributes(inode)).length();
  }

  /**
   * Implements fsync(2). Data written under a lock is also committed, so that it cannot land after
   * later writes of other hosts.
   */
  public void flush(long handle) throws IOException {
    OpenFiles.FileHandle open = files.use(handle);
    open.flush();
    if (locks.areHeldOn(open.data.inode())) {
      open.data.drain();
    }
  }

  /** Performs the flush that close(2) waits for. */
  public void flushOnClose(long handle) throws IOException {
    files.use(handle).flushOnClose();
  }

  public void release(long handle) throws IOException {
    try {
      locks.released(files.use(handle).data.inode(), handle);
    } finally {
      files.release(handle);
    }
  }

  // ---- other ----

  public NameResolver paths() {
    return paths;
  }

  public OpenDirectories directories() {
    return directories;
  }

  public XattrHandler xattrs() {
    return xattrs;
  }

  public FileLocks locks() {
    return locks;
  }

  public FileCloner clones() {
    return clones;
  }

  public TreeSupport trees() {
    return trees;
  }

  public VfsRenameAndLink renames() {
    return renames;
  }

  public SparseFileOperations space() {
    return space;
  }

  /** Returns the usage and capacity that apply to a file, or to files created in a directory. */
  public FileSystemUsage usage(InodeId inode) throws ErrorCodeException {
    return quotas.effectiveUsage(inode, namespace.usage(inode));
  }

  /** Invalidates all cached metadata, and treats everything that the kernel has cached as stale. */
  public void invalidateCaches() {
    namespace.invalidateAll();
    kernelCache.invalidateAll();
  }

  /** Returns the number of open files with dirty data. */
  public int dirtyFiles() {
    return files.dirtyCount();
  }

  /** Returns the number of open file and directory handles. */
  public int openHandles() {
    return files.count() + directories.count();
  }
}
