package io.curvefs.client.pagecache;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.state.FileHandleRecord;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.time.Scheduler;
import java.io.InterruptedIOException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Tracks the length and the pages that the kernel has cached of one open file. Its methods record
 * events and return the action that is required. Only {@link PageCache} notifies the kernel, and
 * its comment lists the states and invariants. Thread-safe.
 */
final class CachedFile {
  /**
   * Stands for an unknown length or offset. No actual length exceeds it, so the next reply is not
   * treated as an extension and causes no invalidation.
   */
  static final long UNKNOWN = Long.MAX_VALUE;

  /**
   * The maximum number of recorded reads. Beyond it, the oldest two are merged into one range,
   * which at worst causes an unnecessary invalidation.
   */
  private static final int READS_MAX = 256;

  final InodeId inode;

  /**
   * Held while the kernel's length is being raised, so that a notification with an old length
   * cannot arrive after the reply to a later truncate. Writes must not take it, because they may
   * hold the lock of the page that the notification is waiting for.
   */
  final Semaphore notifying;

  /** The reads that have locked their pages but are not recorded yet, so that appends pass them. */
  final AtomicInteger waitingReads = new AtomicInteger();

  private final MappedWriteCommitter mappedWrites;

  @GuardedBy("this")
  private final Set<CachedHandle> handles = new HashSet<>();

  @GuardedBy("this")
  private final Set<CachedHandle> unverified = new HashSet<>(0);

  /**
   * The handles that allow a shared, writable mapping. The kernel does not report mmap(2), so each
   * of them is assumed to be mapped.
   */
  @GuardedBy("this")
  private final Set<CachedHandle> mappable = new HashSet<>(0);

  /** The summaries of the pages that the kernel has. It is null unless a handle is mappable. */
  private volatile ServedPages.@Nullable ServedFile served;

  /** The length that the kernel was given. No cached page is padded below it. */
  @GuardedBy("this")
  private long length = UNKNOWN;

  /** The data version of that length, advanced by this mount's own changes. */
  @GuardedBy("this")
  private long version;

  /** The newest data version for which a drop of the pages was started. */
  @GuardedBy("this")
  private long droppedVersion;

  /**
   * The newest data version whose length the kernel was notified of. A slower open of an older
   * version must not follow it, because its length could undo another host's truncate.
   */
  @GuardedBy("this")
  private long raisedVersion;

  /** The greatest length that the kernel was given since its last truncate, and its version. */
  @GuardedBy("this")
  private long greatestLength;

  @GuardedBy("this")
  private long greatestVersion;

  /** Whether the file has had more than one handle. */
  volatile boolean isShared;

  /** Whether {@link #cachedEnd} accounts for the pages from before the first handle. */
  volatile boolean knowsPages;

  /**
   * The length that the kernel may still have because it includes writes that were lost, or 0. It
   * is saved in the record of each handle, so that it survives a restart of the worker.
   */
  private volatile long staleLength;

  /**
   * The recent reads, which may have overtaken a write; see {@link #isOvertaken}. It is null until
   * the file is opened for writing.
   */
  @GuardedBy("this")
  private @Nullable Deque<PageRead> reads;

  /** The kernel has no page that starts at or after this offset. */
  @GuardedBy("this")
  private long cachedEnd;

  /**
   * The value that {@link #cachedEnd} will have once the drop for the current direct write has
   * ended.
   */
  @GuardedBy("this")
  private long cachedEndAfterDrop;

  /** The offset of the direct write in progress, or {@link #UNKNOWN}. */
  @GuardedBy("this")
  private long writingAt = UNKNOWN;

  /** Where the last write has ended according to the kernel. */
  @GuardedBy("this")
  private long writtenEnd;

  final AppendedLength appended;
  private final Scheduler scheduler;

  /** The handle whose content the kernel reads from a backing file, until the last close. */
  private volatile @Nullable CachedHandle passthrough;

