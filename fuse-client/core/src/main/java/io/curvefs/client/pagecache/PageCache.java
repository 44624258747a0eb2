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
 * Tracks the lengths and pages that the kernel has cached, and invalidates them. Every file has its
 * {@link CachedVersions}, and an open one also a {@link CachedFile}. Thread-safe.
 *
 * <pre>
 * pages   none ── first use of a handle ─► current ── another host's change ─► stale
 *         stale ── open ─► none;  stale ── lock, or any reply with no_open ─► current
 * length  current ── reply after another host's change ─► unconfirmed ── open, lock ─► current
 *         any ── lost writes ─► too long ── truncate, append, open without a writer ─► current
 * </pre>
 *
 * <p>So a read can be stale only if another host has changed the file since the reader's open or
 * lock, or if {@code open_cache} or {@code no_open} served that open. The invariants:
 *
 * <ol>
 *   <li>An open or a lock leaves the kernel no older pages and no shorter length: {@link
 *       #recordOpen}, {@link #invalidate}.
 *   <li>The zeros that pad the last page never become data. That page is dropped before the length
 *       grows ({@link #beforeReply}), and short reads fail while the length is too long ({@link
 *       CachedFile#wouldPad}, {@link AppendedLength}).
 *   <li>No page lacks a write of this host that has returned: {@link CachedFile#isOvertaken},
 *       {@link #writeDirect}.
 *   <li>An open that was not revalidated reads one version, or fails: {@link StaleReadGuard}.
 *   <li>Of a mapped page only the changes are written ({@link ServedPages}), and munmap(2) waits
 *       for them ({@link MappedWriteCommitter}).
 *   <li>A reply waits for a notification without a limit only if its request blocks no page. A read
 *       or a buffered write may hold a page's lock, and a truncate blocks its write-back.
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

  /** With the default heap of at least 768 MiB, this covers 3 GiB of pages. */
  private final ServedPages served = new ServedPages(Runtime.getRuntime().maxMemory() / 24);

  /** The validity of the kernel's cached length and pages at an open. */
  public record CacheValidity(boolean lengthIsCurrent, boolean pagesAreCurrent) {}

  /** Tracks a maximum number of files. The kernel keeps no pages of others. */
  public PageCache(Kernel kernel, Scheduler scheduler, int filesMax) {
    this.kernel = kernel;
    this.scheduler = scheduler;
    this.drops = new InvalidationQueue(scheduler, this::dropPages);
    this.versions = new VersionTable(kernel, drops, filesMax);
  }

  public Kernel kernel() {
    return kernel;
  }

  /** Returns the number of replies that did not wait for the end of a notification. */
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
   * Adds a handle. The caller orders this call with {@link #release} for the same file.
   *
   * @param opened null for the handle of an earlier worker
   * @param saved null for a handle of this process itself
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
      // The record has neither fact, so both are assumed.
      file.onMappable(handle, served, ServedPages.UNKNOWN_VERSION);
      file.mappedWrites().onDescriptorClosed();
    }
    return handle;
  }

  /** Returns whether that was the file's last mappable handle. */
  @CanIgnoreReturnValue
  public boolean release(CachedHandle handle) {
    boolean isUnmapped = handle.file().onReleased(handle);
    if (handle.file().isClosed()) {
      files.remove(handle.file().inode);
    }
    return isUnmapped;
  }

  /**
   * Records an open at this version. The kernel drops older pages only when it receives the reply,
   * so other opens must not keep pages until {@link VersionTable#recordUse} is called. Blocks if
   * the kernel may have an older length, or dirty pages.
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
    dropExposedPage(file, now);
    // The mount would not see when the kernel's own invalidation ends; see MappedWriteCommitter.
    boolean dropsPages = !hasPages && file.served() != null && file.mappedWrites().isFlushing();
    if (dropsPages) {
      kernel.runIdle(() -> dropPages(now.id()));
    }
    // Invalidating an older length is not enough: sendfile, splice, copy_file_range and page faults
    // use it without requesting the attributes. But a later one may come from a truncate.
    boolean isOlder = !hasLength && found.lastLength() <= version;
    if (isOlder || file.isExtended(now)) {
      // The reply to the open drops the pages in time for the opener, but not for other readers.
      kernel.runIdle(() -> extend(file, now, isOlder && file.isShared && !hasPages, isOlder));
    }
    file.onOpenedAt(now, hasLength);
    return new CacheValidity(hasLength, hasPages || dropsPages);
  }

  /**
   * Decides the reply to an open or create.
   *
   * @param actual null unless the handle can read
   * @param onlyAppends whether the commits place all its writes
   */
  public OpenReply finishOpen(
      CachedHandle handle,
      FileIo data,
      CacheValidity found,
      @Nullable AttributeSource actual,
      boolean onlyAppends)
      throws IOException {
    CachedFile file = handle.file();
    if (!handle.isWritable() && data.hasAppendedPastEnd(file.appended.end)) {
      data.commitAppends(Long.MAX_VALUE);
      file.appended.startReset(kernel); // or a read would get EINTR, which stdio does not retry
      file.appended.awaitReset(kernel);
    }
    if (!found.lengthIsCurrent) {
      versions.refreshLength(handle);
    }
    boolean wouldPad = actual != null && handle.hasStaleLength(actual);
    boolean keepsPages = found.pagesAreCurrent && !wouldPad;
    if (!keepsPages) {
      file.mappedWrites().expectInvalidation();
    } else if (!file.knowsPages && versions.mayHavePages(file.inode)) {
      file.onCached(CachedFile.UNKNOWN);
    }
    file.knowsPages = true;
    if (onlyAppends && !file.isShared) {
      handle.isUsed = true; // it caches no pages, so the next appender need not drop any
    }
    // The kernel would split a buffered write at a page boundary, where another host's could land.
    return new OpenReply(keepsPages, wouldPad || onlyAppends);
  }

  // ---- lengths ----

  /** Serves a request for attributes. A reader's request spares the next read its EINTR. */
  public Attributes getattr(InodeId inode, boolean isOfWriter, AttributeSource source)
      throws ErrorCodeException {
    CachedFile file = isOfWriter ? null : files.get(inode);
    long appendedEnd = file == null ? 0 : file.appended.end;
    Attributes now = source.get();
    // A reset requests attributes too, and must not await itself.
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
            || file.exposedPage(now, kernel.pageBytes()) != CachedFile.UNKNOWN);
  }

  /** Call it before a reply with recorded attributes. Blocks if pages must be dropped first. */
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

  /** Replaces {@link #beforeReply} for a truncate, during which dirty pages cannot be dropped. */
  public void beforeTruncateReply(Attributes now) {
    CachedFile file = files.get(now.id());
    if (file == null) {
      return;
    }
    // A notification that waits for a page has already set its length.
    boolean isHeld = BriefWait.tryAcquire(file.notifying);
    file.appended.end = 0;
    file.onReply(now);
    if (isHeld) {
      file.notifying.release();
    } else {
      reportTimeout(now.id());
    }
  }

  /** Records that this mount has set a file's length. */
  public void onTruncated(InodeId inode, long length) {
    onOverwritten(inode, length, Long.MAX_VALUE);
    ifOpen(inode, CachedFile::onTruncated);
  }

  /**
   * Raises the kernel's length if another host has extended the file.
   *
   * <p>Given a greater length in a reply, the kernel adopts it before it drops the padded page, so
   * a concurrent reader can copy the padding. The pages are therefore dropped first. That makes the
   * kernel discard the replies in flight, so the length follows in a notification, which it never
   * discards. No notification can lower it, but the kernel does that at the first short read.
   */
  private void extend(CachedFile file, Attributes now, boolean orUnknown, boolean evenIfKnown) {
    file.notifying.acquireUninterruptibly();
    long padded = file.length() == CachedFile.UNKNOWN ? 0 : file.length();
    CachedFile.Action action;
    try {
      action = file.beforeLength(now, orUnknown);
      if (action == CachedFile.Action.DROP_PAGES) {
        raiseLength(file, padded); // the drop may discard a reply that brings it to an opener
        drops.add(file.inode, true);
      }
    } finally {
      file.notifying.release();
    }
    // A stalled read elsewhere in the file must not block stat(2). Only the padding has to go.
    if (action != CachedFile.Action.NONE && !awaitDrops(file.inode)) {
      dropPages(file.inode, padded);
    }
    raise(file, now, evenIfKnown, false);
  }

  /** Unless the length is certain, the kernel may keep a greater one. */
  private void raise(CachedFile file, Attributes now, boolean evenIfKnown, boolean isCertain) {
    file.notifying.acquireUninterruptibly();
    try {
      if (file.mustRaise(now, evenIfKnown)) {
        raiseLength(file, now.length());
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
   * Appends wait for a read once it is recorded, so it first waits for their commit, and for that
   * of later ones in its range. A follower thus does not hold up an appender.
   */
  public void beforeRead(
      CachedHandle handle, FileIo data, long id, long offset, int bytes, AttributeSource committed)
      throws IOException {
    boolean hasWaited = data.commitAppends(offset + bytes);
    while (hasWaited && offset < committed.get().length()) {
      hasWaited = data.commitAppends(offset + bytes);
    }
    handle.file().beforeRead(id, offset, bytes);
  }

  /** Fails if the kernel might pad a read that ends here with zeros. */
  public void onShortRead(CachedHandle handle, long end) throws ErrorCodeException {
    if (handle.file().wouldPad(end)) {
      throw FileIo.dataDropped(handle.file().inode);
    }
    if (handle.file().appended.resetIfTooLong(kernel, end)) {
      throw new ErrorCodeException(ErrorCode.EINTR);
    }
  }

  /** Call it before the reply to a read into the page cache, with or without a handle. */
  public void beforeReadReply(ByteBuffer dst) throws ErrorCodeException {
    int page = kernel.pageBytes();
    if (dst.limit() > page && dst.remaining() >= page) {
      // Read-ahead in a file that has shrunk. Of several short replies, the kernel takes the length
      // from the first and pads the others with zeros. After an error it reads one page at a time.
      throw new ErrorCodeException(ErrorCode.ESTALE);
    }
  }

  /** Serves a write through the page cache. If it is resent, the earlier reads are unknown. */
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
    file.appended.end = write.appends() ? write.offset() : 0;
    try {
      written = write(write);
    } finally {
      endDirectWrite(file, Math.min(write.offset(), written.at()));
    }
    file.appended.end = write.appends() ? write.offset() + written.bytes() : 0;
    return written;
  }

  /** Serves a write and drops nothing, which suffices for O_DIRECT. */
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

  /** Drops the pages from an offset on, if the kernel may have any. Old kernels would keep them. */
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

  /** Another reply may bring the kernel the length of a direct write before that write's drop. */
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

  /** The previous worker may have lost data of the file, or left an invalidation pending. */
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

  /** Call it when a range changes other than through a mapping. */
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
   * Blocks until the kernel has sent what was written through the mappings of a file. Not for a
   * request that holds the kernel's lock of the file.
   */
  public void syncPages(InodeId inode) {
    if (!kernel.queuesMappedPages()) {
      writeBackPages(inode);
    } else if (mayBeMapped(inode)) {
      invalidating(inode, () -> kernel.syncPages(inode));
    }
  }

  /** As {@link #syncPages}, for any request. Old kernels omit the pages that they have queued. */
  public void writeBackPages(InodeId inode) {
    if (mayBeMapped(inode)) {
      dropPages(inode); // no other notification makes the kernel write back pages
    }
  }
}
