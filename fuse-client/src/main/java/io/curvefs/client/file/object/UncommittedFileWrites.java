package io.curvefs.client.file.object;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.page.BufferPage;
import io.curvefs.client.file.AttributesToCommit;
import io.curvefs.client.file.DirtyDataRetryPolicy;
import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.client.file.DurabilityListener;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.FileWriters;
import io.curvefs.client.file.PageChanges;
import io.curvefs.client.meta.Attributes;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SliceId;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Extent;
import io.curvefs.proto.Inode;
import io.curvefs.proto.MarkPending;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Timestamp;
import io.curvefs.slice.AppendPlacement;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The state machine for the uncommitted writes of one file: its dirty data, its sealed blocks (see
 * {@link BlockState}), and the one request that may be in flight for them. Each method is atomic,
 * and none does I/O: the uploaders ask for work with a {@code begin} method, and report its
 * outcome. No other class locks this one. Thread-safe.
 */
public final class UncommittedFileWrites {
  private static final Logger log = LoggerFactory.getLogger(UncommittedFileWrites.class);

  /**
   * How long a flush waits for its other uploads, to commit them together with the finished ones.
   */
  private static final Duration FLUSH_BATCH_DELAY = Duration.ofSeconds(2);

  /** How long a flush waits for the commit of small journaled data before it sends a mark. */
  private static final Duration INLINE_COMMIT_WAIT = Duration.ofSeconds(2);

  private final ObjectIoContext store;
  private final InodeId inode;
  private final FileExtentCache chunks;

  @GuardedBy("this")
  private final DirtyBlocks active = new DirtyBlocks();

  @GuardedBy("this")
  private final SealedBlockQueue pending = new SealedBlockQueue();

  /** Null unless the file uses write-back. */
  @GuardedBy("this")
  private @Nullable FileJournal journal;

  @GuardedBy("this")
  private boolean bypassesJournal;

  /** Whether a commit or another request is in flight. One at a time keeps them in order. */
  @GuardedBy("this")
  private boolean requestInFlight;

  @GuardedBy("this")
  private final SentMarks marks = new SentMarks();

  @GuardedBy("this")
  private final ConflictState conflicts = new ConflictState();

  /**
   * Whether marks are being sent. They need no order with commits, which may wait for the bucket:
   * the metaserver ignores the mark of a committed block.
   */
  @GuardedBy("this")
  private boolean marking;

  /** The write-through commit that got no response, which is retried before any other. */
  @GuardedBy("this")
  private @Nullable PendingCommit unanswered;

  /**
   * Whether journaled blocks may be committed already. Nothing is committed until that is known.
   */
  @GuardedBy("this")
  private boolean journalInDoubt;

  /**
   * Whether the blocks in doubt are those of an earlier mount. They may have been committed and
   * then truncated, so nothing of the file is served.
   */
  @GuardedBy("this")
  private boolean recovering;

  /** Whether a background flush of aged data is in progress. */
  @GuardedBy("this")
  private boolean flushingOld;

  /** The end offset of the data written since the last commit; 0 if there is none. */
  @GuardedBy("this")
  private long writtenEnd;

  /** The time of the last write, or of the last attribute change attached to it. */
  @GuardedBy("this")
  private Timestamp changed = Timestamp.getDefaultInstance();

  /**
   * The modification time to commit: that of the last write, unless it was set explicitly since.
   */
  @GuardedBy("this")
  private Timestamp mtime = Timestamp.getDefaultInstance();

  /** Non-empty only while there are uncommitted writes. */
  @GuardedBy("this")
  private final AttributesToCommit attributes = new AttributesToCommit();

  /** An upper bound for when the oldest dirty or write-through data was written. */
  @GuardedBy("this")
  private long firstWriteNanos;

  /** Whether any handle has written since the last flush. */
  @GuardedBy("this")
  private boolean writtenSinceFlush;

  @GuardedBy("this")
  private boolean commitQueued;

  @GuardedBy("this")
  private final DirtyDataRetryPolicy retry;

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

  /** Set before any data is accepted or recovered. Until then, readers need not take the lock. */
  private volatile boolean hasHadData;

  /** Whether appended data was ever accepted or recovered. Other files' reads skip its checks. */
  private volatile boolean hasAppended;

  /** The marks that later appends must follow, and the last ones that are known to be over. */
  @GuardedBy("this")
  private List<PendingWrite> predecessors = List.of();

  @GuardedBy("this")
  private List<PendingWrite> endedPredecessors = List.of();

  /** Whether a commit has moved an append, which shows that another mount writes the file too. */
  @GuardedBy("this")
  private boolean hasMovedAppends;

  /** Whether the last write ended with a newline. */
  @GuardedBy("this")
  private boolean endsLine;

  /** Whether other mounts can tell from the data version that this one has been writing. */
  @GuardedBy("this")
  private boolean hasChangedVersion;

  /** The number of accepted writes. */
  @GuardedBy("this")
  private long writes;

  @GuardedBy("this")
  private DurabilityListener durability = DurabilityListener.NONE;

  private volatile FileWriters writers = FileWriters.ALIVE;

  /** Incremented whenever the pending blocks change in a way that readers can see. */
  @GuardedBy("this")
  private long generation;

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

  /** The extents that the pending blocks added to a chunk at one moment. */
  record PendingExtents(List<Extent> extents, long generation) {}

  /**
   * The result of an append to the journal.
   *
   * @param data the caller owns its pages
   * @param isPending false if the block was dropped during the append
   * @param isOldest whether no earlier journaled block is pending
   */
  public record Appended(DirtyBlock data, boolean isPending, boolean isOldest) {}