  @GuardedBy("this")
  private @Nullable Watch watch;

  private record Watch(long version, Runnable onOtherChange) {}

  private record PageRead(long request, long offset, long end) {
    PageRead merge(PageRead other) {
      return new PageRead(
          Math.max(request, other.request),
          Math.min(offset, other.offset),
          Math.max(end, other.end));
    }
  }

  /** The action that is required before a reply with a file's length is sent. */
  enum Action {
    NONE,
    DROP_PAGES,
    /** Another request has already started the drop, so this one only waits for it. */
    AWAIT_DROP
  }

  CachedFile(InodeId inode, Scheduler scheduler) {
    this.inode = inode;
    this.notifying = scheduler.newSemaphore(1, true);
    this.appended = new AppendedLength(inode, scheduler);
    this.scheduler = scheduler;
    this.mappedWrites =
        new MappedWriteCommitter(scheduler::nanoTime, scheduler.newSemaphore(1, true));
  }

  // ---- handles ----

  /**
   * Adds a handle, and clears the stale length if the file has no other writer. Losing writes
   * invalidates the kernel's attributes, so the permission check of this open has fetched them
   * again. The kernel has accepted that length unless a write overlapped the request.
   */
  synchronized void onOpened(CachedHandle handle, boolean isInherited) {
    FileHandleRecord saved = handle.saved;
    if (saved != null && isInherited) {
      staleLength = Math.max(staleLength, saved.staleLength());
      onCached(UNKNOWN);
    } else if (saved != null && staleLength > 0) {
      setStaleLength(hasWriter() ? staleLength : 0);
      saved.setStaleLength(staleLength);
    }
    if (handle.isWritable() && reads == null) {
      reads = new ArrayDeque<>(0); // no earlier read can overtake a write
    }
    isShared |= !handles.isEmpty();
    handles.add(handle);
  }

  /** Removes a handle, and returns whether it was the last mappable one. */
  synchronized boolean onReleased(CachedHandle handle) {
    handles.remove(handle);
    unverified.remove(handle);
    if (!mappable.remove(handle) || !mappable.isEmpty()) {
      return false;
    }
    Objects.requireNonNull(served).forget(0, Long.MAX_VALUE);
    served = null;
    return true;
  }

  synchronized boolean isClosed() {
    return handles.isEmpty();
  }

  synchronized boolean hasWriter() {
    return handles.stream().anyMatch(CachedHandle::isWritable);
  }

  /** Records that a handle was opened from cached attributes, without a lease. */
  synchronized void onUnverified(CachedHandle handle) {
    handle.isUnverified = true;
    unverified.add(handle);
  }

  /**
   * Records the data version that a metaserver reported after the given handles were opened. The
   * handles that were opened at this version were not outdated, and so count as verified.
   */
  synchronized void onVerified(List<CachedHandle> earlier, long dataVersion) {
    for (CachedHandle handle : earlier) {
      if (handle.openedVersion == dataVersion) {
        handle.isUnverified = false;
        unverified.remove(handle);
      }
    }
  }

  synchronized void onVerified(long dataVersion) {
    onVerified(unverifiedHandles(), dataVersion);
  }

  synchronized List<CachedHandle> unverifiedHandles() {
    return unverified.isEmpty() ? List.of() : List.copyOf(unverified);
  }

  /**
   * Lets all handles read later versions of the file, as a program that has acquired a lock
   * expects.
   */
  synchronized void allowLaterVersions() {
    unverified.forEach(handle -> handle.isUnverified = false);
    unverified.clear();
  }

  // ---- the length ----

  synchronized long length() {
    return length;
  }

  /** Whether another host has extended the file beyond the length that the kernel was given. */
  synchronized boolean isExtended(Attributes now) {
    return now.dataVersion() > version && now.length() > length;
  }

