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
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * What the kernel has cached of one open file. Events change the state and return what must be
 * done; only {@link PageCache}, which lists the states and invariants, notifies the kernel.
 * Thread-safe.
 */
final class CachedFile {
  /** No length exceeds it, so the next reply causes no invalidation. */
  static final long UNKNOWN = Long.MAX_VALUE;

  /** Beyond this, the oldest reads are merged, which can only cause a needless invalidation. */
  private static final int READS_MAX = 256;

  final InodeId inode;

  /**
   * Held while a length is raised, so that none follows the reply to a later truncate. Writes must
   * not take it, because they may hold the lock of the page that the notification waits for.
   */
  final Semaphore notifying;

  private final MappedWriteCommitter mappedWrites;

  @GuardedBy("this")
  private final Set<CachedHandle> handles = new HashSet<>();

  @GuardedBy("this")
  private final Set<CachedHandle> unverified = new HashSet<>(0);

  /** Handles that allow a shared, writable mapping. The kernel does not report mmap(2). */
  @GuardedBy("this")
  private final Set<CachedHandle> mappable = new HashSet<>(0);

  /** Null unless a handle is mappable. */
  private volatile ServedPages.@Nullable ServedFile served;

  /** The length that the kernel was given. No cached page is padded below it. */
  @GuardedBy("this")
  private long length = UNKNOWN;

  /** The data version of that length, advanced by this mount's own changes. */
  @GuardedBy("this")
  private long version;

  /** The newest data version for which a drop was started. */
  @GuardedBy("this")
  private long droppedVersion;

  /** Whether the file has had more than one handle. */
  volatile boolean isShared;

  /** Whether {@link #cachedEnd} accounts for the pages from before the first handle. */
  volatile boolean knowsPages;

  /** The length that the kernel may have because of lost data, or 0. Each handle saves it. */
  private volatile long staleLength;

  /** The reads that may have overtaken a write. Null until the file is opened for writing. */
  @GuardedBy("this")
  private @Nullable Deque<PageRead> reads;

  /** The kernel has no page that starts at or after this offset. */
  @GuardedBy("this")
  private long cachedEnd;

  /** What {@link #cachedEnd} will be once the drop for a direct write has ended. */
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

  /** What must precede a reply with a file's length. */
  enum Action {
    NONE,
    DROP_PAGES,
    /** Another request has started the drop. */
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
   * A loss has invalidated the kernel's attributes, so the permission check of an open fetches them
   * again. The kernel accepts them if there is no writer that could overlap.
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

  /** Returns whether that was the last mappable handle. */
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

  /** Records that the file had a version after these handles were opened. */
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

  /** Lets all handles read later versions, which the holder of a lock expects. */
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

  /** Whether a reply with these attributes changes the state. */
  synchronized boolean isNews(Attributes now) {
    return length == UNKNOWN
        || now.dataVersion() > version
        || (now.dataVersion() == version && now.length() != length);
  }

  /** Handles a length for the kernel. Optionally an unknown length counts as exceeded. */
  synchronized Action beforeLength(Attributes now, boolean orUnknown) {
    if (!isExtended(now) && !(orUnknown && length == UNKNOWN)) {
      return Action.NONE;
    }
    boolean isFirst = now.dataVersion() > droppedVersion;
    droppedVersion = Math.max(droppedVersion, now.dataVersion());
    return isFirst ? Action.DROP_PAGES : Action.AWAIT_DROP;
  }

  /** Even a known length is raised if the kernel may have discarded its reply. */
  synchronized boolean mustRaise(Attributes now, boolean evenIfKnown) {
    if (length == UNKNOWN) {
      version = Math.max(version, now.dataVersion()); // ignore older replies
    }
    return isExtended(now) || (evenIfKnown && now.dataVersion() >= version);
  }

  /** Records a length that the kernel has, or is about to get. */
  synchronized void onLength(Attributes now) {
    if (now.dataVersion() >= version) {
      version = now.dataVersion();
      length = now.length();
    }
  }

  /** The kernel drops all pages after a reply that changes the length. */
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

  /** Runs an action, which must not block, if another host's change precedes the next commit. */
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

  /** Keeps the length of this handle's content: all opens share the first one's backing file. */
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
   * Whether the kernel might pad the file with zeros if it ends at this offset. It corrects its
   * length at a short read instead only if no write overlaps the read, and such a write may be
   * invisible here, because it waits for the page that is being read.
   */
  boolean wouldPad(long end) {
    return end < staleLength;
  }

  /** Records, also for later workers, that the open handles have lost data up to this offset. */
  synchronized void onDataLost(long end) {
    setStaleLength(Math.max(staleLength, end));
    forEachSaved(FileHandleRecord::markLostData);
  }

  /** The kernel always accepts the length in the reply to a truncate. */
  synchronized void onTruncated() {
    setStaleLength(0);
    allowLaterVersions();
  }

  /** The kernel appends at its own length, and so reveals it. */
  synchronized void onAppended(CachedHandle handle, long kernelLength, long actualLength) {
    FileHandleRecord saved = handle.saved;
    if (staleLength > 0 && saved != null && !saved.hasLostData()) { // or this one may be lost too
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

  /** Whether the kernel has placed an append behind data that has not arrived. */
  synchronized boolean isEarly(long offset, long actualLength) {
    return offset != writtenEnd
        && offset != actualLength
        && offset > (length == UNKNOWN ? actualLength : length);
  }

  /**
   * Waits for the turn of a write to a handle that bypasses the page cache, without O_DIRECT. Since
   * about Linux 6.15, the parts of a large asynchronous write arrive in any order. An append beyond
   * the known length therefore waits for the part before it, but only briefly: the kernel may have
   * missed a truncate instead.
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

  /** Returns whether the pages from this one on must be dropped. Call it after the write. */
  synchronized boolean beforeDrop(long pageStart) {
    cachedEndAfterDrop = Math.min(cachedEnd, pageStart);
    return cachedEnd > pageStart;
  }

  synchronized void endDirectWrite() {
    writingAt = UNKNOWN;
    cachedEnd = cachedEndAfterDrop;
    scheduler.signalAll(this);
  }

  /** Returns the page whose padding a length would expose during a direct write, or UNKNOWN. */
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