  /** One caller's wait for the commit of the blocks up to {@code last}. */
  static final class Flush {
    private long last;
    private long failuresBefore;
    private long attemptsBefore;
    private long batchDeadline;
    private long deadline;
  }

  enum FlushStep {
    RETRY_UPLOADS,
    COMMIT,
    DONE
  }

  public UncommittedFileWrites(ObjectIoContext store, InodeId inode, FileExtentCache chunks) {
    this.store = store;
    this.inode = inode;
    this.chunks = chunks;
    this.retry = new DirtyDataRetryPolicy(store.scheduler()::nanoTime);
  }

  synchronized void setDurabilityListener(DurabilityListener listener) {
    durability = listener;
  }

  /** Makes later blocks go through a journal. */
  public synchronized void setJournal(FileJournal fileJournal) {
    journal = fileJournal;
  }

  synchronized void setBypassesJournal(boolean bypasses) {
    bypassesJournal = bypasses;
  }

  /** Whether the file now behaves as on a mount without a journal. */
  public synchronized boolean isWriteThrough() {
    PendingBlock first = pending.first();
    return journal == null || (bypassesJournal && (first == null || first.isWriteThrough()));
  }

  /** See {@link FileIo#journaled}. */
  synchronized BooleanSupplier journaled() {
    long last = pending.lastSequence();
    return () -> hasJournaledUpTo(last) && !hasLostBlocks();
  }

  /** Whether blocks are pending in a journal whose disk has failed. */
  public synchronized boolean hasLostBlocks() {
    return journal != null && journal.isLost() && hasJournaledUpTo(Long.MAX_VALUE);
  }

  private synchronized boolean hasJournaledUpTo(long sequence) {
    PendingBlock first = pending.first();
    return first != null && !first.isWriteThrough() && first.sequence() <= sequence;
  }

  // ---- writing ----

  /** Precedes each write. */
  synchronized void setBasis(WriteBasis basis) {
    conflicts.beforeWrite(basis, !active.isEmpty(), hasUnacknowledged());
  }

  /**
   * Accepts a write, and returns the starts of the dirty blocks to seal now, in order. Returns null
   * instead if the caller must seal all dirty data first.
   *
   * @param file what the write buffer flushes when it is full
   */
  synchronized @Nullable List<Long> write(
      long offset,
      ByteBuffer src,
      int length,
      @Nullable PageChanges changes,
      boolean isAppend,
      Deque<BufferPage> pages,
      long failuresSeen,
      DirtyMemoryLimiter.DirtyFile file)
      throws ErrorCodeException {
    requireNoFailureSince(failuresSeen);
    if (!active.accepts(isAppend)) {
      return null;
    }
    if (isAppend) {
      hasAppended = true;
    }
    hasHadData = true;
    writes++;
    durability.onWritten();
    if (!hasUndurable()) {
      firstWriteNanos = store.scheduler().nanoTime(); // durable data does not count toward the age
    }
    List<Long> due =
        isAppend
            ? active.append(offset, src, length, pages)
            : active.put(offset, src, length, changes, pages);
    endsLine = isAppend && src.get(src.position() - 1) == '\n';
    writtenSinceFlush = true;
    writtenEnd = Math.max(writtenEnd, offset + length);
    changed = store.clock().now();
    mtime = changed;
    store.buffer().written(file);
    return due;
  }

  synchronized List<Long> dirtyBlockStarts() {
    return active.starts();
  }

  /** See {@link FileIo#appendAfter}. */
  synchronized void appendAfter(List<PendingWrite> foreign) {
    predecessors = foreign;
  }

  /** Returns the marks that the next commit must wait for, if it is otherwise ready. */
  synchronized List<PendingWrite> awaitedPredecessors() {
    PendingBlock first = pending.first();
    return first == null
            || !first.is(BlockState.READY)
            || first.predecessors().equals(endedPredecessors)
        ? List.of()
        : first.predecessors();
  }

  synchronized void predecessorsEnded(List<PendingWrite> foreign) {
    endedPredecessors = foreign;
    predecessors = predecessors.equals(foreign) ? List.of() : predecessors;
  }

  /** Returns whether there is dirty data, and one commit can carry it with all pending blocks. */
  synchronized boolean fitsInCommit() {
    return !active.isEmpty() && pending.fitsInCommit(active);
  }

  /**
   * Seals a dirty block, offers it to the journal, and queues it to be committed after the earlier
   * ones. Returns null if it no longer exists.
   */
  synchronized @Nullable PendingBlock seal(long start, SliceId fresh, boolean mayInline) {
    PendingBlock block = active.seal(start, fresh, mayInline && fitsInCommit(), changed);
    if (block == null) {
      return null;
    }
    if (active.isEmpty()) { // an explicitly set mtime applies to all data written so far
      block.setMtime(mtime);
    }
    block.setPredecessors(predecessors);
    conflicts.sealed(block, pending.isEmpty(), active.count());
    if (journal != null && !isWriteThrough()) {
      block.offeredToJournal(
          bypassesJournal || pending.hasWriteThrough()
              ? journal.bypass()
              : journal.append(block, block.content()),
          store.buffer());
    }
    if (block.inline() != null || block.fileEnd() == writtenEnd) {
      store.tails().remember(store, block);
    }
    pending.add(block);
    generation++;
    return block;
  }

  /** Tells the write buffer if the file has no dirty block left. */
  synchronized void untrackIfClean(DirtyMemoryLimiter.DirtyFile file) {
    if (active.isEmpty()) {
      store.buffer().sent(file);
    }
  }

