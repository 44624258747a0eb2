package io.curvefs.client.file.object;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.file.AttributesToCommit;
import io.curvefs.client.file.DirtyDataRetryPolicy;
import io.curvefs.client.file.DurabilityListener;
import io.curvefs.client.file.FileIo;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SliceId;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Timestamp;
import io.curvefs.slice.InlineBlocks;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * The uncommitted writes of one file. Its monitor is the file's lock: hold it to access the fields,
 * never hold it during a request, and notify waiters after a change.
 */
public final class UncommittedFileWrites {
  private final ObjectIoContext store;
  private final InodeId inode;
  private final FileExtentCache chunks;

  @GuardedBy("this")
  public final DirtyBlocks active = new DirtyBlocks();

  @GuardedBy("this")
  public final SealedBlockQueue pending = new SealedBlockQueue();

  /** The slice that the next block may continue; null if there is none. */
  @GuardedBy("this")
  public @Nullable OpenSlice openSlice;

  @GuardedBy("this")
  public boolean committing;

  /** Whether a background flush of aged data is in progress. */
  @GuardedBy("this")
  boolean flushingOld;

  /** The end offset of the data written since the last commit; 0 if there is none. */
  @GuardedBy("this")
  public long writtenEnd;

  /** The time of the last write, or of the last attribute change attached to it. */
  @GuardedBy("this")
  public Timestamp changed = Timestamp.getDefaultInstance();

  /**
   * The modification time to commit: that of the last write, unless it was set explicitly since.
   */
  @GuardedBy("this")
  public Timestamp mtime = Timestamp.getDefaultInstance();

  /** Non-empty only while there are uncommitted writes. */
  @GuardedBy("this")
  public final AttributesToCommit attributes = new AttributesToCommit();

  /** An upper bound for when the oldest dirty or write-through data was written. */
  @GuardedBy("this")
  public long firstWriteNanos;

  /** Whether any handle has written since the last flush. */
  @GuardedBy("this")
  boolean writtenSinceFlush;

  @GuardedBy("this")
  public boolean commitQueued;

  @GuardedBy("this")
  final DirtyDataRetryPolicy retry;

  /** The number of upload and commit attempts that failed and will be retried. */
  @GuardedBy("this")
  private long attemptsFailed;

  /** The error of the last failed attempt. */
  @GuardedBy("this")
  private String attemptFailure = "";

  @GuardedBy("this")
  private ErrorCode attemptErrorCode = ErrorCode.EIO;

  /** How often dirty data was dropped. */
  @GuardedBy("this")
  private long failures;

  /** The number of accepted writes. */
  @GuardedBy("this")
  private long writes;

  @GuardedBy("this")
  private DurabilityListener durability = DurabilityListener.NONE;

  /** Incremented whenever the pending blocks change in a way that readers can see. */
  @GuardedBy("this")
  public long generation;

  /**
   * A slice that so far has only full blocks, the last of which ends at file offset {@code
   * fileEnd}.
   */
  public record OpenSlice(SliceId id, int length, long fileEnd) {}

  /**
   * The effect of uncommitted writes on the attributes.
   *
   * @param end the file offset where they end
   * @param mtime the modification time to commit
   * @param changed the time of the last write or attribute change
   * @param attributes the attributes that were set
   */
  public record UncommittedChanges(
      long end, Timestamp mtime, Timestamp changed, SetAttributes attributes) {}

  public UncommittedFileWrites(ObjectIoContext store, InodeId inode, FileExtentCache chunks) {
    this.store = store;
    this.inode = inode;
    this.chunks = chunks;
    this.retry = new DirtyDataRetryPolicy(store.scheduler()::nanoTime);
  }

  synchronized void setDurabilityListener(DurabilityListener listener) {
    durability = listener;
  }

  /** Records that a write is being accepted. */
  @GuardedBy("this")
  void onWrite() {
    writes++;
    durability.onWritten();
  }

  synchronized long writes() {
    return writes;
  }

  /**
   * Records a successful flush.
   *
   * @param writesBefore {@link #writes} when it started
   */
  synchronized void onFlushed(long writesBefore) {
    if (writes == writesBefore) {
      durability.onDurable();
    }
  }

  /** Drops all data that is not durable. Handles that are open now fail from then on. */
  @GuardedBy("this")
  public void dropUndurable() {
    failures++;
    durability.onDropped();
    pending.awaitingRetry().forEach(block -> store.buffer().release(endUpload(block).pages()));
    for (PendingBlock block : pending.queue) {
      if (block.inline != null && block.uploaded && block.isWriteThrough()) {
        store.buffer().release(block.takeWindow().pages());
      }
    }
    pending.dropWriteThrough();
    retry.reset();
    openSlice = null;
    writtenEnd = pending.end();
    active.release(store.buffer());
    attributes.clear();
    chunks.lost();
    generation++;
    notifyAll();
  }