  /**
   * Whether the kernel's length is too short although the file is not {@linkplain #isExtended
   * extended}, because this mount's last append has landed after another host's.
   */
  synchronized boolean isAppendMoved(Attributes now) {
    long appendedEnd = appended.end;
    return appendedEnd != 0
        && now.length() > appendedEnd
        && (length == UNKNOWN || (now.dataVersion() == version && now.length() > length));
  }

  /**
   * Whether a reply with these attributes could raise the kernel's length ahead of the reply to
   * this mount's last append, while another handle may read the file.
   */
  synchronized boolean mayOvertakeAppend(Attributes now) {
    long appendedEnd = appended.end;
    return isShared
        && appendedEnd != 0
        && now.length() >= appendedEnd
        && now.length() <= length
        && now.length() != appended.notified;
  }

  /** Returns whether a reply with these attributes would change the recorded length or version. */
  synchronized boolean isNews(Attributes now) {
    return length == UNKNOWN
        || now.dataVersion() > version
        || (now.dataVersion() == version && now.length() != length);
  }

  /**
   * Returns the action that is required before the kernel is given this length. The pages must be
   * dropped if another host has extended the file.
   *
   * @param orUnknown whether they must also be dropped if the kernel's length is unknown
   */
  synchronized Action beforeLength(Attributes now, boolean orUnknown) {
    if (!isExtended(now) && !(orUnknown && length == UNKNOWN)) {
      return Action.NONE;
    }
    boolean isFirst = now.dataVersion() > droppedVersion;
    droppedVersion = Math.max(droppedVersion, now.dataVersion());
    return isFirst ? Action.DROP_PAGES : Action.AWAIT_DROP;
  }

  /**
   * Returns whether the kernel must be notified of this length, as after another host's extension.
   *
   * @param evenIfKnown whether to notify it even of a length that it was already given, because it
   *     may have discarded that reply
   */
  synchronized boolean mustRaise(Attributes now, boolean evenIfKnown) {
    if (length == UNKNOWN) {
      version = Math.max(version, now.dataVersion()); // ignore older replies
    }
    boolean raises =
        now.dataVersion() >= raisedVersion
            && (isExtended(now) || (evenIfKnown && now.dataVersion() >= version));
    if (raises) {
      raisedVersion = now.dataVersion();
      recordIfGreatest(now);
    }
    return raises;
  }

  @GuardedBy("this")
  private void recordIfGreatest(Attributes now) {
    if (now.length() > greatestLength) {
      greatestLength = now.length();
      greatestVersion = now.dataVersion();
    }
  }

  /**
   * Returns whether another host has truncated the file below a length that the kernel may still
   * have, while earlier readers are at work. A short read would not lower that length, because
   * Linux ignores its result if it overlaps another one.
   */
  synchronized boolean hasShrunkUnderReaders(CachedHandle opened) {
    return isShared
        && opened.openedVersion > greatestVersion
        && opened.openedLength < greatestLength
        && !hasWriter();
  }

  /** Whether these attributes may be longer than the file is in the kernel. */
  synchronized boolean mayRaise(Attributes now) {
    return now.length() > appended.end && (isExtended(now) || now.length() > greatestLength);
  }

  /** Records the reply to a truncate, whose length the kernel always accepts. */
  synchronized void onTruncateReply(Attributes now) {
    greatestLength = 0;
    onReply(now);
  }

  /** Records a length that the kernel has, or is about to get. */
  synchronized void onLength(Attributes now) {
    recordIfGreatest(now);
    if (now.dataVersion() >= version) {
      version = now.dataVersion();
      length = now.length();
    }
  }

  /**
   * Records the length in a reply. If the length has changed, the kernel will drop all pages, and
   * {@link MappedWriteCommitter} must expect the resulting write-back.
   */
  synchronized void onReply(Attributes now) {
    if (now.length() != length) {
      mappedWrites.expectInvalidation();
    }

    onLength(now);
  }