  /** See {@link FileIo#attachToCommit}. */
  synchronized boolean attachToCommit(SetAttributes set) {
    // Journaled blocks may be committed late, so nothing is attached to them.
    PendingBlock last = isWriteThrough() ? pending.lastUnsent() : null;
    if (requestInFlight || (active.isEmpty() && last == null)) {
      return false;
    }
    changed = store.clock().now();
    mtime = set.hasMtime() ? set.getMtime() : mtime;
    if (active.isEmpty() && last != null) {
      last.setMtime(mtime);
    }
    attributes.add(set);
    return true;
  }

  // ---- reading ----

  boolean hasAppended() {
    return hasAppended;
  }

  boolean hasUncommittedAppends() {
    if (!hasAppended) {
      return false;
    }
    synchronized (this) {
      return active.areAppends() || pending.hasAppends();
    }
  }

  /**
   * Returns where the journaled appends end if they may be read before their commit, and otherwise
   * 0. They may if no other appender is known, because those that open the file later follow them.
   */
  synchronized long readableAppendsEnd(Attributes committed) {
    PendingBlock first = pending.first();
    boolean isAlone =
        first != null && !hasMovedAppends && committed.pending().size() == 1 && marks.cover(first);
    return isAlone ? pending.endOfAppendsAt(committed.length()) : 0;
  }

  /** Returns the committed length that the appends assume; 0 if there are other writes. */
  synchronized long appendsStart(long kernelLength) {
    long bytes = pending.appendedBytes() + active.bytes();
    return endWithoutAppends() > 0 ? 0 : Math.max(kernelLength, writtenEnd) - bytes;
  }

  synchronized boolean hasUnacknowledged() {
    return !active.isEmpty() || isUnacknowledged(pending.last());
  }

  synchronized boolean hasSealed() {
    return !pending.isEmpty();
  }

  /** Gives the sealed blocks a moment to be committed. */
  synchronized void awaitCommitBriefly() throws ErrorCodeException {
    long last = pending.lastSequence();
    long deadline = store.scheduler().nanoTime() + INLINE_COMMIT_WAIT.toNanos();
    while (pending.hasUpTo(last) && tryAwaitChange(deadline)) {
      // The uploaders commit them.
    }
  }

  /** Returns where the uncommitted data other than appends ends; 0 if there is none. */
  synchronized long endWithoutAppends() {
    return Math.max(pending.endWithoutAppends(), active.areAppends() ? 0 : active.end());
  }

  List<DirtyBlocks.DirtyDataCopy> copyDirty(long offset, int length) {
    if (!hasHadData) {
      return List.of();
    }
    synchronized (this) {
      return active.copy(offset, length);
    }
  }

  void overlayDirty(long offset, ByteBuffer dst, int dstFrom, int length) {
    if (!hasHadData) {
      return;
    }
    synchronized (this) {
      active.overlay(offset, dst, dstFrom, length);
    }
  }

  PendingExtents pendingExtents(int chunk, boolean withAppends) {
    if (!hasHadData) {
      return new PendingExtents(List.of(), 0);
    }
    synchronized (this) {
      return new PendingExtents(pending.extents(chunk, withAppends), generation);
    }
  }

  boolean isCurrent(PendingExtents extents) {
    if (!hasHadData) {
      return true;
    }
    synchronized (this) {
      return extents.generation == generation;
    }
  }

  /** Returns whether a block with this id still needs to be committed. */
  synchronized boolean isPending(SliceBlockId id) {
    return pending.find(id) != null;
  }

  public synchronized boolean isPending(PendingBlock block) {
    return block.isPending();
  }

  /** Fills dst from a pending block. Returns false if the block is not in memory. */
  boolean readPending(SliceBlockId id, int offset, ByteBuffer dst) {
    if (!hasHadData) {
      return false;
    }
    synchronized (this) {
      PendingBlock block = pending.find(id);
      return block != null && block.read(offset, dst);
    }
  }

  /** Returns whether there is dirty data or a sealed but uncommitted block. */
  public synchronized boolean hasPending() {
    return !active.isEmpty() || !pending.isEmpty();
  }

  /**
   * Returns the end offset and times of the writes since the last commit; null if nothing is
   * uncommitted.
   */
  public @Nullable UncommittedChanges uncommitted() {
    if (!hasHadData) {
      return null;
    }
    synchronized (this) {
      return writtenEnd == 0
          ? null
          : new UncommittedChanges(writtenEnd, mtime, changed, attributes.get());
    }
  }

  /**
   * Returns whether attribute changes are waiting for a commit. Later changes must not overtake
   * them.
   */
  synchronized boolean hasAttributes() {
    return !attributes.isEmpty();
  }

  // ---- uploading from memory ----

  /** Returns the data to upload; null if the block is journaled, dropped or being uploaded. */
  synchronized @Nullable List<ByteBuffer> beginUpload(PendingBlock block) {
    return block.is(BlockState.SEALED) ? block.beginUpload(store.buffer()) : null;
  }

  /** Returns the blocks whose uploads the caller must repeat, with their data. */
  synchronized Map<PendingBlock, List<ByteBuffer>> beginRetries() {
    Map<PendingBlock, List<ByteBuffer>> contents = new LinkedHashMap<>();
    for (PendingBlock block : pending.inState(BlockState.AWAITING_RETRY)) {
      contents.put(block, block.beginUpload(store.buffer()));
    }
    return contents;
  }

  /** An inline block is in the shared cache, so a commit may take it. */
  synchronized void shared(PendingBlock block) {
    block.shared(store.buffer());
    notifyAll();
  }

  /** Returns the block's data, whose pages the caller then owns. */
  synchronized DirtyBlock uploaded(PendingBlock block) {
    block.uploaded();
    generation++;
    notifyAll();
    return block.endSending(store.buffer());
  }

