package io.curvefs.client.file.object;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.page.BufferPage;
import io.curvefs.client.file.AppendPart;
import io.curvefs.client.file.DirtyDataRetryPolicy;
import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.client.file.DurabilityListener;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.FileWriters;
import io.curvefs.client.file.StrandedWrites;
import io.curvefs.client.file.UnfinishedAppend;
import io.curvefs.client.file.WriteKind;
import io.curvefs.client.file.object.CommitOrder.Request;
import io.curvefs.client.meta.Attributes;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SliceId;
import io.curvefs.proto.FileSpan;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.SetAttributes;
import io.curvefs.slice.FileSpans;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Deque;
import java.util.List;
import java.util.OptionalLong;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Stores the writes to one file from the moment they are accepted until they are committed. This
 * class accepts writes, seals them into blocks, and drops them after a failure. Thread-safe.
 *
 * <p>The rest of the state is divided among parts that share one {@link FileWriteLock}. {@link
 * WriteOverlay} stores the data that readers see. {@link CommitOrder} tracks the request in flight,
 * and {@link CommitPlanner} chooses the next commit. If the file uses a journal, {@link
 * JournaledWrites} tracks its pending marks.
 *
 * <p>Each method is atomic. Code that holds the lock does no I/O, and calls no class that can call
 * back. Instead, an uploader obtains work from a method such as {@link CommitPlanner#beginCommit},
 * does the I/O without the lock, and then reports the outcome.
 */
public final class UncommittedFileWrites {
  private static final Logger log = LoggerFactory.getLogger(UncommittedFileWrites.class);

  /** How long a flush waits for the commit of small journaled data before it sends a mark. */
  static final Duration INLINE_COMMIT_WAIT = Duration.ofSeconds(2);

  /** How long a request for the file's length waits for a commit of appends. */
  private static final Duration APPEND_COMMIT_WAIT = Duration.ofSeconds(1);

  /**
   * How much longer rewritten data stays dirty. That makes 30 s, as Linux allows all dirty data.
   */
  private static final Duration REWRITE_DELAY = Duration.ofSeconds(25);

  private final ObjectIoContext store;
  private final InodeId inode;
  private final FileExtentCache chunks;
  private final WriteOverlay overlay;
  private final DirtyBlocks active;
  private final SealedBlockQueue pending;
  final FileWriteLock lock;
  final CommitOrder order;
  final ConflictState conflicts = new ConflictState();
  final DirtyDataRetryPolicy retry;
  private final UnfinishedAppend unfinished;

  /** The write-back state of the file. It is null unless the file uses write-back. */
  @GuardedBy("lock")
  private @Nullable JournaledWrites journaled;

  @GuardedBy("lock")
  private boolean bypassesJournal;

  /** Whether a background flush of aged data is in progress. */
  @GuardedBy("lock")
  private boolean flushingOld;

  /** An upper bound for when the oldest dirty or write-through data was written. */
  @GuardedBy("lock")
  private long firstWriteNanos;

  /** Whether any handle has written since the last flush. */
  @GuardedBy("lock")
  private boolean writtenSinceFlush;

  /**
   * Whether this mount has advanced the file's data version, from which other mounts can detect
   * that it is writing.
   */
  @GuardedBy("lock")
  private boolean hasChangedVersion;

  /** The number of accepted writes. */
  @GuardedBy("lock")
  private long writes;

  @GuardedBy("lock")
  private DurabilityListener durability = DurabilityListener.NONE;

  private volatile FileWriters writers = FileWriters.ALIVE;

  public UncommittedFileWrites(ObjectIoContext store, InodeId inode, FileExtentCache chunks) {
    this.store = store;
    this.inode = inode;
    this.chunks = chunks;
    this.lock = new FileWriteLock(store, inode);
    this.overlay = new WriteOverlay(store, lock);
    this.active = overlay.active;
    this.pending = overlay.pending;
    this.order = new CommitOrder(lock);
    this.unfinished = new UnfinishedAppend(store.state(), store.scheduler());
    this.retry = new DirtyDataRetryPolicy(store.scheduler()::nanoTime);
  }

  public WriteOverlay overlay() {
    return overlay;
  }

  /** Starts to track the served data, and returns whether this call has done so. */
  boolean tryTrackServed() {
    synchronized (lock) {
      if (overlay.served.isTracked()) {
        return false;
      }
      overlay.trackServed();
      return true;
    }
  }

  void stopTrackingServed() {
    synchronized (lock) {
      overlay.served.setTracked(false);
      overlay.checksums().remove(0, Long.MAX_VALUE);
    }
  }

  /** See {@link UnfinishedAppend#setAppending}. */
  void setAppending(boolean isAppending) {
    unfinished.setAppending(isAppending);
  }

  void setDurabilityListener(DurabilityListener listener) {
    synchronized (lock) {
      durability = listener;
    }
  }

  /** Makes later blocks go through a journal. */
  public JournaledWrites setJournal(FileJournal fileJournal) {
    synchronized (lock) {
      journaled = new JournaledWrites(store, inode, chunks, this, fileJournal);
      return journaled;
    }
  }

  void setBypassesJournal(boolean bypasses) {
    synchronized (lock) {
      bypassesJournal = bypasses;
    }
  }

  /** Whether the file now behaves as on a mount without a journal. */
  public boolean isWriteThrough() {
    synchronized (lock) {
      PendingBlock first = pending.first();
      return journaled == null || (bypassesJournal && (first == null || first.isWriteThrough()));
    }
  }

  /** See {@link FileIo#journaled}. */
  BooleanSupplier journaled() {
    synchronized (lock) {
      long last = pending.lastSequence();
      return () -> hasJournaledUpTo(last) && !hasLostBlocks();
    }
  }

  /** Whether blocks are pending in a journal whose disk has failed. */
  public boolean hasLostBlocks() {
    synchronized (lock) {
      return journaled != null && journaled.journal.isLost() && hasJournaledUpTo(Long.MAX_VALUE);
    }
  }

  private boolean hasJournaledUpTo(long sequence) {
    synchronized (lock) {
      PendingBlock first = pending.first();
      return first != null && !first.isWriteThrough() && first.sequence() <= sequence;
    }
  }

  // ---- writing ----

  /**
   * Records the session and data version at which the next write is accepted. It must be called
   * before each write.
   */
  void setBasis(WriteBasis basis) {
    synchronized (lock) {
      // A commit of this mount may have ended since the caller looked up the version.
      long version = Math.max(basis.version(), chunks.version());
      conflicts.beforeWrite(
          new WriteBasis(basis.session(), version), !active.isEmpty(), hasUnacknowledged());
    }
  }

  /**
   * Accepts a write, and returns the starts of the dirty blocks to seal now, in order. Returns null
   * without accepting it if the caller must seal all dirty data first, as when an append follows a
   * write at a fixed offset.
   *
   * @param file the callback through which the write buffer flushes this file when it is full
   */
  @Nullable List<Long> write(
      long offset,
      ByteBuffer src,
      int length,
      WriteKind kind,
      @Nullable AppendPart append,
      Deque<BufferPage> pages,
      long failuresSeen,
      DirtyMemoryLimiter.DirtyFile file)
      throws ErrorCodeException {
    synchronized (lock) {
      lock.requireNoFailureSince(failuresSeen);
      if (!active.accepts(append != null)) {
        return null;
      }

      writes++;
      durability.onWritten();
      if (!overlay.hasUndurable()) {
        firstWriteNanos =
            store.scheduler().nanoTime(); // durable data does not count toward the age
      }
      if (active.hasOpenPart()) {
        lock.notifyAll();
      }
      List<Long> due = overlay.write(offset, src, length, kind, append, pages);
      if (active.hasOpenPart()) {
        unfinished.onAccepted();
      }
      writtenSinceFlush = true;
      store.buffer().written(file);
      return due;
    }
  }

  /**
   * Returns the starts of the dirty blocks that have all data written so far. If that ends in a
   * part of an append, it first waits for the rest.
   */
  List<Long> awaitDirtyBlocks() throws ErrorCodeException {
    synchronized (lock) {
      active.closeAppends();
      long before = writes;
      long deadline = lock.stallDeadline();
      while (writes == before && active.hasOpenPart()) {
        if (unfinished.mustWait() && deadline - store.scheduler().nanoTime() > 0) {
          var unused = lock.tryAwaitChange(unfinished.nextCheckNanos());
        } else {
          endOpenPart();
        }
      }
      return active.takeStarts();
    }
  }

  /** Like {@link #awaitDirtyBlocks}, but omits a block instead of waiting for it. */
  List<Long> finishedDirtyBlocks() {
    synchronized (lock) {
      if (!unfinished.isRecent()) {
        endOpenPart();
      }
      return active.takeStarts();
    }
  }

  /** See {@link FileIo#onWritesReturned}. */
  void endOpenPart() {
    synchronized (lock) {
      if (active.hasOpenPart()) {
        active.endOpenPart();
        lock.notifyAll();
      }
    }
  }

  /** See {@link FileIo#withAllAppends}. */
  void awaitAppendCommit(long committedLength) throws ErrorCodeException {
    synchronized (lock) {
      PendingBlock first = pending.first();
      if (first == null || !first.isAppend() || first.fileStart() == committedLength) {
        return;
      }
      long deadline = store.scheduler().nanoTime() + APPEND_COMMIT_WAIT.toNanos();
      while (first.isPending()
          && first.wasSent()
          && order.isBusy()
          && lock.tryAwaitChange(deadline)) {
        // The reply has the length.
      }
    }
  }

  /** See {@link FileIo#appendAfter}. */
  void appendAfter(List<PendingWrite> foreign) {
    synchronized (lock) {
      order.appendAfter(foreign);
    }
  }

  /**
   * Seals a dirty block, offers it to the journal, and queues it to be committed after the earlier
   * ones. Returns null if it no longer exists.
   */
  @Nullable PendingBlock seal(long start, SliceId fresh, boolean mayInline) {
    synchronized (lock) {
      return overlay.seal(start, fresh, mayInline, this::prepare);
    }
  }

  private void prepare(PendingBlock block) {
    synchronized (lock) {
      block.setPredecessors(order.predecessors());
      conflicts.sealed(block, pending.isEmpty(), active.count());
      if (journaled != null && !isWriteThrough()) {
        block.setIncludedVersion(CommitBases.of(List.of(block)).includedVersion(overlay.served()));
        journaled.offer(block, bypassesJournal);
      }
    }
  }

  /**
   * Removes the file from the write buffer's list of dirty files, if it has no dirty block left.
   */
  void untrackIfClean(DirtyMemoryLimiter.DirtyFile file) {
    synchronized (lock) {
      if (active.isEmpty()) {
        store.buffer().sent(file);
      }
    }
  }

  /** See {@link FileIo#attachToCommit}. */
  boolean attachToCommit(SetAttributes set) {
    synchronized (lock) {
      // Journaled blocks may be committed late, so nothing is attached to them.
      PendingBlock last = isWriteThrough() ? pending.lastUnsent() : null;
      if (order.isBusy() || (active.isEmpty() && last == null)) {
        return false;
      }
      overlay.attach(set);
      return true;
    }
  }

  // ---- acknowledged and unacknowledged data ----

  /**
   * Returns the offset at which the journaled appends end if they may be read before their commit,
   * and otherwise 0. They may be read if they are marked and no other appender is known. Their
   * provisional offsets can then be trusted, because a mount that opens the file later commits its
   * appends after them.
   */
  long readableAppendsEnd(Attributes committed) {
    synchronized (lock) {
      boolean isAlone =
          !overlay.hasMovedAppends() && committed.pending().size() == 1 && hasMarkedBlocks();
      return isAlone ? pending.endOfAppendsAt(committed.length()) : 0;
    }
  }

  public boolean hasMarkedBlocks() {
    synchronized (lock) {
      PendingBlock first = pending.first();
      return first != null && journaled != null && journaled.isMarked(first);
    }
  }

  boolean hasUnacknowledged() {
    synchronized (lock) {
      return !active.isEmpty() || isUnacknowledged(pending.last());
    }
  }

  boolean isUnacknowledged(@Nullable PendingBlock block) {
    synchronized (lock) {
      return block != null
          && !block.isSuperseded()
          && (journaled == null || !journaled.isMarked(block));
    }
  }

  /** Waits up to {@link #INLINE_COMMIT_WAIT} for the sealed blocks to be committed. */
  void awaitCommitBriefly() throws ErrorCodeException {
    synchronized (lock) {
      long last = pending.lastSequence();
      long deadline = store.scheduler().nanoTime() + INLINE_COMMIT_WAIT.toNanos();
      while (pending.hasUpTo(last) && lock.tryAwaitChange(deadline)) {
        // The uploaders commit them.
      }
    }
  }

  /** Waits until it is known which of the blocks that an earlier mount left are committed. */
  void awaitRecovered() throws ErrorCodeException {
    if (!overlay.hasHadData()) {
      return;
    }
    synchronized (lock) {
      long deadline = order.isRecovering() ? lock.stallDeadline() : 0;
      while (order.isRecovering()) {
        lock.awaitChange(deadline);
      }
    }
  }

  // ---- flushing ----

  long writes() {
    synchronized (lock) {
      return writes;
    }
  }

  /**
   * Records a successful flush.
   *
   * @param writesBefore {@link #writes} when it started
   */
  void onFlushed(long writesBefore) {
    synchronized (lock) {
      if (writes == writesBefore) {
        durability.onDurable();
      }
    }
  }

  /** See {@link DirtyBlocks#onFlushRequested}. */
  void onFlushRequested() {
    synchronized (lock) {
      active.onFlushRequested();
    }
  }

  /** Returns whether any handle has written since the last call. */
  boolean takeWrittenSinceFlush() {
    synchronized (lock) {
      boolean written = writtenSinceFlush;
      writtenSinceFlush = false;
      return written;
    }
  }

  /**
   * Starts a background flush if data has reached the given age or is due for a retry. If it
   * returns true, the caller must flush the file and then call {@link #endBackgroundFlush}.
   */
  boolean tryBeginBackgroundFlush(Duration age) {
    synchronized (lock) {
      long now = store.scheduler().nanoTime();
      boolean young =
          active.rewriteAgeNanos(now) < age.toNanos() + REWRITE_DELAY.toNanos()
              && (now - firstWriteNanos < age.toNanos() || awaitsMoreRewrites());
      boolean due = retry.isDue() || (!young && !retry.isPaused());
      boolean begins = due && !flushingOld && overlay.hasUndurable();
      flushingOld |= begins;
      return begins;
    }
  }

  /** The first commit is never postponed, because it protects the file from late data. */
  @GuardedBy("lock")
  private boolean awaitsMoreRewrites() {
    return hasChangedVersion && !pending.hasWriteThrough() && active.areMostlyRewritten();
  }

  void endBackgroundFlush() {
    synchronized (lock) {
      flushingOld = false;
    }
  }

  /**
   * Returns the deadline of a wait for this file's blocks, extended if uploads are making progress.
   * All files share one upload queue. While this file is queued, the timeout therefore counts from
   * the last completed upload of any file. For example, the fsync of a small file does not time out
   * just because a large file is ahead of it.
   */
  public long extendedDeadline(long before) {
    synchronized (lock) {
      PendingBlock first = pending.first();
      if (first == null || first.is(BlockState.READY) || !order.mayCommit() || hasLostBlocks()) {
        return before;
      }
      long later = before;
      if (first.isWriteThrough()) {
        later = store.buffer().stallDeadline();
      } else if (journaled != null && !first.is(BlockState.RETRYING_FROM_JOURNAL)) {
        later = journaled.journal.lastUploadNanos() + store.buffer().stallTimeout().toNanos();
      }
      return later - before > 0 ? later : before;
    }
  }

  void onCommitted(Attributes after) {
    synchronized (lock) {
      conflicts.changedLocally(after);
      hasChangedVersion = true;
    }
  }

  /** Updates the state after blocks were removed from the pending queue. */
  void onBlocksRemoved() {
    synchronized (lock) {
      if (overlay.hasPending()) {
        firstWriteNanos = store.scheduler().nanoTime();
      } else if (overlay.attributes.isEmpty()) {
        durability.onDurable();
      }
      if (pending.inState(BlockState.AWAITING_RETRY).isEmpty()) {
        retry.reset();
      }
    }
  }

  // ---- late data; see FileWriters ----

  public void setWriters(FileWriters current) {
    writers = current;
  }

  public FileWriters writers() {
    return writers;
  }

  /**
   * Returns whether the unacknowledged data is late, which means that the programs that wrote it
   * are dead. The caller must not hold the lock.
   */
  public boolean isLate() {
    return writers.areDead(hasLostSession());
  }

  /** Returns whether the oldest uncommitted data was written before the mount's current session. */
  boolean hasLostSession() {
    return oldestBasis().session() != store.meta().pendingWrites().session();
  }

  private WriteBasis oldestBasis() {
    synchronized (lock) {
      PendingBlock first = pending.first();
      return first != null ? first.basis() : conflicts.dirtyBasis();
    }
  }

  /**
   * Returns the writes that a lost session has left, or null if there are none. Journaled blocks
   * are not among them, because their commit carries their origin.
   */
  @Nullable StrandedWrites stranded() {
    synchronized (lock) {
      PendingBlock first = pending.first();
      if (!hasLostSession() || !(first != null ? first.isWriteThrough() : isWriteThrough())) {
        return null;
      }
      FileSpans spans = new FileSpans();
      active.forEachRange(spans::add);
      for (PendingBlock block : pending.all()) {
        if (!block.isAppend()) {
          block.extents().forEach(extent -> spans.add(FileSpans.of(block.chunk(), extent)));
        }
      }
      WriteBasis basis = oldestBasis();
      List<FileSpan> written = spans.toList();
      return written.isEmpty()
          ? null
          : new StrandedWrites(basis.session(), conflicts.untouchedVersion(basis), written);
    }
  }

  /** Returns the stranded writes, unless they have been compared up to a data version. */
  @Nullable StrandedWrites strandedBefore(long version) {
    StrandedWrites stranded = stranded();
    return stranded != null && stranded.version() < version ? stranded : null;
  }

  /** Whether an open request keeps {@link #strandedBefore} from being compared. */
  boolean hasStrandedRequestBefore(long version) {
    synchronized (lock) {
      return hasOpenRequest() && strandedBefore(version) != null;
    }
  }

  /** Waits for the end of such requests, but sends none. */
  void awaitStrandedRequestsBefore(long version) throws ErrorCodeException {
    synchronized (lock) {
      long deadline = lock.stallDeadline();
      while (hasStrandedRequestBefore(version)) {
        lock.awaitChange(deadline);
      }
    }
  }

  /**
   * Records the result of {@link StrandedWrites#versionIfUntouched}, and returns whether the data
   * was dropped. A request in between may have been the change, so the result is then ignored.
   */
  boolean onCompared(StrandedWrites compared, OptionalLong untouchedVersion) {
    synchronized (lock) {
      untouchedVersion.ifPresent(conflicts::onUntouched);
      StrandedWrites now = untouchedVersion.isPresent() || hasOpenRequest() ? null : stranded();
      boolean drops = now != null && now.version() == compared.version();
      if (drops) {
        dropUndurable();
      }
      return drops;
    }
  }

  /**
   * Returns whether the unacknowledged data may have to be dropped if it is late. That is the case
   * if the given data version may include a later change by another mount. It is also the case if
   * the data includes expired appends, which must not count toward the length from which a
   * restarted job resumes. The caller holds the lock.
   */
  boolean isOutdatedAt(long version) {
    return hasUnacknowledged() && (version > conflicts.ownVersion() || hasExpiredAppends());
  }

  private boolean hasExpiredAppends() {
    int session = store.meta().pendingWrites().session();
    return (active.areAppends() && conflicts.dirtyBasis().session() != session)
        || pending.hasUpTo(pending.lastSequence(), this::hasExpired);
  }

  boolean hasExpired(PendingBlock block) {
    return isUnacknowledged(block) && block.isExpiredAppend(store.meta().pendingWrites().session());
  }

  boolean hasOpenRequest() {
    synchronized (lock) {
      return order.hasOpenRequest();
    }
  }

  /**
   * Returns a ticket if the caller must send an empty commit, which only advances the data version.
   * That is needed while this mount's first appends are waiting for the object store. For example,
   * if a job was killed on another host and continues here, its late data would otherwise find the
   * file unchanged, and be committed before the new appends.
   */
  CommitOrder.@Nullable Ticket tryBeginEmptyCommit() {
    synchronized (lock) {
      boolean begins =
          flushingOld && overlay.hasAppended() && !hasChangedVersion && !hasOpenRequest();
      hasChangedVersion |= begins;
      return begins ? order.begin(Request.COMMIT) : null;
    }
  }

  void emptyCommitApplied(Attributes after) {
    synchronized (lock) {
      chunks.committed(after, List.of());
      overlay.served.onChangedLocally(after);
      onCommitted(after);
    }
  }

  /** Drops late data that is not durable, if it is outdated. Returns whether it did. */
  boolean dropLate(long version) {
    synchronized (lock) {
      boolean drops = overlay.hasUndurable() && isOutdatedAt(version);
      if (drops) {
        dropUndurable();
      }
      return drops;
    }
  }

  // ---- failures ----

  /** How often dirty data was dropped. */
  long failures() {
    return lock.failures();
  }

  /** Drops the data that is not durable, because no further flush will be requested. */
  void abandon(DirtyMemoryLimiter.DirtyFile file) {
    synchronized (lock) {
      if (overlay.hasUndurable()) {
        log.error("inode {}: the last writes could not be uploaded and are lost", inode);
        dropUndurable();
      }
      if (writes > 0) { // a reader's close must not take the limiter's mount-wide lock
        store.buffer().sent(file);
      }
    }
  }

  /** Discards all data, and returns the blocks that were pending. */
  @CanIgnoreReturnValue
  public List<PendingBlock> fileDeleted() {
    synchronized (lock) {
      log.debug("inode {} was removed; discarding the data written to it", inode);
      List<PendingBlock> obsolete = pending.all();
      overlay.remove(obsolete, BlockState.OBSOLETE);
      order.endDoubt();
      dropUndurable();
      onBlocksRemoved();
      return obsolete;
    }
  }

  /** Drops all data that is not durable. Handles that are open now fail from then on. */
  void dropUndurable() {
    synchronized (lock) {
      lock.dataDropped();
      durability.onDropped();
      overlay.dropUndurable();
      retry.reset();
      chunks.lost();
    }
  }
}