  /** Records the version of an open, and its length if the kernel has that. */
  synchronized void onOpenedAt(Attributes now, boolean kernelHasLength) {
    if (length == UNKNOWN) {
      version = Math.max(version, now.dataVersion());
      if (kernelHasLength) {
        onLength(now);
      }
    }
  }

  /**
   * Registers an action that runs if this mount's next commit reveals that another host has changed
   * the file since the given data version. The action must not block.
   */
  synchronized void watchNextCommit(long dataVersion, Runnable onOtherChange) {
    if (watch == null) {
      watch = new Watch(dataVersion, onOtherChange);
    }
  }

  synchronized void changedLocally(long previous, long dataVersion) {
    if (watch != null && dataVersion > watch.version) {
      if (previous != watch.version) {
        watch.onOtherChange.run();
      }
      watch = null;
    }
    if (version == previous) {
      version = dataVersion;
    }
    ServedPages.ServedFile pages = served;
    if (pages != null) {
      pages.changedLocally(previous, dataVersion);
    }
  }

  /**
   * Makes the file report the length and version of this handle until passthrough ends, because all
   * later opens share the backing file of the first one.
   */
  synchronized void beginPassthrough(CachedHandle handle) {
    if (passthrough == null) {
      passthrough = handle;
    }
  }

  synchronized void endPassthrough() {
    passthrough = null;
  }

  Attributes reported(Attributes now) {
    CachedHandle backing = passthrough;
    return backing == null ? now : now.withContent(backing.openedLength, backing.openedVersion);
  }

  // ---- lost data ----

  /**
   * Returns whether the kernel might pad the file with zeros if a read ends at this offset. For
   * example, if the last 2 MiB of a 10 MiB file were lost, the kernel still expects 10 MiB, and
   * could show zeros after 8 MiB.
   *
   * <p>A short read makes the kernel correct its length instead, but only if no write overlaps the
   * read. The mount cannot rule out such a write, which may still be in the kernel, waiting for the
   * page that is being read.
   */
  boolean wouldPad(long end) {
    return end < staleLength;
  }

  /** Records, also for later workers, that the open handles have lost data up to this offset. */
  synchronized void onDataLost(long end) {
    setStaleLength(Math.max(staleLength, end));
    forEachSaved(FileHandleRecord::markLostData);
  }

  /**
   * Records a truncate. It clears the stale length, because the kernel always accepts the length in
   * the reply to a truncate.
   */
  synchronized void onTruncated() {
    setStaleLength(0);
    allowLaterVersions();
  }

  /**
   * Updates the stale length after an append. The kernel appends at its own length, so the append
   * shows whether that length is still too great.
   */
  synchronized void onAppended(CachedHandle handle, long kernelLength, long actualLength) {
    FileHandleRecord saved = handle.saved;
    if (staleLength > 0 && saved != null && !saved.hasLostData()) {
      // An append through a handle that has lost data is ignored, because it may be lost too.
      setStaleLength(kernelLength > actualLength ? kernelLength : 0);
    }
  }

  @GuardedBy("this")
  private void setStaleLength(long newLength) {
    staleLength = newLength;
    forEachSaved(saved -> saved.setStaleLength(newLength));
  }

  @GuardedBy("this")
  private void forEachSaved(Consumer<FileHandleRecord> change) {
    handles.stream().map(handle -> handle.saved).filter(Objects::nonNull).forEach(change);
  }

  // ---- reads and writes ----

  /** Records a read into the page cache. Must be called before the data is read. */
  synchronized void beforeRead(long request, long offset, long bytes) {
    onCached(offset + bytes);
    if (reads != null) {
      if (reads.size() == READS_MAX) {
        reads.addFirst(reads.removeFirst().merge(reads.removeFirst()));
      }
      reads.addLast(new PageRead(request, offset, offset + bytes));
    }
  }

  /** Records a write that ends at this offset according to the kernel. */
  synchronized void onWritten(long end) {
    length = Math.max(length, end);
    writtenEnd = end;
  }