  /** Keeps the block for the next flush. */
  synchronized void uploadFailed(PendingBlock block, Throwable failure) {
    if (!block.isPending()) {
      store.buffer().release(block.endSending(store.buffer()).pages());
      return;
    }
    if (!block.wasRetried() && !retry.isPaused()) {
      log.warn(
          "inode {}: an upload failed and is retried while the file is open: {}",
          inode,
          failure.getMessage());
    }
    retry.failed();
    boolean predatesFlush =
        block.uploadFailed(store.buffer(), DirtyDataRetryPolicy.errorCodeOf(failure));
    if (predatesFlush && DirtyDataRetryPolicy.isRejection(failure)) {
      notifyAll(); // space may have been freed before the flush, which retries the upload
    } else {
      attemptFailed(block, failure);
    }
  }

  // ---- committing ----

  @GuardedBy("this")
  private boolean mayCommit() {
    // A commit whose retry was declined is repeated as a whole, after all its uploads.
    return !requestInFlight
        && !journalInDoubt
        && (unanswered == null || !unanswered.awaitsUploads());
  }

  /** See {@link SealedBlockQueue#isCommitDue}. */
  synchronized boolean isCommitDue(int blocksMin) {
    return mayCommit() && pending.isCommitDue(blocksMin);
  }

  /**
   * Returns whether the caller must queue a background commit. At most one is queued, because all
   * threads may be waiting for a metaserver.
   */
  synchronized boolean tryQueueCommit(int blocksMin) {
    boolean queues = !commitQueued && isCommitDue(blocksMin) && !retry.isPaused();
    commitQueued |= queues;
    return queues;
  }

  /** Starts the queued background commit, and returns whether it has anything to do. */
  synchronized boolean dequeueCommit() {
    commitQueued = false;
    return isCommitDue(1);
  }

  synchronized boolean isNextCommitWriteThrough() {
    PendingBlock first = pending.first();
    return first != null && first.isWriteThrough();
  }

  /** Pauses background work after a failure. */
  synchronized void backOff() {
    retry.failed();
  }

  /** Returns the commit that the caller must send and then report; null if there is none. */
  synchronized @Nullable PendingCommit beginCommit() {
    if (!mayCommit() || !awaitedPredecessors().isEmpty()) {
      return null;
    }
    PendingCommit again = unanswered;
    unanswered = null;
    PendingCommit commit =
        again != null && !again.isDropped() ? again.repeated(attributes.get()) : newCommit();
    requestInFlight = commit != null;
    return commit;
  }

  @GuardedBy("this")
  private @Nullable PendingCommit newCommit() {
    for (PendingBlock block : pending.undurable().toList()) {
      PageChanges.Origin origin = block.origin();
      if (origin != null && origin.isShared()) {
        block.omitUnchanged();
        generation++;
      }
    }
    List<PendingBlock> blocks = pending.committable();
    if (blocks.isEmpty()) {
      return null;
    }
    blocks.forEach(PendingBlock::commitSent);
    PendingCommit commit = PendingCommit.of(inode, blocks, attributes.get(), changed);
    chunks.passGenerationTo(commit.request()::setGeneration);
    return commit;
  }

  /**
   * Returns the data of the commit's inline blocks that were in memory; the caller owns its pages.
   *
   * @param sendsMore whether the caller sends further requests, and then calls {@link #endRequest}
   */
  synchronized Map<PendingBlock, DirtyBlock> committed(
      PendingCommit commit, Attributes after, boolean sendsMore) {
    requestInFlight = sendsMore;
    attributes.committed(commit.attributes());
    boolean hasMoved = AppendPlacement.hasMoved(commit.request(), after.length());
    hasMovedAppends |= hasMoved;
    if (hasMoved) {
      chunks.requireVersion(after.dataVersion());
      chunks.lost();
    } else {
      chunks.committed(after, commit.request().getChunksList());
    }
    conflicts.changedLocally(after.dataVersion());
    hasChangedVersion = true;
    if (commit.request().getRepeated()) {
      chunks.invalidate(); // newer extents may hide those of the first attempt
    }
    Map<PendingBlock, DirtyBlock> carried = new LinkedHashMap<>();
    if (commit.isWriteThrough()) {
      commit.inlineBlocks().forEach(block -> carried.put(block, block.takeWindow()));
    }
    pending.remove(commit.blocks(), BlockState.COMMITTED, store.buffer());
    if (hasMoved && endWithoutAppends() == 0) {
      writtenEnd = after.length() + pending.appendedBytes() + active.bytes();
    }
    onBlocksRemoved();
    return carried;
  }

  /** Another mount has changed the file, so the next commit omits unchanged bytes. */
  synchronized void commitOutdated(PageChanges.Origin condition) {
    condition.markShared();
    endRequest();
  }

  /** Turns the commit's inline blocks into blocks to upload, and returns the journaled ones. */
  synchronized List<PendingBlock> commitDeclined(PendingCommit commit) {
    endRequest();
    List<PendingBlock> declined = commit.inlineBlocks();
    for (PendingBlock block : declined) {
      block.declined(store.buffer());
    }
    if (commit.request().getRepeated()) { // the first attempt is still in doubt
      commit.request().clearInlineBlocks();
      unanswered = commit;
    }
    return commit.isWriteThrough() ? List.of() : declined;
  }

  /** The metaserver has rejected an append for want of a copy, and none could be made. */
  synchronized void commitPostponed(PendingCommit commit, Throwable cause) {
    endRequest();
    if (commit.request().getRepeated() && commit.isWriteThrough()) {
      unanswered = commit; // the first attempt is still in doubt
    }
    retry.failed();
    attemptFailed(commit.blocks().get(0), cause);
  }

