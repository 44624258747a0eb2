package io.curvefs.client.pagecache;

import static io.curvefs.client.pagecache.CachedVersions.NONE;
import static io.curvefs.client.pagecache.CachedVersions.NOTHING;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.file.FileDataListener;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.table.CacheSpace;
import io.curvefs.client.meta.table.InodeMap;
import io.curvefs.client.state.FileHandleRecord;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.time.Scheduler;
import java.io.InterruptedIOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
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
 *       CachedFile#wouldPad}, {@link #resetIfTooLong}).
 *   <li>No page lacks a write of this host that has returned: {@link CachedFile#isOvertaken},
 *       {@link #endDirectWrite}.
 *   <li>An open that was not revalidated reads one version, or fails: {@link StaleReadGuard}.
 *   <li>Of a mapped page only the changes are written ({@link ServedPages}), and munmap(2) waits
 *       for them ({@link MappedWriteCommitter}).
 *   <li>A reply waits for a notification without a limit only if its request blocks no page. A read
 *       or a buffered write may hold a page's lock, and a truncate blocks its write-back.
 * </ol>
 */
public final class PageCache implements FileDataListener {
  private static final Logger log = LoggerFactory.getLogger(PageCache.class);

  /** The size of a record whose two versions are equal. */
  private static final int FILE_BYTES = 20;

  private static final Duration WAIT_MAX = Duration.ofSeconds(1);

  private final Kernel kernel;
  private final Scheduler scheduler;
  private final InodeMap<CachedVersions> versions;
  private final Map<InodeId, CachedFile> files = new ConcurrentHashMap<>();
  private final InvalidationQueue drops;
  private final AtomicLong timeouts = new AtomicLong();

  /** With the default heap of at least 768 MiB, this covers 3 GiB of pages. */
  private final ServedPages served = new ServedPages(Runtime.getRuntime().maxMemory() / 24);

  private volatile boolean mayHaveUntrackedPages;

  /** The validity of the kernel's cached length and pages at an open. */
  public record CacheValidity(boolean lengthIsCurrent, boolean pagesAreCurrent) {}

  /** Tracks a maximum number of files. The kernel keeps no pages of others. */
  public PageCache(Kernel kernel, Scheduler scheduler, int filesMax) {
    this.kernel = kernel;
    this.scheduler = scheduler;
    this.drops = new InvalidationQueue(scheduler, this::dropPages);
    this.versions =
        new InodeMap<>(
            new CacheSpace(filesMax, FILE_BYTES),
            CachedVersions::encode,
            CachedVersions::decode,
            this::onRemoval);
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

  // ---- versions ----

  public CachedVersions versionsOf(InodeId inode) {
    return orNothing(versions.get(inode));
  }

  private static CachedVersions orNothing(@Nullable CachedVersions known) {
    return known == null ? NOTHING : known;
  }

  /** Adopts an earlier worker's {@link #versionsOf}. */
  public void restore(InodeId inode, CachedVersions cached) {
    versions.update(inode, before -> cached);
  }

  /**
   * Records that the kernel may have pages of any file from an earlier worker. An open drops them
   * anyway; without opens, they are dropped when the file is first tracked.
   */
  public void assumeUntrackedPages() {
    mayHaveUntrackedPages = true;
  }

  /** Treats everything that the kernel has cached as stale. */
  public void invalidateAll() {
    versions.clear();
  }

  private void onRemoval(InodeId inode, CachedVersions last) {
    if (kernel.skipsOpens() && last.pages() != NONE) {
      drops.add(inode, false);
    } else if (kernel.skipsOpens()) {
      invalidateAttributes(inode); // a read could no longer tell whether the length is stale
    }
  }

  public boolean mayHavePages(InodeId inode) {
    return versionsOf(inode).pages() != NONE;
  }

  /** Whether this length is the last one that was returned to the kernel. */
  public boolean hasLength(Attributes now) {
    return versionsOf(now.id()).lastLength() == now.dataVersion();
  }

  /** Whether everything the kernel may have cached of a file is at this version or later. */
  public boolean isCurrent(Attributes now) {
    CachedVersions known = versionsOf(now.id());
    return known.length() >= now.dataVersion() && known.pages() >= now.dataVersion();
  }

  /** Records attributes that are about to be returned to the kernel. */
  public void recordAttributes(Attributes now) {
    if (!now.isRegular()) {
      return;
    }
    long version = now.dataVersion();
    versions.update(
        now.id(),
        known -> {
          CachedVersions after = orNothing(known).afterReply(version);
          boolean isOutdated = kernel.skipsOpens() && after.hasPagesOtherThan(version);
          if (isOutdated || isUntracked(known)) {
            drops.add(now.id(), false);
          }
          return isOutdated ? after.withPages(version) : after;
        });
  }

  /** Records that pages of a file are returned to the kernel without an open. */
  public void recordUnopenedRead(Attributes now) {
    long version = now.dataVersion();
    versions.update(
        now.id(),
        known -> {
          if (isUntracked(known)) {
            drops.add(now.id(), false);
          }
          return known == null ? new CachedVersions(version, version) : withPages(known, version);
        });
  }

  private boolean isUntracked(@Nullable CachedVersions known) {
    return known == null && mayHaveUntrackedPages && kernel.skipsOpens();
  }

  private static @Nullable CachedVersions withPages(@Nullable CachedVersions known, long version) {
    return known != null && known.pages() == NONE ? known.withPages(version) : null;
  }

  @Override
  public void changedLocally(InodeId inode, long dataVersion) {
    ifOpen(inode, file -> file.changedLocally(dataVersion));
    versions.update(inode, known -> known == null ? null : known.afterLocalChange(dataVersion));
  }

  @Override
  public void localWritesLost(InodeId inode) {
    versions.remove(inode);
    invalidateAttributes(inode);
  }

  // ---- handles ----

  /** Returns null unless the file is open. */
  public @Nullable CachedFile find(InodeId inode) {
    return files.get(inode);
  }

  public void ifOpen(InodeId inode, Consumer<CachedFile> event) {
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
  public CachedFile.Handle open(
      InodeId inode, @Nullable Attributes opened, @Nullable FileHandleRecord saved) {
    CachedFile file = files.computeIfAbsent(inode, id -> new CachedFile(id, scheduler));
    CachedFile.Handle handle =
        opened == null
            ? file.new Handle(0, 0, saved)
            : file.new Handle(opened.dataVersion(), opened.length(), saved);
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
  public boolean release(CachedFile.Handle handle) {
    boolean isUnmapped = handle.file().onReleased(handle);
    if (handle.file().isClosed()) {
      files.remove(handle.file().inode);
    }
    return isUnmapped;
  }

  /**
   * Records an open at this version. The kernel drops older pages only when it receives the reply,
   * so other opens must not keep pages until {@link #recordUse} is called. Blocks if the kernel may
   * have an older length, or dirty pages.
   */
  public CacheValidity recordOpen(Attributes now) {
    long version = now.dataVersion();
    CachedVersions[] found = {NOTHING};
    versions.update(
        now.id(),
        known -> {
          found[0] = orNothing(known);
          return found[0].pages() >= version ? null : found[0].withPages(NONE);
        });
    boolean hasLength = found[0].length() == version;
    boolean hasPages = found[0].pages() >= version;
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
    boolean isOlder = !hasLength && found[0].lastLength() <= version;
    if (isOlder || file.isExtended(now)) {
      // The reply to the open drops the pages in time for the opener, but not for other readers.
      kernel.runIdle(() -> extend(file, now, isOlder && file.isShared && !hasPages, isOlder));
    }
    file.onOpenedAt(now, hasLength);
    return new CacheValidity(hasLength, hasPages || dropsPages);
  }

  /**
   * Invalidates the kernel's attributes, unless a concurrent open at this or a later version has
   * done so: a second invalidation would make the kernel discard the length that the first opener
   * is fetching, or is learning from a short read.
   */
  public void refreshLength(CachedFile.Handle handle) {
    InodeId inode = handle.file().inode;
    long version = handle.openedVersion;
    synchronized (handle.file()) {
      if (versionsOf(inode).length() < version) {
        invalidateAttributes(inode);
        versions.update(inode, known -> new CachedVersions(version, orNothing(known).pages()));
      }
    }
  }

  /** Call it before the reply to an open. */
  public void beforeOpenReply(CachedFile.Handle handle, boolean keepsPages, boolean onlyAppends) {
    CachedFile file = handle.file();
    if (!keepsPages) {
      file.mappedWrites().expectInvalidation();
    } else if (!file.knowsPages && mayHavePages(file.inode)) {
      file.onCached(CachedFile.UNKNOWN);
    }
    file.knowsPages = true;
    if (onlyAppends && !file.isShared) {
      handle.isUsed = true; // it caches no pages, so the next appender need not drop any
    }
  }

  /** Records a request with a handle, which proves that the kernel has dropped older pages. */
  public void recordUse(CachedFile.Handle handle) {
    if (!handle.isUsed) {
      handle.isUsed = true;
      versions.update(handle.file().inode, known -> withPages(known, handle.openedVersion));
    }
  }

  // ---- lengths ----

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
    boolean isHeld = tryAcquire(file.notifying);
    file.appendedEnd = 0;
    file.onReply(now);
    if (isHeld) {
      file.notifying.release();
    } else {
      reportTimeout(now.id());
    }
  }

  /**
   * Returns whether appends keep the kernel's length beyond the end that a read has found, as after
   * another host's truncation. That length is then lowered in the background.
   */
  public boolean resetIfTooLong(CachedFile file, long end) {
    boolean isTooLong = end < file.appendedEnd;
    if (isTooLong) {
      startReset(file);
    }
    return isTooLong;
  }

  /** Lowers the kernel's length. The wait is bounded, because that needs locks of the kernel. */
  public void resetLength(CachedFile file) {
    startReset(file);
    awaitReset(file);
  }

  /** Returns the length that appends have given the kernel, or 0. */
  public long appendedEnd(InodeId inode) {
    CachedFile file = files.get(inode);
    return file == null ? 0 : file.appendedEnd;
  }

  /** Spares the next read its EINTR. A reset requests attributes too, and must not await itself. */
  public void resetIfShorter(Attributes now, long appendedEndBefore) {
    CachedFile file = now.length() < appendedEndBefore ? files.get(now.id()) : null;
    if (file != null && startReset(file)) {
      awaitReset(file);
    }
  }

  private void awaitReset(CachedFile file) {
    kernel.runIdle(
        () -> {
          if (tryAcquire(file.resetting)) {
            file.resetting.release();
          }
        });
  }

  @CanIgnoreReturnValue
  private boolean startReset(CachedFile file) {
    boolean starts = file.resetting.tryAcquire();
    if (starts) {
      kernel.resetLength(
          file.inode,
          () -> {
            file.appendedEnd = 0;
            file.resetting.release();
          });
    }
    return starts;
  }

  private static boolean tryAcquire(Semaphore lock) {
    try {
      return lock.tryAcquire(WAIT_MAX.toNanos(), TimeUnit.NANOSECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return false;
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

  // ---- direct writes ----

  /**
   * Waits for the turn of a write to a handle that bypasses the page cache, without O_DIRECT. Since
   * about Linux 6.15, the parts of a large asynchronous write arrive in any order. An append beyond
   * the known length therefore waits for the part before it, but only briefly: the kernel may have
   * missed a truncate instead.
   *
   * @param actualLength the file's length for an append, otherwise the offset
   */
  public void beginDirectWrite(CachedFile file, long offset, long actualLength)
      throws InterruptedIOException {
    synchronized (file) {
      long left = WAIT_MAX.toNanos();
      try {
        while (file.isWriting() || (left > 0 && file.isEarly(offset, actualLength))) {
          boolean isWriting = file.isWriting();
          long began = scheduler.nanoTime();
          scheduler.waitOn(file, isWriting ? Long.MAX_VALUE : left);
          left = isWriting ? WAIT_MAX.toNanos() : left - (scheduler.nanoTime() - began);
        }
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new InterruptedIOException("interrupted while an earlier write was in progress");
      }
      file.beginDirectWrite(offset);
    }
  }

  /** Drops the pages from an offset on, if the kernel may have any. Old kernels would keep them. */
  public void endDirectWrite(CachedFile file, long offset) {
    long pageStart = offset - offset % kernel.pageBytes();
    try {
      if (file.beforeDrop(pageStart)) {
        kernel.runIdle(() -> dropPages(file.inode, pageStart));
      }
    } finally {
      synchronized (file) {
        file.endDirectWrite();
        scheduler.signalAll(file);
      }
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
    restore(now.id(), new CachedVersions(now.dataVersion(), now.dataVersion()));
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
  public void startDrop(InodeId inode) {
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
    if (dropped == null || scheduler.join(scheduler.completeOnTimeout(dropped, false, WAIT_MAX))) {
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
        WAIT_MAX.toSeconds());
  }

  // ---- mappings ----

  /** Records that a handle is open for reading and writing, as a shared, writable mapping needs. */
  public void allowMapping(CachedFile.Handle handle) {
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
