package io.curvefs.client.pagecache;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.file.FileAttributeView.AttributeSource;
import io.curvefs.client.file.FileDataListener;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.state.FileHandleRecord;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileSpan;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.slice.FileSpans;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Keeps the kernel's page cache consistent with files that other hosts can change. It tracks the
 * length and the pages that the kernel has cached of each file, and invalidates them when
 * necessary. Every file has its {@link CachedVersions}, and an open file also has a {@link
 * CachedFile}. Its {@link KernelFileState} decides what each request requires, and {@link
 * KernelActionExecutor} does it. Thread-safe.
 *
 * <p>The cached pages and the cached length change state as follows:
 *
 * <pre>
 * pages   none ── first use of a handle ─► current ── another host's change ─► stale
 *         stale ── open ─► none;  stale ── notice, lock, or any reply with no_open ─► current
 * length  current ── reply after another host's change ─► unconfirmed ── open, lock ─► current
 *         any ── lost writes ─► too long ── truncate, append, open without a writer ─► current
 * </pre>
 *
 * <p>A read can therefore be stale only if another host has changed the file since the last open,
 * lock or {@linkplain #follow notice}, or if {@code open_cache} or {@code no_open} served that
 * open. This class maintains six invariants:
 *
 * <ol>
 *   <li>After an open or a lock, the kernel has no older pages and no shorter length. See {@link
 *       PageCacheOpens} and {@link #invalidate}.
 *   <li>The zeros that pad the last page never become data. For example, if another host appends to
 *       a file of 100 bytes, a reader must not see the cached zeros after byte 100. That page is
 *       dropped before the length grows ({@link #beforeReply}), and short reads fail while the
 *       length is too great ({@link PageCacheIo#onShortRead}).
 *   <li>Once a write on this host has returned, no cached page lacks its data. See {@link
 *       RecentPageReads} and {@link PageCacheIo#writeDirect}.
 *   <li>A handle whose open was not revalidated reads only one version of the file, or fails. See
 *       {@link StaleReadGuard}.
 *   <li>munmap(2) waits until the written pages of a mapping are durable ({@link
 *       MappedWriteCommitter}).
 *   <li>A reply waits for a notification without a timeout only if its request blocks no page,
 *       because otherwise the two could deadlock. A read or a buffered write may hold the lock of a
 *       page, and a truncate blocks the write-back of pages.
 * </ol>
 */
public final class PageCache implements FileDataListener {
  private final Kernel kernel;
  private final Scheduler scheduler;
  private final VersionTable versions;
  private final Map<InodeId, CachedFile> files = new ConcurrentHashMap<>();
  private final KernelActionExecutor executor;
  private final PageCacheOpens opens;
  private final PageCacheIo io;

  /**
   * Creates a tracker for at most the given number of files. The kernel is not allowed to keep the
   * pages of a file that is not tracked.
   */
  public PageCache(Kernel kernel, Scheduler scheduler, int filesMax) {
    this.kernel = kernel;
    this.scheduler = scheduler;
    this.executor = new KernelActionExecutor(kernel, scheduler, files);
    this.versions = new VersionTable(kernel, executor.drops, filesMax);
    this.opens = new PageCacheOpens(kernel, executor, versions, files);
    this.io = new PageCacheIo(kernel, executor, versions);
  }

  public Kernel kernel() {
    return kernel;
  }

  /**
   * Returns the number of replies that were sent after their wait for a notification had timed out.
   */
  public long timeouts() {
    return executor.timeouts();
  }

  /** Discards the queued invalidations, after the unmount. */
  public void close() {
    executor.drops.close();
  }

  public VersionTable versions() {
    return versions;
  }

  public PageCacheOpens opens() {
    return opens;
  }

  public PageCacheIo io() {
    return io;
  }

  @Override
  public void changedLocally(InodeId inode, long previous, long dataVersion) {
    ifOpen(inode, file -> file.changedLocally(previous, dataVersion));
    versions.changedLocally(inode, previous, dataVersion);
  }

  @Override
  public void localWritesLost(InodeId inode) {
    versions.onWritesLost(inode);
    invalidateAttributes(inode);
    ifOpen(inode, file -> executor.run(file, KernelFileState::onWritesMoved));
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
    CachedFile file =
        files.computeIfAbsent(inode, id -> new CachedFile(id, scheduler, kernel.pageBytes()));
    CachedHandle handle =
        opened == null
            ? new CachedHandle(file, 0, 0, saved)
            : new CachedHandle(file, opened.dataVersion(), opened.length(), saved);
    handle.isUsed = opened == null;
    file.onOpened(handle, opened == null);
    if (opened == null && saved != null && saved.isWritable()) {
      // The record does not say whether the handle is mappable or its descriptor is closed, so
      // assume both.
      file.onMappable(handle);
      file.mappedWrites().onDescriptorClosed();
    }
    return handle;
  }

  /** Removes a handle, and returns whether it was the file's last mappable one. */
  @CanIgnoreReturnValue
  public boolean release(CachedHandle handle) {
    CachedFile file = handle.file();
    boolean isUnmapped = file.onReleased(handle);
    if (file.isClosed()) {
      versions.recordClose(file.inode, file.withState(KernelFileState::greatestLength));
      files.remove(file.inode);
    }
    return isUnmapped;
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
    long appendedEnd = file == null ? 0 : file.withState(KernelFileState::appendedEnd);
    Attributes now = source.get();
    if (file != null) {
      executor.run(file, state -> state.onAttributesFetched(now, appendedEnd));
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
    return file != null && file.withState(state -> state.exposesPadding(now));
  }

  /**
   * Prepares the kernel's caches for a reply that contains these attributes, which the caller has
   * already recorded. Blocks if pages must be dropped first.
   */
  public void beforeReply(Attributes now) {
    if (kernel.skipsOpens()) {
      CompletableFuture<Boolean> dropped = executor.drops.expedite(now.id());
      if (dropped != null) {
        kernel.runIdle(() -> scheduler.join(dropped));
      }
    } else {
      ifOpen(now.id(), file -> executor.run(file, state -> state.onReply(now)));
    }
  }

  /**
   * Prepares for the reply to a truncate. It is used instead of {@link #beforeReply}, because the
   * kernel blocks the write-back of dirty pages during a truncate, so they cannot be dropped.
   */
  public void beforeTruncateReply(Attributes now) {
    ifOpen(now.id(), file -> executor.run(file, state -> state.onTruncateReply(now)));
    versions.recordTruncateReply(now);
  }

  /**
   * Prepares for the reply to {@link Kernel#resetLength}. It fails instead of raising the length,
   * because that would expose the padding of the last page, which cannot be dropped now.
   */
  public void beforeResetReply(Attributes now) throws ErrorCodeException {
    CachedFile file = files.get(now.id());
    if (file != null && !executor.run(file, state -> state.onResetReply(now))) {
      throw new ErrorCodeException(ErrorCode.EAGAIN);
    }
    versions.recordTruncateReply(now);
  }

  /** Records that this mount has set a file's length. */
  public void onTruncated(InodeId inode) {
    ifOpen(inode, CachedFile::onTruncated);
  }

  // ---- invalidations ----

  /** Makes the kernel request a file's attributes before it next uses them. Does not block. */
  public void invalidateAttributes(InodeId inode) {
    kernel.invalidateAttributes(inode.value());
  }

  /** Brings the kernel's caches to the version at which a lock was granted. Blocks. */
  public void invalidate(Attributes now) {
    dropPages(now.id());
    ifOpen(now.id(), file -> executor.run(file, state -> state.onDroppedForLock(now)));
    versions.restore(now.id(), now.dataVersion(), now.dataVersion());
  }

  /** Brings the kernel's caches of an open file past another host's change. Blocks. */
  public void follow(Attributes now, List<FileSpan> changed, boolean mayBeShorter) {
    ifOpen(
        now.id(),
        file -> executor.run(file, state -> state.onRemoteChange(now, changed, mayBeShorter)));
  }

  /** Like {@link #follow}, for changes that are not known. Does nothing if there were none. */
  public void catchUp(Attributes now) {
    if (!versions.isCurrent(now)) {
      follow(now, List.of(FileSpans.ALL), true);
      versions.restore(now.id(), now.dataVersion(), now.dataVersion());
    }
  }

  /** Like {@link #dropPages}, but waits only briefly, as a request that holds a lock must. */
  public void dropPagesBriefly(InodeId inode) {
    executor.drops.add(inode, true);
    executor.awaitDrops(inode);
  }

  /** Writes back and drops a file's pages. Blocks. */
  public void dropPages(InodeId inode) {
    executor.dropPages(inode);
  }

  /**
   * Invalidates the kernel's caches of a file that was being written when the worker restarted. The
   * previous worker may have lost some of its data, or left an invalidation unfinished.
   */
  public void onWrittenBeforeRestart(InodeId inode) {
    localWritesLost(inode);
    executor.drops.add(inode, false);
  }

  /** Waits briefly for a file's queued drops, and returns whether they have ended. */
  @CanIgnoreReturnValue
  public boolean awaitDrops(InodeId inode) {
    return executor.awaitDrops(inode);
  }

  // ---- mappings ----

  /** Records that a handle is open for reading and writing, as a shared, writable mapping needs. */
  public void allowMapping(CachedHandle handle) {
    handle.file().onMappable(handle);
  }

  /** Whether the kernel may have dirty pages of a file, which only a mapping causes. */
  public boolean mayBeMapped(InodeId inode) {
    CachedFile file = files.get(inode);
    return file != null && file.mayBeMapped();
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
      executor.syncPages(inode);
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