  /**
   * Returns whether the blocks are journaled, and so must be {@link #reconciled}. Others are kept
   * for a retry, or dropped.
   *
   * @param refused null after an internal error
   */
  synchronized boolean commitFailed(PendingCommit commit, @Nullable ErrorCodeException refused) {
    endRequest();
    if (!commit.isWriteThrough()) {
      journalInDoubt = true;
      if (refused != null && refused.errorCode() == ErrorCode.ENOENT) {
        // Certain, because a retry of an applied commit gets the first reply.
        commit.blocks().forEach(PendingBlock::commitRejected);
      }
      return true;
    }
    if (commit.isDropped()) {
      return false;
    }
    if (refused == null || DirtyDataRetryPolicy.isPermanent(refused)) {
      log.error(
          "inode {}: a commit failed; uncommitted data is lost: {}",
          inode,
          refused == null ? "internal error" : refused.getMessage());
      dropUndurable();
    } else {
      unanswered = commit;
      retry.failed();
      attemptFailed(commit.blocks().get(0), refused);
    }
    return false;
  }

  /** Lets the next request start. */
  public synchronized void endRequest() {
    requestInFlight = false;
    notifyAll();
  }

  /** Updates the state after blocks were removed from the pending queue. */
  @GuardedBy("this")
  private void onBlocksRemoved() {
    if (pending.isEmpty() && active.isEmpty()) {
      writtenEnd = 0;
      if (attributes.isEmpty()) {
        durability.onDurable();
      }
    } else {
      firstWriteNanos = store.scheduler().nanoTime();
    }
    if (pending.inState(BlockState.AWAITING_RETRY).isEmpty()) {
      retry.reset();
    }
    generation++;
    notifyAll();
  }

  // ---- flushing ----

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

  /** Returns whether any handle has written since the last call. */
  synchronized boolean takeWrittenSinceFlush() {
    boolean written = writtenSinceFlush;
    writtenSinceFlush = false;
    return written;
  }

  /** Returns whether the caller must flush data that has this age or is due for a retry. */
  synchronized boolean tryBeginBackgroundFlush(Duration age) {
    boolean young =
        writtenEnd == 0 || store.scheduler().nanoTime() - firstWriteNanos < age.toNanos();
    boolean due = retry.isDue() || (!young && !retry.isPaused());
    boolean begins = due && !flushingOld && hasUndurable();
    flushingOld |= begins;
    return begins;
  }

  synchronized void endBackgroundFlush() {
    flushingOld = false;
  }

  /** Starts to wait for the commit of all blocks that are sealed now. */
  synchronized Flush beginFlush() {
    pending.undurable().forEach(PendingBlock::flushStarted);
    Flush flush = new Flush();
    flush.last = pending.lastSequence();
    flush.failuresBefore = failures;
    flush.attemptsBefore = attemptsFailed;
    flush.batchDeadline = store.scheduler().nanoTime() + FLUSH_BATCH_DELAY.toNanos();
    flush.deadline = stallDeadline();
    return flush;
  }

  /**
   * Waits until the flush is complete or its caller has work to do.
   *
   * @param progressed whether the last step committed blocks, which restarts the timeout
   */
  synchronized FlushStep awaitFlushStep(Flush flush, boolean progressed) throws ErrorCodeException {
    if (progressed) {
      flush.deadline = stallDeadline();
    }
    while (true) {
      requireNoFailureSince(flush.failuresBefore);
      if (!pending.hasUpTo(flush.last)) {
        return FlushStep.DONE;
      }
      requireNoFailedAttemptSince(flush.attemptsBefore, flush.last);
      if (pending.hasUpTo(flush.last, BlockState.AWAITING_RETRY)) {
        return FlushStep.RETRY_UPLOADS;
      }
      if (!awaitedPredecessors().isEmpty() && flush.deadline - store.scheduler().nanoTime() <= 0) {
        throw new ErrorCodeException(
            ErrorCode.EIO,
            "inode " + inode + " waits for earlier appends that another host has not uploaded");
      }
      if (!mayCommit() || pending.readyPrefix() == 0) {
        flush.deadline = extendedDeadline(flush.deadline);
        awaitChange(flush.deadline);
      } else if (!pending.isPrefixAboutToGrow(flush.last) || !tryAwaitChange(flush.batchDeadline)) {
        return FlushStep.COMMIT;
      }
    }
  }

  /**
   * Returns the deadline for waiting. Uploads share a queue with those of all files, so while this
   * file is queued, the timeout counts from the last completed upload of any file.
   */
  public synchronized long extendedDeadline(long before) {
    PendingBlock first = pending.first();
    if (first == null || first.is(BlockState.READY) || !mayCommit() || hasLostBlocks()) {
      return before;
    }
    long later = before;
    if (first.isWriteThrough()) {
      later = store.buffer().stallDeadline();
    } else if (journal != null && !first.is(BlockState.RETRYING_FROM_JOURNAL)) {
      later = journal.lastUploadNanos() + store.buffer().stallTimeout().toNanos();
    }
    return later - before > 0 ? later : before;
  }

  // ---- write-back ----

  public synchronized Appended appended(PendingBlock block) {
    DirtyBlock data = block.appended(store.buffer());
    generation++;
    notifyAll();
    boolean isOldest = !pending.hasUpTo(block.sequence() - 1, other -> !other.isWriteThrough());
    return new Appended(data, block.isPending(), isOldest);
  }

  /** The caller must then upload the block from memory. */
  public synchronized void appendFailed(PendingBlock block) {
    block.appendFailed(store.buffer());
    generation++;
    notifyAll();
  }

  /**
   * Waits for the appends of all blocks that are sealed now. Returns false if any of them is
   * write-through, and so is not durable yet.
   */
  public synchronized boolean awaitJournaled() throws ErrorCodeException {
    long failuresBefore = failures;
    long deadline = stallDeadline();
    long last = pending.lastSequence();
    while (pending.hasUpTo(last, BlockState.APPENDING)) {
      awaitChange(deadline);
    }
    requireNoFailureSince(failuresBefore);
    return !pending.hasWriteThroughUpTo(last);
  }

