package io.curvefs.client.pagecache;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.file.FileAttributeView.AttributeSource;
import io.curvefs.client.file.FileDataListener;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.pagecache.KernelWrite.Written;
import io.curvefs.client.state.FileHandleRecord;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the kernel's page cache consistent with files that other hosts can change. It tracks the
 * length and the pages that the kernel has cached of each file, and invalidates them when
 * necessary. Every file has its {@link CachedVersions}, and an open file also has a {@link
 * CachedFile}. Thread-safe.
 *
 * <p>The cached pages and the cached length change state as follows:
 *
 * <pre>
 * pages   none ── first use of a handle ─► current ── another host's change ─► stale
 *         stale ── open ─► none;  stale ── lock, or any reply with no_open ─► current
 * length  current ── reply after another host's change ─► unconfirmed ── open, lock ─► current
 *         any ── lost writes ─► too long ── truncate, append, open without a writer ─► current
 * </pre>
 *
 * <p>A read can therefore be stale only if another host has changed the file since the reader's
 * open or lock, or if {@code open_cache} or {@code no_open} served that open. This class maintains
 * six invariants:
 *
 * <ol>
 *   <li>After an open or a lock, the kernel has no older pages and no shorter length. See {@link
 *       #recordOpen} and {@link #invalidate}.
 *   <li>The zeros that pad the last page never become data. For example, if another host appends to
 *       a file of 100 bytes, a reader must not see the cached zeros after byte 100. That page is
 *       dropped before the length grows ({@link #beforeReply}), and short reads fail while the
 *       length is too great ({@link CachedFile#wouldPad}, {@link AppendedLength}).
 *   <li>Once a write on this host has returned, no cached page lacks its data. See {@link
 *       CachedFile#isOvertaken} and {@link #writeDirect}.
 *   <li>A handle whose open was not revalidated reads only one version of the file, or fails. See
 *       {@link StaleReadGuard}.
 *   <li>Only the changed bytes of a mapped page are written ({@link ServedPages}), and munmap(2)
 *       waits until they are durable ({@link MappedWriteCommitter}).
 *   <li>A reply waits for a notification without a timeout only if its request blocks no page,
 *       because otherwise the two could deadlock. A read or a buffered write may hold the lock of a
 *       page, and a truncate blocks the write-back of pages.
 * </ol>
 */
public final class PageCache implements FileDataListener {
  private static final Logger log = LoggerFactory.getLogger(PageCache.class);

  private final Kernel kernel;
  private final Scheduler scheduler;
  private final VersionTable versions;
  private final Map<InodeId, CachedFile> files = new ConcurrentHashMap<>();
  private final InvalidationQueue drops;
  private final AtomicLong timeouts = new AtomicLong();

  /**
   * The summaries of mapped pages. With the default heap of at least 768 MiB, their memory limit
   * covers 3 GiB of pages.
   */
  private final ServedPages served = new ServedPages(Runtime.getRuntime().maxMemory() / 24);

  /** The validity of the kernel's cached length and pages at an open. */
  public record CacheValidity(boolean lengthIsCurrent, boolean pagesAreCurrent) {}

  /**
   * Creates a tracker for at most the given number of files. The kernel is not allowed to keep the
   * pages of a file that is not tracked.
   */
  public PageCache(Kernel kernel, Scheduler scheduler, int filesMax) {
    this.kernel = kernel;
    this.scheduler = scheduler;
    this.drops = new InvalidationQueue(scheduler, this::dropPages);
    this.versions = new VersionTable(kernel, drops, filesMax);
  }

  public Kernel kernel() {
    return kernel;
  }

  /**
   * Returns the number of replies that were sent after their wait for a notification had timed out.
   */
  public long timeouts() {
    return timeouts.get();
  }

  /** Discards the queued invalidations, after the unmount. */
  public void close() {
    drops.close();
  }

  public VersionTable versions() {
    return versions;
  }

  @Override
  public void changedLocally(InodeId inode, long previous, long dataVersion) {
    ifOpen(inode, file -> file.changedLocally(previous, dataVersion));
    versions.changedLocally(inode, previous, dataVersion);
  }

  @Override
  public void localWritesLost(InodeId inode) {
    versions.remove(inode);
    invalidateAttributes(inode);
  }

  // ---- handles ----

  /** Returns null unless the file is open. */
  @Nullable CachedFile find(InodeId inode) {
    return files.get(inode);
  }

  public boolean isOpen(InodeId inode) {
    return files.containsKey(inode);
  }

  public boolean hasWriter(InodeId inode) {
    CachedFile file = files.get(inode);
    return file != null && file.hasWriter();
  }

  /** See {@link CachedFile#onDataLost}. */
  public void onDataLost(InodeId inode, long end) {
    ifOpen(inode, file -> file.onDataLost(end));
  }

  public void onLockGranted(InodeId inode) {
    ifOpen(inode, CachedFile::allowLaterVersions);
  }

  public void endPassthrough(InodeId inode) {
    ifOpen(inode, CachedFile::endPassthrough);
  }

  private void ifOpen(InodeId inode, Consumer<CachedFile> event) {
    CachedFile file = files.get(inode);
    if (file != null) {
      event.accept(file);
    }
  }

  /**
   * Adds a handle. The caller must not run this method concurrently with {@link #release} for the
   * same file.
   *
   * @param opened the attributes at the open; null for a handle inherited from an earlier worker
   * @param saved the handle's record; null for a handle that the mount process has opened for
   *     itself
   */
  public CachedHandle open(
      InodeId inode, @Nullable Attributes opened, @Nullable FileHandleRecord saved) {
    CachedFile file = files.computeIfAbsent(inode, id -> new CachedFile(id, scheduler));
    CachedHandle handle =
        opened == null
            ? new CachedHandle(file, 0, 0, saved)
            : new CachedHandle(file, opened.dataVersion(), opened.length(), saved);
    handle.isUsed = opened == null;
    file.onOpened(handle, opened == null);
    if (opened == null && saved != null && saved.isWritable()) {
      // The record does not say whether the handle is mappable or its descriptor is closed, so
      // assume both.
      file.onMappable(handle, served, ServedPages.UNKNOWN_VERSION);
      file.mappedWrites().onDescriptorClosed();
    }
    return handle;
  }

  /** Removes a handle, and returns whether it was the file's last mappable one. */
  @CanIgnoreReturnValue
  public boolean release(CachedHandle handle) {
    boolean isUnmapped = handle.file().onReleased(handle);
    if (handle.file().isClosed()) {
      files.remove(handle.file().inode);
    }
    return isUnmapped;
  }

  /**
   * Records an open at this data version, and returns whether the kernel's length and pages are
   * current. Blocks if the kernel may have an older length, or dirty pages.
   *
   * <p>The kernel drops older pages only when it receives the reply to the open. Until {@link
   * VersionTable#recordUse} proves that it has, other opens must not keep the pages either.
   */
  public CacheValidity recordOpen(Attributes now) {
    long version = now.dataVersion();
    CachedVersions found = versions.recordOpen(now.id(), version);
    boolean hasLength = found.length() == version;
    boolean hasPages = found.pages() >= version;
    CachedFile file = files.get(now.id());
    if (file == null) {
      return new CacheValidity(hasLength, hasPages);
    }
    file.appended.awaitReset(kernel); // its reply would undo a greater length of this open
    dropExposedPage(file, now);
    // Drop the pages of a mapped file here instead of leaving that to the kernel, because the mount
    // would not see when the kernel's own invalidation ends; see MappedWriteCommitter.
    boolean dropsPages = !hasPages && file.served() != null && file.mappedWrites().isFlushing();
    if (dropsPages) {
      kernel.runIdle(() -> dropPages(now.id()));
    }
    // An older length must be raised, not just invalidated: sendfile, splice, copy_file_range and
    // page faults use it without requesting the attributes. A length of a later version is left
    // unchanged, because it may come from a truncate.
    boolean isOlder = !hasLength && found.lastLength() <= version;
    if (isOlder || file.isExtended(now)) {
      // The reply to the open drops the pages in time for the opener, but not for other readers.
      kernel.runIdle(() -> extend(file, now, isOlder && file.isShared && !hasPages, isOlder));
    }
    file.onOpenedAt(now, hasLength);
    return new CacheValidity(hasLength, hasPages || dropsPages);
  }

  /**
   * Decides whether the kernel keeps its pages at an open or create, and whether the new handle
   * bypasses the page cache.
   *
   * @param actual supplies the file's actual attributes; null unless the handle can read
   * @param onlyAppends whether all writes of the handle are appends, whose offsets their commits
   *     determine
   */
  public OpenReply finishOpen(
      CachedHandle handle,
      FileIo data,
      CacheValidity found,
      @Nullable AttributeSource actual,
      boolean onlyAppends)
      throws IOException {
    CachedFile file = handle.file();
    boolean isStillTooLong = false;
    if (!handle.isWritable() && data.hasAppendedPastEnd(file.appended.end)) {
      data.commitAppends(Long.MAX_VALUE);
      // Lower the kernel's length now. Otherwise a read would get EINTR, which stdio does not
      // retry.
      file.appended.startReset(kernel);
      file.appended.awaitReset(kernel);
    } else if (file.hasShrunkUnderReaders(handle)) {
      file.appended.startReset(kernel);
      // The reset may be waiting for a metaserver. Until it ends, the kernel pads short reads.
      isStillTooLong = !file.appended.awaitReset(kernel) && file.hasShrunkUnderReaders(handle);
    }
    if (!found.lengthIsCurrent) {
      versions.refreshLength(handle);
    }
    boolean wouldPad = isStillTooLong || (actual != null && handle.hasStaleLength(actual));
    boolean keepsPages = found.pagesAreCurrent && !wouldPad;
    if (!keepsPages) {
      file.mappedWrites().expectInvalidation();
    } else if (!file.knowsPages && versions.mayHavePages(file.inode)) {
      file.onCached(CachedFile.UNKNOWN);
    }
    file.knowsPages = true;
    if (onlyAppends && !file.isShared) {
      // This handle caches no pages, so the next appender's open does not need to drop any.
      handle.isUsed = true;
    }
    // Appends bypass the page cache, because the kernel would split a buffered write at a page
    // boundary, and another host's append could land between the parts.
    return new OpenReply(keepsPages, wouldPad || onlyAppends);
  }

  // ---- lengths ----

  /**
   * Serves a request for attributes. If the request is not a writer's and appends have left the
   * kernel's length too great, that length is lowered first, so that the next read does not fail
   * with EINTR.
   */
  public Attributes getattr(InodeId inode, boolean isOfWriter, AttributeSource source)
      throws ErrorCodeException {
    CachedFile file = isOfWriter ? null : files.get(inode);
    long appendedEnd = file == null ? 0 : file.appended.end;
    Attributes now = source.get();
    // Wait only for a reset that this call has started. A reset requests the attributes too, and
    // must not wait for itself.
    if (file != null && now.length() < appendedEnd && file.appended.startReset(kernel)) {
      file.appended.awaitReset(kernel);
    }
    beforeReply(now);
    return now;
  }

  /** Returns the attributes to report to the kernel, which may be reading a backing file. */
  public Attributes reported(Attributes now) {
    CachedFile file = files.get(now.id());
    return file == null ? now : file.reported(now);
  }

  /** Whether {@link #beforeReply} would have to drop pages of an open file. */
  public boolean exposesPadding(Attributes now) {
    CachedFile file = files.get(now.id());
    return file != null
        && (file.isExtended(now)
            || file.isAppendMoved(now)
            || file.mayOvertakeAppend(now)
            || file.exposedPage(now, kernel.pageBytes()) != CachedFile.UNKNOWN);
  }

  /**
   * Prepares the kernel's caches for a reply that contains these attributes, which the caller has
   * already recorded. Blocks if pages must be dropped first.
   */
  public void beforeReply(Attributes now) {
    if (kernel.skipsOpens()) {
      CompletableFuture<Boolean> dropped = drops.expedite(now.id());
      if (dropped != null) {
        kernel.runIdle(() -> scheduler.join(dropped));
      }
      return;
    }
    CachedFile file = files.get(now.id());
    if (file == null) {
      return;
    }
    dropExposedPage(file, now);
    protectLaterAppends(file, now);
    if (!file.isNews(now)) {
      return;
    }
    if (file.isExtended(now) || !file.notifying.tryAcquire()) {
      kernel.runIdle(
          () -> {
            extend(file, now, false, false);
            file.notifying.acquireUninterruptibly();
          });
    }
    file.onReply(now);
    file.notifying.release();
  }

  /**
   * Keeps a reply from raising the kernel's length of a file that is being appended to. The kernel
   * would wait for a running read of the last page, and then zero that page from the reply's length
   * on. Appends can complete meanwhile, so readers would get zeros in their place.
   */
  private void protectLaterAppends(CachedFile file, Attributes now) {
    long appendedEnd = file.appended.end;
    if (file.isAppendMoved(now)) {
      // A notification zeroes nothing. It makes the kernel discard the reply, and keep its pages.
      kernel.runIdle(
          () -> {
            dropPages(file.inode, appendedEnd);
            raise(file, now, true, false);
          });
    } else if (appendedEnd != 0 && now.length() >= appendedEnd && file.waitingReads.get() > 0) {
      // The reply could overtake that of the last append, which has the same length.
      invalidateAttributes(file.inode);
    } else if (file.mayOvertakeAppend(now)) {
      invalidateAttributes(file.inode);
      kernel.runIdle(() -> notifyAppendedLength(file, now));
    }
  }

  /**
   * Gives the kernel the length of the last append, so that it may keep the replies that follow.
   * That is left to a later reply if it would have to wait, because a stalled read must not block
   * stat(2), and a delayed notification could undo a truncate.
   */
  private void notifyAppendedLength(CachedFile file, Attributes now) {
    if (!file.notifying.tryAcquire()) {
      return;
    }
    try {
      if (file.mustRaise(now, true) && kernel.tryRaiseLength(file.inode, now.length())) {
        file.appended.notified = now.length();
      }
    } finally {
      file.notifying.release();
    }
  }

  /**
   * Prepares for the reply to a truncate. It is used instead of {@link #beforeReply}, because the
   * kernel blocks the write-back of dirty pages during a truncate, so they cannot be dropped.
   */
  public void beforeTruncateReply(Attributes now) {
    CachedFile file = files.get(now.id());
    if (file == null) {
      return;
    }
    // It is safe to continue after a timeout: a notification that is waiting for a page has already
    // set its length, and so cannot undo the truncate.
    boolean isHeld = BriefWait.tryAcquire(file.notifying);
    file.appended.end = 0;
    file.onTruncateReply(now);
    if (isHeld) {
      file.notifying.release();
    } else {
      reportTimeout(now.id());
    }
  }

  /**
   * Prepares for the reply to {@link Kernel#resetLength}. It fails instead of raising the length,
   * because that would expose the padding of the last page, which cannot be dropped now.
   */
  public void beforeResetReply(Attributes now) throws ErrorCodeException {
    CachedFile file = files.get(now.id());
    if (file != null && file.mayRaise(now)) {
      throw new ErrorCodeException(ErrorCode.EAGAIN);
    }
    beforeTruncateReply(now);
  }

  /** Records that this mount has set a file's length. */
  public void onTruncated(InodeId inode, long length) {
    onOverwritten(inode, length, Long.MAX_VALUE);
    ifOpen(inode, CachedFile::onTruncated);
  }

  /**
   * Raises the kernel's length if another host has extended the file.
   *
   * <p>If a reply has a greater length, the kernel adopts that length before it drops the padded
   * page. For example, if a file grows from 100 to 200 bytes, a concurrent reader could copy the
   * cached zeros at offsets 100 to 199. This method therefore drops the pages first.
   *
   * <p>A drop makes the kernel discard the attributes of replies in flight, so the new length is
   * then sent in a notification, which the kernel never discards. No notification can lower a
   * length, but the kernel does that itself at the first short read.
   */
  private void extend(CachedFile file, Attributes now, boolean orUnknown, boolean evenIfKnown) {
    file.notifying.acquireUninterruptibly();
    long padded = file.length() == CachedFile.UNKNOWN ? 0 : file.length();
    CachedFile.Action action;
    try {
      action = file.beforeLength(now, orUnknown);
      if (action == CachedFile.Action.DROP_PAGES) {
        // Confirm the old length first, because the drop may discard the reply that brings it to an
        // opener.
        raiseLength(file, padded);
        drops.add(file.inode, true);
      }
    } finally {
      file.notifying.release();
    }
    // A stalled read elsewhere in the file must not block stat(2), so after a timeout, drop only
    // the pages from the padded one on.
    if (action != CachedFile.Action.NONE && !awaitDrops(file.inode)) {
      dropPages(file.inode, padded);
    }
    raise(file, now, evenIfKnown, false);
  }

  /**
   * Notifies the kernel of a length if necessary. The kernel keeps a greater length of its own, so
   * the new one is recorded only if it is certain or extends the file.
   */
  private void raise(CachedFile file, Attributes now, boolean evenIfKnown, boolean isCertain) {
    file.notifying.acquireUninterruptibly();
    try {
      if (file.mustRaise(now, evenIfKnown)) {
        raiseLength(file, now.length());
        file.appended.notified = now.length();
        if (isCertain || file.isExtended(now)) {
          file.onLength(now);
        }
      }
    } finally {
      file.notifying.release();
    }
  }

  private void raiseLength(CachedFile file, long length) {
    if (length > 0) {
      kernel.raiseLength(file.inode, length);
    }
  }

  // ---- reads and writes ----

  /**
   * Records a read into the page cache, after committing this mount's appends in its range. Once a
   * read is recorded, appends have to wait for it. The read therefore waits for those commits
   * first, including those of appends that arrive meanwhile. A reader such as {@code tail -f} thus
   * does not delay the program that is appending.
   */
  public void beforeRead(
      CachedHandle handle, FileIo data, long id, long offset, int bytes, AttributeSource committed)
      throws IOException {
    CachedFile file = handle.file();
    file.waitingReads.incrementAndGet();
    try {
      boolean hasWaited = data.commitAppends(offset + bytes);
      while (hasWaited && offset < committed.get().length()) {
        hasWaited = data.commitAppends(offset + bytes);
      }
      file.beforeRead(id, offset, bytes);
    } finally {
      file.waitingReads.decrementAndGet();
    }
  }

  /**
   * Checks a read that has reached the end of the file. It fails if the kernel's length is greater,
   * because the kernel might then pad the data with zeros.
   */
  public void onShortRead(CachedHandle handle, long end) throws ErrorCodeException {
    if (handle.file().wouldPad(end)) {
      throw FileIo.dataDropped(handle.file().inode);
    }
    if (handle.file().appended.resetIfTooLong(kernel, end)) {
      throw new ErrorCodeException(ErrorCode.EINTR);
    }
  }

  /**
   * Rejects a read-ahead that ends at least a page short of its request. It must be called before
   * the reply to every read into the page cache, with or without a handle.
   */
  public void beforeReadReply(ByteBuffer dst) throws ErrorCodeException {
    int page = kernel.pageBytes();
    if (dst.limit() > page && dst.remaining() >= page) {
      // The kernel is reading ahead in a file that has shrunk. Given several short replies, it
      // would take the length from the first and pad the others with zeros. After an error it reads
      // one page at a time instead, which is safe.
      throw new ErrorCodeException(ErrorCode.ESTALE);
    }
  }

  /**
   * Serves a write through the page cache, and drops the file's pages if they may now be wrong.
   * That is assumed for a request that is resent after a restart, because the reads that the
   * previous worker has served are unknown.
   */
  public Written writeBuffered(KernelWrite write, boolean isResent) throws IOException {
    CachedFile file = write.handle().file();
    file.onCached(write.offset() + write.bytes());
    Written written = write(write);
    if (written.at() != write.offset()) {
      startDrop(file.inode); // the kernel cached the data at the wrong offset
    } else if (isResent || file.isOvertaken(write.id(), write.offset(), write.bytes())) {
      startDrop(file.inode);
      awaitDrops(file.inode);
    }
    return written;
  }

  /** Serves a write to a direct handle; see {@link CachedFile#beginDirectWrite}. */
  public Written writeDirect(KernelWrite write, long actualLength) throws IOException {
    CachedFile file = write.handle().file();
    Written written = new Written(write.offset(), 0);
    file.beginDirectWrite(write.offset(), actualLength);
    file.appended.notified = 0;
    file.appended.end = write.appends() ? write.offset() : 0;
    try {
      written = write(write);
    } finally {
      endDirectWrite(file, Math.min(write.offset(), written.at()));
    }
    file.appended.end = write.appends() ? write.offset() + written.bytes() : 0;
    return written;
  }

  /**
   * Serves a write without dropping any pages. That suffices for O_DIRECT, for which the kernel
   * drops them itself.
   */
  public Written write(KernelWrite write) throws IOException {
    CachedFile file = write.handle().file();
    Written written = write.store().run();
    long kernelEnd = write.offset() + written.bytes();
    file.onWritten(kernelEnd);
    if (write.appends()) {
      file.onAppended(write.handle(), kernelEnd, written.at() + written.bytes());
    }
    return written;
  }

  /**
   * Ends a direct write, and drops the pages from its offset on if the kernel may have any. Old
   * kernels would otherwise keep those stale pages.
   */
  private void endDirectWrite(CachedFile file, long offset) {
    long pageStart = offset - offset % kernel.pageBytes();
    try {
      if (file.beforeDrop(pageStart)) {
        kernel.runIdle(() -> dropPages(file.inode, pageStart));
      }
    } finally {
      file.endDirectWrite();
    }
  }

  /**
   * Drops the page that a direct write in progress is changing, if these attributes would expose
   * its padding. Another request's reply can give the kernel the new length before the write has
   * dropped that page itself.
   */
  private void dropExposedPage(CachedFile file, Attributes now) {
    long page = file.exposedPage(now, kernel.pageBytes());
    if (page != CachedFile.UNKNOWN) {
      kernel.runIdle(() -> dropPages(file.inode, page));
    }
  }

  // ---- invalidations ----

  /** Makes the kernel request a file's attributes before it next uses them. Does not block. */
  public void invalidateAttributes(InodeId inode) {
    kernel.invalidateAttributes(inode.value());
  }

  /** Brings the kernel's caches to the version at which a lock was granted. Blocks. */
  public void invalidate(Attributes now) {
    dropPages(now.id());
    ifOpen(now.id(), file -> raise(file, now, true, true));
    versions.restore(now.id(), new CachedVersions(now.dataVersion(), now.dataVersion()));
  }

  /** Writes back and drops a file's pages. Blocks. */
  public void dropPages(InodeId inode) {
    dropPages(inode, 0);
  }

  private void dropPages(InodeId inode, long from) {
    invalidating(inode, () -> kernel.dropPages(inode, from));
  }

  private void invalidating(InodeId inode, Runnable notification) {
    CachedFile file = files.get(inode);
    if (file == null) {
      notification.run();
    } else {
      file.mappedWrites().runInvalidation(notification);
    }
  }

  /** Starts to drop the pages of an open file. Does not block. */
  void startDrop(InodeId inode) {
    drops.add(inode, true);
  }

  /**
   * Invalidates the kernel's caches of a file that was being written when the worker restarted. The
   * previous worker may have lost some of its data, or left an invalidation unfinished.
   */
  public void onWrittenBeforeRestart(InodeId inode) {
    localWritesLost(inode);
    drops.add(inode, false);
  }

  /** Waits briefly for a file's queued drops, and returns whether they have ended. */
  @CanIgnoreReturnValue
  public boolean awaitDrops(InodeId inode) {
    CompletableFuture<Boolean> dropped = drops.expedite(inode);
    if (dropped == null
        || scheduler.join(scheduler.completeOnTimeout(dropped, false, BriefWait.MAX))) {
      return true;
    }
    reportTimeout(inode);
    return false;
  }

  private void reportTimeout(InodeId inode) {
    timeouts.incrementAndGet();
    log.warn(
        "the kernel has not dropped the pages of inode {} within {} s, because I/O on them is"
            + " still in flight; programs may read stale pages until it has",
        inode,
        BriefWait.MAX.toSeconds());
  }

  // ---- mappings ----

  /** Records that a handle is open for reading and writing, as a shared, writable mapping needs. */
  public void allowMapping(CachedHandle handle) {
    handle.file().onMappable(handle, served, handle.openedVersion);
  }

  /**
   * Discards the page summaries of a range. It must be called whenever the range changes other than
   * through a mapping.
   */
  public void onOverwritten(InodeId inode, long begin, long end) {
    Optional.ofNullable(find(inode))
        .map(CachedFile::served)
        .ifPresent(pages -> pages.forget(begin, end));
  }

  /** Whether the kernel may have dirty pages of a file, which only a mapping causes. */
  public boolean mayBeMapped(InodeId inode) {
    CachedFile file = files.get(inode);
    return file != null && file.served() != null;
  }

  public List<InodeId> mappableFiles() {
    return files.keySet().stream().filter(this::mayBeMapped).toList();
  }

  /**
   * Blocks until the kernel has sent all pages that were written through the mappings of a file. It
   * must not be called for a request that holds the kernel's lock of the file.
   */
  public void syncPages(InodeId inode) {
    if (!kernel.queuesMappedPages()) {
      writeBackPages(inode);
    } else if (mayBeMapped(inode)) {
      invalidating(inode, () -> kernel.syncPages(inode));
    }
  }

  /**
   * Like {@link #syncPages}, but may be called for any request. On old kernels, it does not wait
   * for the pages that are already queued for write-back.
   */
  public void writeBackPages(InodeId inode) {
    if (mayBeMapped(inode)) {
      dropPages(inode); // no other notification makes the kernel write back pages
    }
  }
}
