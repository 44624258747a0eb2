package io.curvefs.client.pagecache;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.state.FileHandleRecord;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.time.Scheduler;
import java.io.InterruptedIOException;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.PriorityQueue;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.Semaphore;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * An open file: its handles, its mappings, and its {@link KernelFileState} with the locks that the
 * state's events and actions need. Thread-safe.
 */
final class CachedFile {
  final InodeId inode;

  /**
   * Held while the kernel's length is being raised, so that a notification with an old length
   * cannot arrive after the reply to a later truncate. Writes must not take it, because they may
   * hold the lock of the page that the notification is waiting for.
   */
  final Semaphore notifying;

  /** Held during a {@linkplain Kernel#resetLength reset} of the kernel's length. */
  final Semaphore resetting;

  @GuardedBy("this")
  private final KernelFileState state;

  private final MappedWriteCommitter mappedWrites;
  final RunningWrite runningWrite;

  /** The offsets of the direct writes that wait for their turn. */
  @GuardedBy("this")
  private final Queue<Long> waitingWrites = new PriorityQueue<>(1);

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

  /** Whether any handle is {@link #mappable}, for readers without the lock. */
  private volatile boolean mayBeMapped;

  private final Scheduler scheduler;

  /** The handle whose content the kernel reads from a backing file, until the last close. */
  private volatile @Nullable CachedHandle passthrough;

  CachedFile(InodeId inode, Scheduler scheduler, int pageBytes) {
    this.inode = inode;
    this.notifying = scheduler.newSemaphore(1, true);
    this.resetting = scheduler.newSemaphore(1, true);
    this.state = new KernelFileState(pageBytes);
    this.scheduler = scheduler;
    this.runningWrite = new RunningWrite(scheduler);
    this.mappedWrites =
        new MappedWriteCommitter(scheduler::nanoTime, scheduler.newSemaphore(1, true));
  }

  /** Applies an event or a query to the state. Actions are left to {@link KernelActionExecutor}. */
  synchronized <T> T withState(Function<KernelFileState, T> event) {
    return event.apply(state);
  }

  /** Applies an event that requires no action. */
  synchronized void record(Consumer<KernelFileState> event) {
    event.accept(state);
  }

  // ---- handles ----

  synchronized void onOpened(CachedHandle handle, boolean isInherited) {
    FileHandleRecord saved = handle.saved;
    if (saved != null && isInherited) {
      state.onHandleInherited(saved.staleLength());
    } else if (saved != null && state.staleLength() > 0) {
      if (!hasWriter()) {
        state.onOpenWithoutWriter();
      }
      saveStaleLength();
      saved.setStaleLength(state.staleLength());
    }
    state.onHandleAdded(handle.isWritable(), handles.isEmpty());
    handles.add(handle);
  }

  /** Removes a handle, and returns whether it was the last mappable one. */
  synchronized boolean onReleased(CachedHandle handle) {
    handles.remove(handle);
    unverified.remove(handle);
    if (!mappable.remove(handle) || !mappable.isEmpty()) {
      return false;
    }
    mayBeMapped = false;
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

  // ---- versions ----

  synchronized void changedLocally(long previous, long dataVersion) {
    state.onChangedLocally(previous, dataVersion);
    for (CachedHandle handle : mappable) {
      FileHandleRecord saved = handle.saved;
      if (saved != null && previous > 0 && saved.pagesVersion() >= previous) {
        saved.advancePagesVersion(dataVersion); // no other mount's change lies in between
      }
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

  /** See {@link KernelFileState#wouldPad}. */
  synchronized boolean wouldPad(long end) {
    return state.wouldPad(end);
  }

  /** Records, also for later workers, that the open handles have lost data up to this offset. */
  synchronized void onDataLost(long end) {
    state.onDataLost(end);
    saveStaleLength();
    forEachSaved(FileHandleRecord::markLostData);
  }

  synchronized void onTruncated() {
    state.onTruncated();
    saveStaleLength();
    allowLaterVersions();
  }

  synchronized void onAppended(CachedHandle handle, long kernelLength, long actualLength) {
    FileHandleRecord saved = handle.saved;
    // An append through a handle that has lost data is ignored, because it may be lost too.
    if (state.staleLength() > 0 && saved != null && !saved.hasLostData()) {
      state.onAppendAfterLoss(kernelLength, actualLength);
      saveStaleLength();
    }
  }

  /**
   * Saves the stale length in each handle's record, so that it survives a restart of the worker.
   */
  @GuardedBy("this")
  private void saveStaleLength() {
    long staleLength = state.staleLength();
    forEachSaved(saved -> saved.setStaleLength(staleLength));
  }

  @GuardedBy("this")
  private void forEachSaved(Consumer<FileHandleRecord> change) {
    handles.stream().map(handle -> handle.saved).filter(Objects::nonNull).forEach(change);
  }

  // ---- direct writes ----

  /**
   * Waits until a write to a direct handle may start. This applies to appends with O_DIRECT, and to
   * handles that bypass the page cache without it. Their writes run one at a time, in the order of
   * their offsets.
   *
   * <p>The parts of a large write arrive in any order with O_DIRECT, and since about Linux 6.15
   * also if it is asynchronous. For example, the second MiB of an append may arrive before the
   * first. An append that starts beyond the known length therefore waits for the part before it.
   * That wait is short, because the gap may instead come from a truncate that the kernel has
   * missed.
   *
   * @param actualLength the file's length for an append, otherwise the offset
   */
  synchronized void beginDirectWrite(KernelWrite write, long actualLength)
      throws InterruptedIOException {
    long left = BriefWait.MAX.toNanos();
    waitingWrites.add(write.offset());
    try {
      while (followsWrite(write) || (left > 0 && state.isEarly(write.offset(), actualLength))) {
        boolean follows = followsWrite(write);
        long began = scheduler.nanoTime();
        scheduler.waitOn(this, follows ? Long.MAX_VALUE : left);
        left = follows ? BriefWait.MAX.toNanos() : left - (scheduler.nanoTime() - began);
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      scheduler.signalAll(this);
      throw new InterruptedIOException("interrupted while an earlier write was in progress");
    } finally {
      waitingWrites.remove(write.offset());
    }
    state.onDirectWrite(write.offset(), write.appends());
  }

  @GuardedBy("this")
  private boolean followsWrite(KernelWrite write) {
    return state.isWritingDirectly() || waitingWrites.element() < write.offset();
  }

  synchronized void endDirectWrite() {
    state.onDirectWriteEnded();
    scheduler.signalAll(this);
  }

  // ---- mappings ----

  synchronized void onMappable(CachedHandle handle) {
    mappable.add(handle);
    mayBeMapped = true;
  }

  synchronized boolean isMappable(CachedHandle handle) {
    return mappable.contains(handle);
  }

  boolean mayBeMapped() {
    return mayBeMapped;
  }

  MappedWriteCommitter mappedWrites() {
    return mappedWrites;
  }
}