  /** Makes the journaled blocks yield to other mounts' changes, as after the end of a session. */
  public synchronized void detachFromSession() {
    pending
        .journaledPrefix()
        .forEach(block -> block.setBasis(new WriteBasis(0, block.basis().version())));
  }

  public synchronized boolean hasUnmarkedBlocks() {
    return !marks.due(pending.journaledPrefix()).isEmpty();
  }

  public synchronized boolean hasMarkedBlocks() {
    PendingBlock first = pending.first();
    return first != null && marks.cover(first);
  }

  /** Returns the blocks that are durable in the journal, oldest first; none while in doubt. */
  public synchronized List<PendingBlock> journaledBlocks() {
    return journalInDoubt ? List.of() : pending.journaledPrefix();
  }

  /**
   * Returns the blocks whose marks would cover all that is durable in the journal. Unless there are
   * none, the caller sends the marks and then calls {@link #endMarking}.
   */
  public synchronized List<PendingBlock> beginMarking() throws ErrorCodeException {
    long last = pending.lastSequence();
    long commitDeadline = store.scheduler().nanoTime() + INLINE_COMMIT_WAIT.toNanos();
    while (pending.hasUpTo(last)
        && pending.isAllInline()
        && predecessors.isEmpty()
        && !marks.due(pending.journaledPrefix()).isEmpty()
        && tryAwaitChange(commitDeadline)) {
      // Their commit needs no upload, and makes the mark unnecessary.
    }
    long deadline = stallDeadline();
    while (marking || recovering) {
      awaitChange(deadline);
    }
    List<PendingBlock> due =
        pending.hasUpTo(last) ? marks.due(pending.journaledPrefix()) : List.of();
    marking = !due.isEmpty();
    return due;
  }

  /**
   * Completes the mark for the blocks up to this one with their length and its condition. Returns
   * false if they must be committed instead.
   */
  public synchronized boolean prepareMark(
      MarkPending.Builder mark, PendingBlock last, boolean isLate) {
    mark.getWriteBuilder()
        .setLength(pending.endUpTo(last.sequence()))
        .setAppended(
            pending.hasOnlyAppends()
                && store.namespace().meta().pendingWrites().hasAppendedMarks());
    mark.getWriteBuilder().setEndsLine(endsLine && mark.getWrite().getAppended());
    for (PendingBlock block : pending.journaledPrefix()) {
      if (!marks.cover(block)) {
        return conflicts.addCondition(mark, block, isLate, hasExpired(block));
      }
    }
    return true;
  }

  /** Returns the journaled blocks, unless they reflect all changes up to a data version. */
  public synchronized List<PendingBlock> blocksToCheck(long version, boolean isLate) {
    boolean isChecked = conflicts.isChecked(version) && !(isLate && isChangedAt(version));
    return isChecked ? List.of() : pending.journaledPrefix();
  }

  /**
   * Takes from the journaled blocks what other mounts have changed since, and returns whether there
   * was anything. If unacknowledged data is given up, the open handles fail.
   */
  @CanIgnoreReturnValue
  public synchronized boolean yieldTo(LaterChanges changes) {
    boolean hasCut = conflicts.cut(changes, pending.journaledPrefix());
    if (conflicts.abandon(changes, pending)) {
      dropUndurable();
    } else if (!hasCut) {
      return false;
    }
    active.closeSlice();
    chunks.requireVersion(changes.version());
    writtenEnd = Math.max(pending.end(), active.end());
    generation++;
    notifyAll();
    return true;
  }

  public synchronized void marked(PendingBlock last, Attributes after) {
    JournalPosition at = last.position();
    marks.add(at.writer(), at.sequence(), after);
    if (after.pending().stream()
        .anyMatch(mark -> mark.getWriter() == at.writer() && mark.getSequence() == at.sequence())) {
      chunks.committed(after, List.of()); // the mark has advanced the data version
      conflicts.changedLocally(after.dataVersion());
    }
  }

  public synchronized void endMarking() {
    marking = false;
    notifyAll();
  }

  /** Returns whether the attributes lack a mark that was set for the oldest pending block. */
  public synchronized boolean hasEndedMark(Attributes file) {
    PendingBlock first = pending.first();
    return first != null && marks.haveEnded(first, file);
  }

  /**
   * Removes and returns the blocks that the file's watermarks cover. Those that are not committed
   * were discarded, or truncated by another mount.
   */
  public synchronized List<PendingBlock> removeCovered(Inode file) {
    List<PendingBlock> covered = pending.journaledPrefix();
    int count = covered.size();
    while (count > 0 && !covered.get(count - 1).position().isCoveredIn(file)) {
      count--;
    }
    covered = covered.subList(0, count);
    if (!covered.isEmpty()) {
      chunks.requireVersion(file.getDataVersion());
      chunks.invalidate();
      truncated(covered);
    } else if (hasEndedMark(Attributes.of(file))) { // false if the inode predates a newer mark
      marks.reset(Attributes.of(file)); // the metadata was restored from a backup
    }
    return covered;
  }

  /**
   * Adopts the marks that an earlier mount has set for the recovered blocks. The caller passes
   * every version of the inode whose watermarks it relies on: a mark that ends later is then
   * noticed.
   */
  public synchronized void adoptMarks(Attributes file) {
    if (recovering) {
      marks.adopt(file);
    }
  }

  public synchronized void uploadFromJournalEnded(PendingBlock block, boolean succeeded) {
    if (succeeded) {
      block.uploaded();
    } else {
      block.uploadFromJournalFailed();
    }
    notifyAll();
  }