  /**
   * Ends a block's upload from memory, after success or when it is dropped. The caller takes
   * ownership of its pages.
   */
  @GuardedBy("this")
  DirtyBlock endUpload(PendingBlock block) {
    DirtyBlock window = block.takeWindow();
    block.awaitsRetry = false;
    store.buffer().retried(block.retried ? window.pages().size() : 0);
    store.buffer().sendCompleted(window.pages().size());
    return window;
  }

  /** Records a failed upload or commit. The block stays dirty, and callers waiting for it fail. */
  @GuardedBy("this")
  public void attemptFailed(PendingBlock block, Throwable cause) {
    block.failedAttempt = ++attemptsFailed;
    attemptFailure = String.valueOf(cause.getMessage());
    attemptErrorCode = DirtyDataRetryPolicy.errorCodeOf(cause);
    notifyAll();
  }

  public synchronized long attemptsFailed() {
    return attemptsFailed;
  }

  /**
   * Fails if an attempt for an awaited block has failed.
   *
   * @param before {@link #attemptsFailed} when the caller started waiting
   * @param sequence the sequence number of the last awaited block
   */
  @GuardedBy("this")
  public void requireNoFailedAttemptSince(long before, long sequence) throws ErrorCodeException {
    if (attemptsFailed > before
        && pending.queue.stream()
            .anyMatch(block -> block.sequence <= sequence && block.failedAttempt > before)) {
      throw new ErrorCodeException(
          attemptErrorCode, "inode " + inode + " cannot be flushed yet: " + attemptFailure);
    }
  }

  /** Returns whether there is dirty or write-through data, which a failure would lose. */
  @GuardedBy("this")
  public boolean hasUndurable() {
    return !active.isEmpty() || pending.hasWriteThrough();
  }

  /** Returns whether there is dirty data, and one commit can carry it with all pending blocks. */
  synchronized boolean fitsInCommit() {
    if (active.isEmpty()) {
      return false;
    }
    long bytes = 0;
    for (PendingBlock block : pending.queue) {
      if (block.inline == null) {
        return false;
      }
      bytes += block.id.length();
    }
    List<Long> dirty = active.numbers();
    for (long number : dirty) {
      bytes += Objects.requireNonNull(active.find(number)).dirtyBytes();
    }
    return bytes <= InlineBlocks.COMMIT_BYTES_MAX
        && pending.queue.size() + dirty.size() <= InlineBlocks.COMMIT_BLOCKS_MAX;
  }

  /** Updates the state after blocks were removed from the pending queue. */
  @GuardedBy("this")
  public void onBlocksRemoved() {
    if (pending.isEmpty() && active.isEmpty()) {
      writtenEnd = 0;
      if (attributes.isEmpty()) {
        durability.onDurable();
      }
    } else {
      firstWriteNanos = store.scheduler().nanoTime();
    }
    if (pending.awaitingRetry().isEmpty()) {
      retry.reset();
    }
    generation++;
    notifyAll();
  }

  @GuardedBy("this")
  public void requireNoFailureSince(long failuresBefore) throws ErrorCodeException {
    if (failures > failuresBefore) {
      throw FileIo.dataDropped(inode);
    }
  }

  @GuardedBy("this")
  public void awaitChange(long deadline) throws ErrorCodeException {
    if (!tryAwaitChange(deadline)) {

      throw new ErrorCodeException(
          ErrorCode.EIO,
          "writing inode " + inode + " has been stuck for " + store.buffer().stallTimeout());
    }
  }

  /** Waits for a change. Returns false if the deadline has already passed. */
  @GuardedBy("this")
  public boolean tryAwaitChange(long until) throws ErrorCodeException {
    long left = until - store.scheduler().nanoTime();
    if (left <= 0) {
      return false;
    }
    try {
      store.scheduler().waitOn(this, left);
      return true;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new ErrorCodeException(ErrorCode.EINTR);
    }
  }

  /** Returns the deadline for a wait that starts now. */
  public long stallDeadline() {
    return store.scheduler().nanoTime() + store.buffer().stallTimeout().toNanos();
  }

  /** Returns whether there is dirty data or a sealed but uncommitted block. */
  synchronized boolean hasPending() {
    return !active.isEmpty() || !pending.isEmpty();
  }

  /**
   * Returns the end offset and times of the writes since the last commit; null if nothing is
   * uncommitted.
   */
  public synchronized @Nullable UncommittedChanges uncommitted() {
    return writtenEnd == 0
        ? null
        : new UncommittedChanges(writtenEnd, mtime, changed, attributes.get());
  }

  /**
   * Returns whether attribute changes are waiting for a commit. Later changes must not overtake
   * them.
   */
  synchronized boolean hasAttributes() {
    return !attributes.isEmpty();
  }

  /**
   * Returns a lower bound for the sequence number of the block that will receive the next write.
   */
  synchronized long nextSequence() {
    return pending.lastSequence() + 1;
  }

  /** How often dirty data was dropped. */
  public synchronized long failures() {
    return failures;
  }
}