  /** Records that the kernel may have pages up to this offset. */
  synchronized void onCached(long end) {
    cachedEnd = Math.max(cachedEnd, end);
    cachedEndAfterDrop = Math.max(cachedEndAfterDrop, end);
  }

  synchronized boolean isWriting() {
    return writingAt != UNKNOWN;
  }

  /**
   * Returns whether an append has arrived too early: the kernel has placed it after data that the
   * mount has not received yet.
   */
  synchronized boolean isEarly(long offset, long actualLength) {
    return offset != writtenEnd
        && offset != actualLength
        && offset > (length == UNKNOWN ? actualLength : length);
  }

  /**
   * Waits until a write to a direct handle may start. This applies to handles that bypass the page
   * cache without O_DIRECT, whose writes run one at a time.
   *
   * <p>Since about Linux 6.15, the parts of a large asynchronous write arrive in any order. For
   * example, the second MiB of an append may arrive before the first. An append that starts beyond
   * the known length therefore waits for the part before it. That wait is short, because the gap
   * may instead come from a truncate that the kernel has missed.
   *
   * @param actualLength the file's length for an append, otherwise the offset
   */
  synchronized void beginDirectWrite(long offset, long actualLength) throws InterruptedIOException {

    long left = BriefWait.MAX.toNanos();
    try {
      while (isWriting() || (left > 0 && isEarly(offset, actualLength))) {
        boolean isWriting = isWriting();
        long began = scheduler.nanoTime();
        scheduler.waitOn(this, isWriting ? Long.MAX_VALUE : left);
        left = isWriting ? BriefWait.MAX.toNanos() : left - (scheduler.nanoTime() - began);
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted while an earlier write was in progress");
    }
    writingAt = offset;
  }

  /**
   * Returns whether the kernel may have pages from this offset on, which must then be dropped. It
   * must be called after the data of a direct write was stored.
   */
  synchronized boolean beforeDrop(long pageStart) {
    cachedEndAfterDrop = Math.min(cachedEnd, pageStart);
    return cachedEnd > pageStart;
  }

  synchronized void endDirectWrite() {
    writingAt = UNKNOWN;
    cachedEnd = cachedEndAfterDrop;
    scheduler.signalAll(this);
  }

  /**
   * Returns the offset of the cached page whose padding would become readable if the kernel got
   * this length during a direct write. Returns {@link #UNKNOWN} if there is no such page.
   */
  synchronized long exposedPage(Attributes now, int pageBytes) {
    long pageStart = writingAt - writingAt % pageBytes;
    return now.length() > writingAt && cachedEnd > pageStart ? pageStart : UNKNOWN;
  }

  /**
   * Whether a read has overtaken a buffered write. Must be called after the data is written.
   *
   * <p>The kernel copies written data into its cached page and then sends the write. If the page is
   * invalidated in between, as by another process's open, a read can fetch it again before the
   * write has been served. The kernel would then keep the old content, or zeros in place of
   * appended data. Requests are numbered in the order in which the kernel sends them, which reveals
   * such a read. It sends a file's buffered writes one at a time, so earlier reads are forgotten.
   */
  synchronized boolean isOvertaken(long request, long offset, long bytes) {
    if (reads == null) {
      return false;
    }
    reads.removeIf(read -> read.request < request);
    return reads.stream().anyMatch(read -> read.offset < offset + bytes && offset < read.end);
  }

  // ---- mappings ----

  synchronized void onMappable(CachedHandle handle, ServedPages pages, long dataVersion) {
    mappable.add(handle);
    if (served == null) {
      served = pages.new ServedFile(inode, dataVersion);
    }
  }

  synchronized boolean isMappable(CachedHandle handle) {
    return mappable.contains(handle);
  }

  /** Returns null unless the file may be mapped. */
  ServedPages.@Nullable ServedFile served() {
    return served;
  }

  MappedWriteCommitter mappedWrites() {
    return mappedWrites;
  }
}