  /** Returns the objects of these blocks that no commit references or ever will. */
  public synchronized List<SliceBlockId> deletableObjects(List<PendingBlock> blocks) {
    return blocks.stream().filter(PendingBlock::hasDeletableObject).map(PendingBlock::id).toList();
  }

  /**
   * Returns the attribute changes that the caller must send before it calls {@link #endRequest};
   * null if there are none.
   */
  public synchronized @Nullable UncommittedChanges beginAttributesRequest()
      throws ErrorCodeException {
    if (!attributes.isEmpty()) {
      awaitNoRequest(); // the commit in flight may include them
    }
    if (attributes.isEmpty()) {
      return null;
    }
    requestInFlight = true;
    return new UncommittedChanges(writtenEnd, mtime, changed, attributes.get());
  }

  public synchronized void attributesSent(SetAttributes sent) {
    attributes.committed(sent);
  }

  /**
   * Sets the modification time that the pending blocks give the file. The result completes when
   * that is durable, and is null if the caller must commit the blocks instead.
   */
  public synchronized @Nullable CompletableFuture<Void> setJournaledMtime(Timestamp time)
      throws ErrorCodeException {
    awaitNoRequest();
    List<PendingBlock> blocks = pending.all();
    if (blocks.isEmpty()) {
      return CompletableFuture.completedFuture(null);
    }
    if (journal == null || pending.hasWriteThrough()) {
      return null;
    }
    blocks.forEach(block -> block.setMtime(time));
    mtime = time;
    return journal.appendMtime(blocks.get(blocks.size() - 1).position().sequence(), time);
  }

  /**
   * Returns the blocks that a truncation to zero makes obsolete; the caller sends it and then calls
   * {@link #endRequest}. Returns null if some data is not durable in the journal.
   */
  public synchronized @Nullable List<PendingBlock> beginTruncation() throws ErrorCodeException {
    awaitNoRequest();
    if (hasUndurable() || !pending.inState(BlockState.APPENDING).isEmpty()) {
      return null;
    }
    requestInFlight = true;
    return pending.all();
  }

  public synchronized void truncated(List<PendingBlock> obsolete) {
    pending.remove(obsolete, BlockState.OBSOLETE, store.buffer());
    active.closeSlice();
    writtenEnd = Math.max(pending.end(), active.end());
    onBlocksRemoved();
  }

  /** Adopts the blocks that an earlier mount left in the journal, until they are reconciled. */
  public synchronized void recover(List<PendingBlock> blocks) {
    hasHadData = true;
    for (PendingBlock block : blocks) {
      pending.add(block);
      changed = block.changed();
      mtime = block.mtime();
      if (block.isAppend()) {
        hasAppended = true;
      }
    }
    writtenEnd = pending.end();
    firstWriteNanos = store.scheduler().nanoTime();
    journalInDoubt = true;
    recovering = true;
  }

  /** Waits until it is known which of the blocks that an earlier mount left are committed. */
  void awaitRecovered() throws ErrorCodeException {
    if (!hasHadData) {
      return;
    }
    synchronized (this) {
      long deadline = recovering ? stallDeadline() : 0;
      while (recovering) {
        awaitChange(deadline);
      }
    }
  }

  /** Returns the blocks that are durable in the journal; null unless they are in doubt. */
  public synchronized @Nullable List<PendingBlock> blocksInDoubt() {
    return journalInDoubt
        ? pending.all().stream()
            .filter(block -> !block.isWriteThrough() && !block.is(BlockState.APPENDING))
            .toList()
        : null;
  }

  /**
   * Ends the doubt, and returns the blocks that the caller must upload.
   *
   * @param replacements the same data under new ids, for blocks that must not keep theirs
   */
  public synchronized List<PendingBlock> reconciled(
      List<PendingBlock> committed, Map<PendingBlock, PendingBlock> replacements) {
    pending.remove(committed, BlockState.COMMITTED, store.buffer());
    List<PendingBlock> renamed = pending.replace(replacements, store.buffer());
    renamed.forEach(Objects.requireNonNull(journal)::rename);
    // The upload status of recovered blocks was lost with the earlier mount.
    List<PendingBlock> toUpload = recovering ? pending.inState(BlockState.JOURNALED) : renamed;
    active.closeSlice();
    writtenEnd = Math.max(pending.end(), active.end());
    journalInDoubt = false;
    recovering = false;
    if (committed.stream().anyMatch(PendingBlock::isAppend)) {
      chunks.lost(); // their offsets are unknown
    } else if (!committed.isEmpty()) {
      chunks.invalidate();
    }
    onBlocksRemoved();
    return toUpload;
  }

  // ---- late data; see FileWriters ----

  public void setWriters(FileWriters current) {
    writers = current;
  }

  public FileWriters writers() {
    return writers;
  }

  /** Whether the unacknowledged data is late. The caller must not hold the lock. */
  public boolean isLate() {
    return writers.areDead(oldestSession() != store.namespace().meta().pendingWrites().session());
  }

  private synchronized int oldestSession() {
    PendingBlock first = pending.first();
    return (first != null ? first.basis() : conflicts.dirtyBasis()).session();
  }

  private synchronized boolean isUnacknowledged(@Nullable PendingBlock block) {
    return block != null && !block.isSuperseded() && !marks.cover(block);
  }

  /** Whether a data version may include another mount's change after an unacknowledged write. */
  @GuardedBy("this")
  private boolean isChangedAt(long version) {
    return version > conflicts.ownVersion() && hasUnacknowledged();
  }

  /** Whether a request may have changed the data version without this class's knowledge. */
  synchronized boolean hasOpenRequest() {
    return requestInFlight || marking || unanswered != null || journalInDoubt;
  }

  /** Makes a commit of late data fail if another mount has changed the file, or may be about to. */
  synchronized void setCondition(
      CommitExtents.Builder request, PendingCommit commit, boolean isLate) {
    request.clearIfVersion();
    if (isLate && commit.blocks().stream().anyMatch(this::isUnacknowledged)) {
      boolean hasExpired = commit.blocks().stream().anyMatch(this::hasExpired);
      request.setIfVersion(hasExpired ? -1 : conflicts.ownVersion()); // no file has version -1
    }
  }

  private boolean hasExpired(PendingBlock block) {
    return isUnacknowledged(block)
        && block.isExpiredAppend(store.namespace().meta().pendingWrites().session());
  }

  /**
   * Returns whether the caller must send an empty commit, and then call {@link #endRequest}. While
   * the first appends wait for the store, a dead predecessor's late data would land before them.
   */
  synchronized boolean tryBeginEmptyCommit() {
    boolean begins = flushingOld && hasAppended && !hasChangedVersion && !hasOpenRequest();
    hasChangedVersion |= begins;
    requestInFlight |= begins;
    return begins;
  }

  synchronized void emptyCommitApplied(Attributes after) {
    chunks.committed(after, List.of());
    conflicts.changedLocally(after.dataVersion());
  }

  /** Drops late data that is not durable, if the file has changed. Returns whether it did. */
  synchronized boolean dropLate(long version) {
    boolean drops = hasUndurable() && isChangedAt(version);
    if (drops) {
      dropUndurable();
    }
    return drops;
  }

  // ---- failures ----

  /** How often dirty data was dropped. */
  synchronized long failures() {
    return failures;
  }

  /**
   * Records a failed upload or commit. The block stays pending, and callers waiting for it fail.
   *
   * @return whether it is the oldest block
   */
  @CanIgnoreReturnValue
  public synchronized boolean attemptFailed(PendingBlock block, Throwable cause) {
    block.attemptFailed(++attemptsFailed);
    attemptFailure = String.valueOf(cause.getMessage());
    attemptErrorCode = DirtyDataRetryPolicy.errorCodeOf(cause);
    notifyAll();
    return pending.first() == block;
  }

  /** Makes the callers that wait for any block fail. */
  public synchronized void failWaiters(Throwable cause) {
    PendingBlock first = pending.first();
    if (first != null) {
      attemptFailed(first, cause);
    }
  }

  /** Drops the data that is not durable, because no further flush will be requested. */
  synchronized void abandon(DirtyMemoryLimiter.DirtyFile file) {
    if (hasUndurable()) {
      log.error("inode {}: the last writes could not be uploaded and are lost", inode);
      dropUndurable();
    }
    if (writes > 0) { // a reader's close must not take the limiter's mount-wide lock
      store.buffer().sent(file);
    }
  }

  /** Discards all data, and returns the blocks that were pending. */
  @CanIgnoreReturnValue
  public synchronized List<PendingBlock> fileDeleted() {
    log.debug("inode {} was removed; discarding the data written to it", inode);
    List<PendingBlock> obsolete = pending.all();
    pending.remove(obsolete, BlockState.OBSOLETE, store.buffer());
    journalInDoubt = false;
    recovering = false;
    dropUndurable();
    onBlocksRemoved();
    return obsolete;
  }

  /** Returns whether there is dirty or write-through data, which a failure would lose. */
  @GuardedBy("this")
  private boolean hasUndurable() {
    return !active.isEmpty() || pending.hasWriteThrough();
  }

  /** Drops all data that is not durable. Handles that are open now fail from then on. */
  @GuardedBy("this")
  private void dropUndurable() {
    failures++;
    durability.onDropped();
    pending.remove(pending.writeThroughSuffix(), BlockState.DROPPED, store.buffer());
    retry.reset();
    writtenEnd = pending.end();
    active.release(store.buffer());
    attributes.clear();
    chunks.lost();
    generation++;
    notifyAll();
  }

  // ---- waiting ----

  /** Waits until no request is in flight and no commit of journaled blocks is in doubt. */
  @GuardedBy("this")
  private void awaitNoRequest() throws ErrorCodeException {
    long deadline = stallDeadline();
    long attemptsBefore = attemptsFailed;
    while (requestInFlight || marking || journalInDoubt) {
      if (journalInDoubt) {
        requireNoFailedAttemptSince(attemptsBefore, Long.MAX_VALUE);
      }
      awaitChange(deadline);
    }
  }

  /** Fails if an attempt after the given one has failed for a block up to a sequence number. */
  @GuardedBy("this")
  private void requireNoFailedAttemptSince(long before, long sequence) throws ErrorCodeException {
    if (attemptsFailed > before
        && pending.hasUpTo(sequence, block -> block.hasFailedSince(before))) {
      throw new ErrorCodeException(
          attemptErrorCode, "inode " + inode + " cannot be flushed yet: " + attemptFailure);
    }
  }

  @GuardedBy("this")
  private void requireNoFailureSince(long failuresBefore) throws ErrorCodeException {
    if (failures > failuresBefore) {
      throw FileIo.dataDropped(inode);
    }
  }

  @GuardedBy("this")
  private void awaitChange(long deadline) throws ErrorCodeException {
    if (!tryAwaitChange(deadline)) {
      throw new ErrorCodeException(
          ErrorCode.EIO,
          "writing inode " + inode + " has been stuck for " + store.buffer().stallTimeout());
    }
  }

  /** Waits for a change. Returns false if the deadline has already passed. */
  @GuardedBy("this")
  private boolean tryAwaitChange(long until) throws ErrorCodeException {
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
  private long stallDeadline() {
    return store.scheduler().nanoTime() + store.buffer().stallTimeout().toNanos();
  }
}
