package io.curvefs.client.file.writeback;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.file.DirtyDataRetryPolicy;
import io.curvefs.client.file.FileAttributeView;
import io.curvefs.client.file.object.BlockSink;
import io.curvefs.client.file.object.BlockUploader;
import io.curvefs.client.file.object.CommitPolicy;
import io.curvefs.client.file.object.DirtyBlock;
import io.curvefs.client.file.object.FileExtentCache;
import io.curvefs.client.file.object.ObjectIoContext;
import io.curvefs.client.file.object.PendingBlock;
import io.curvefs.client.file.object.UncommittedFileWrites;
import io.curvefs.client.file.writeback.journal.Journal;
import io.curvefs.client.file.writeback.journal.StagedBlock;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SliceId;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.InlineBlock;
import io.curvefs.proto.SetAttributes;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The write-back journal in front of the bucket, for one file. A block that the journal takes is
 * durable once that says so, is uploaded from there, and committed late: with all that was written
 * until the file was closed. What it does not take goes through to the bucket. When it is unknown
 * whether a commit from the journal was carried out, that is found out before the next.
 * Write-through uploads and all commit requests are delegated to a {@link BlockUploader}, for which
 * this is the policy. Thread-safe; the file's lock is never held over a request.
 *
 * <p>A change of the modification time is journaled. One of the mode or owner is not: if it
 * precedes the journaling, it reaches the metaserver before close or fsync returns.
 */
final class JournaledBlockUploader
    implements BlockSink, CommitPolicy, JournalUploadQueue.BlockOwner {
  private static final Logger log = LoggerFactory.getLogger(JournaledBlockUploader.class);

  /**
   * Number of uploaded blocks at which a file that is still being written is committed, making part
   * of it visible.
   */
  private static final int OPEN_BLOCKS = 1_000;

  final ObjectIoContext store;
  final InodeId inode;
  final UncommittedFileWrites state;
  final BlockUploader bucket;
  private final FileExtentCache chunks;
  private final JournalUploadQueue uploads;
  private final Journal journal;
  private final JournaledSetattr changes;
  private final Consumer<InodeId> drained;

  /** The same blocks as {@link UncommittedFileWrites#pending}. */
  @GuardedBy("state")
  final JournaledBlockQueue staged;

  /**
   * Whether a commit of journaled blocks is in doubt. Nothing else is committed until it is
   * resolved.
   */
  @GuardedBy("state")
  boolean commitInDoubt;

  /**
   * Whether blocks left by an earlier mount are unresolved. They may have been committed and then
   * truncated, so nothing of the file is served until then.
   */
  @GuardedBy("state")
  private boolean recovering;

  /** The last turn for which a commit was sent, and which other mounts may therefore see. */
  @GuardedBy("state")
  private long visibleTurn;

  /** {@link #visibleTurn} before the last commit was sent. */
  @GuardedBy("state")
  private long previousVisibleTurn;

  /**
   * Whether the file was extended ahead of its pending data, so that other mounts see zeros there.
   */
  @GuardedBy("state")
  private boolean lengthened;

  /**
   * @param drained notified when the file may have nothing left to commit
   */
  JournaledBlockUploader(
      ObjectIoContext store,
      InodeId inode,
      FileExtentCache chunks,
      UncommittedFileWrites state,
      JournalUploadQueue uploads,
      Consumer<InodeId> drained) {
    this.store = store;
    this.inode = inode;
    this.chunks = chunks;
    this.state = state;
    this.bucket = new BlockUploader(store, inode, chunks, state, this);
    this.uploads = uploads;
    this.journal = uploads.journal();
    this.drained = drained;
    this.staged = new JournaledBlockQueue(state.pending);
    this.changes = new JournaledSetattr(this, journal);
  }

  // ---- appending to the journal, or bypassing it ----

  @Override
  public void enqueue(PendingBlock block) {
    synchronized (state) {
      stage(block, block.requireWindow());
      bucket.enqueue(block);
    }
  }

  /** Appends the block to the journal, if the journal accepts it. */
  @GuardedBy("state")
  private void stage(PendingBlock block, DirtyBlock window) {
    BlockJournalState entry = BlockJournalState.of(block);
    entry.writer = journal.writerId();
    OptionalLong sequence =
        staged.mayAppendToJournal()
            ? journal.append(
                new Journal.NewBlock(
                    inode,
                    block.id,
                    block.chunk,
                    block.extents,
                    block.fileEnd,
                    block.mtime,
                    chunks.born()),
                window.content(),
                failure -> journaled(block, failure))
            : OptionalLong.empty();
    entry.mark = sequence.orElse(journal.lastAccepted());
    if (sequence.isPresent()) {
      entry.sequence = sequence.getAsLong();
      block.pageChanges = null; // the journal has fixed the extents
      store.buffer().sending(window.pages().size());
    }
  }

  /** Handles the completion of an append. Runs on the journal's thread and must not block. */
  private void journaled(PendingBlock block, @Nullable IOException failure) {
    DirtyBlock window;
    boolean wanted;
    boolean fromMemory;
    boolean first;
    InlineBlock inline;
    synchronized (state) {
      BlockJournalState entry = BlockJournalState.of(block);
      window = block.requireWindow();
      wanted = state.pending.contains(block);
      first = staged.hasNoneBefore(entry.sequence);
      inline = block.inline;
      fromMemory = failure != null && wanted && !entry.dispatched;
      if (failure == null || !wanted) {
        block.window = null;
      }
      if (failure == null) {
        entry.durable = true;
      } else {
        entry.sequence = 0; // fall back to uploading from memory
        entry.dispatched |= fromMemory;
      }
      state.generation++;
      state.notifyAll();
    }
    store.buffer().sendCompleted(window.pages().size());
    if (failure == null || !wanted) {
      bucket.cacheOrRelease(block, window, wanted);
    }
    if (failure == null && wanted && inline != null) {
      store
          .cache()
          .share(block.id, List.of(ByteBuffer.wrap(inline.getData().toByteArray())))
          .thenRun(() -> uploadedFromJournal(block, true));
    } else if (failure == null && wanted) {
      uploads.add(this, block);
    } else if (failure == null && first) {
      uploads.done(inode, BlockJournalState.of(block).sequence);
    } else if (fromMemory) {
      bucket.send(block);
    }
  }

  /** Uploads a block from memory, unless it is in the journal. */
  @Override
  public void send(PendingBlock block) {
    boolean fromMemory;
    synchronized (state) {
      fromMemory = block.isWriteThrough() && !BlockJournalState.of(block).dispatched;
      BlockJournalState.of(block).dispatched |= fromMemory;
    }
    if (fromMemory) {
      bucket.send(block);
    }
  }

  @Override
  public void throttle() {
    uploads.throttle();
  }

  @Override
  public void awaitDurable() throws IOException {
    changes.sendAttributes(); // overlaps with the journal write
    long failuresBefore = state.failures();
    long stuckAt = state.stallDeadline();
    boolean goesThrough;
    synchronized (state) {
      long last = state.pending.lastSequence();
      while (staged.hasNonDurable(last)) {
        state.awaitChange(stuckAt);
      }
      state.requireNoFailureSince(failuresBefore);
      goesThrough = state.pending.hasWriteThrough(last);
    }
    if (goesThrough || !journal.isCrashSafe(inode)) {
      awaitCommitted();
    }
  }

  // ---- from the journal to the bucket ----

  @Override
  public boolean isWanted(PendingBlock block) {
    synchronized (state) {
      return state.pending.contains(block);
    }
  }

  @Override
  public void uploadedFromJournal(PendingBlock block, boolean good) {
    boolean unwanted;
    boolean commitDue;
    synchronized (state) {
      block.uploaded |= good;
      if (good) {
        block.failedAttempt = 0;
      }
      unwanted = good && isDeletable(block);
      // A failed block holds up the blocks after it, but not those before it.
      BlockJournalState.of(block).uploadFailed = !good;
      commitDue = good ? bucket.isCommitDue() : bucket.isCommitDue(1);
      state.notifyAll();
    }
    if (unwanted) {
      delete(List.of(block.id));
    }
    if (commitDue) {
      bucket.scheduleCommit();
    }
  }

  @Override
  public void uploadFailed(PendingBlock block, Throwable cause) {
    boolean isFirst;
    synchronized (state) {
      state.attemptFailed(block, cause);
      isFirst = state.pending.queue.peekFirst() == block;
    }
    // A removed file must not wait in the journal for space. One block per file checks for that.
    if (isFirst && DirtyDataRetryPolicy.errorCodeOf(cause) != ErrorCode.EIO) {
      checkFileExists();
    }
  }

  @Override
  public void checkFileExists() {
    store.background().execute(this::dropIfDeleted);
  }

  private void dropIfDeleted() {
    try {
      store.namespace().freshAttributes(inode);
    } catch (ErrorCodeException e) {
      if (e.errorCode() == ErrorCode.ENOENT) {
        onFileDeleted();
      }
    }
  }

  /** The caller holds the file's lock. */
  private static boolean isDeletable(PendingBlock block) {
    return block.uploaded && block.inline == null && BlockJournalState.of(block).mayDeleteObject();
  }

  /** Deletes objects that will never be referenced, in the background. */
  private void delete(List<SliceBlockId> unwanted) {
    if (!unwanted.isEmpty()) {
      store.background().execute(() -> deleteNow(unwanted));
    }
  }

  private void deleteNow(List<SliceBlockId> unwanted) {
    try {
      store.objects().delete(unwanted.stream().map(store::key).toList());
    } catch (IOException e) {
      log.warn("{} unreferenced objects remain in the bucket: {}", unwanted.size(), e.getMessage());
    }
  }

  // ---- commit scheduling ----

  @Override
  @GuardedBy("state")
  public boolean isInDoubt() {
    return commitInDoubt;
  }

  @Override
  @GuardedBy("state")
  public boolean isCommitDue(boolean enoughUploaded) {
    boolean enough = enoughUploaded || staged.isFullyUploaded();
    return staged.uploadedUpToClose() > 0 || (enough && mayCommitPartially());
  }

  /**
   * Whether part of the pending data may become visible. Not for a closed file in the journal:
   * other mounts see either its old content or all of the new.
   */
  @GuardedBy("state")
  private boolean mayCommitPartially() {
    return state.pending.hasWriteThrough()
        || (!staged.hasClosed()
            && (state.pending.uploadedPrefix() >= OPEN_BLOCKS
                || journal.isHalfFull()
                || journal.isDeleted()
                || uploads.isLate(staged.oldestWriteTime())));
  }

  @Override
  @GuardedBy("state")
  public int blocksMax() {
    int closed = staged.uploadedUpToClose();
    return closed > 0 ? closed : Integer.MAX_VALUE;
  }

  @Override
  @GuardedBy("state")
  public void prepare(List<PendingBlock> blocks, CommitExtents.Builder request) {
    PendingBlock last = blocks.get(blocks.size() - 1);
    blocks.forEach(block -> BlockJournalState.of(block).commitsSent++);
    previousVisibleTurn = visibleTurn;
    visibleTurn = Math.max(visibleTurn, last.sequence);
    boolean late = !last.isWriteThrough() && state.attributes.isEmpty();
    request
        .setChanged(late ? last.changed : state.changed) // applications have seen this ctime
        .addAllStaged(JournaledBlockQueue.marks(blocks));
  }

  @Override
  @GuardedBy("state")
  public void committedUpTo(PendingBlock last) {
    visibleTurn = Math.max(visibleTurn, last.sequence);
    lengthened &= !BlockJournalState.of(last).lastBeforeClose;
  }

  @Override
  public void onDeclined(List<PendingBlock> blocks) {
    synchronized (state) {
      if (blocks.contains(state.pending.queue.peekFirst())) { // so no later commit was sent
        visibleTurn = previousVisibleTurn;
        state.notifyAll();
      }
    }
    blocks.forEach(block -> uploads.add(this, block));
  }

  @Override
  public void onCommitted(List<PendingBlock> blocks) {
    notifyDone(BlockJournalState.of(blocks.get(blocks.size() - 1)).sequence);
  }

  /**
   * Notifies the uploader and the drain listener of progress.
   *
   * @param done the sequence number of the last committed block, or 0 if there is none
   */
  private void notifyDone(long done) {
    if (done != 0) {
      uploads.done(inode, done);
    }
    drained.accept(inode);
  }

  @Override
  public void awaitCommitted() throws IOException {
    uploads.prioritize(this);
    try {
      bucket.awaitCommitted();
    } finally {
      uploads.deprioritize(this);
    }
  }

  @Override
  @GuardedBy("state")
  public long stallDeadline(long before) {
    return staged.isHeadQueuedForUpload()
        ? uploads.lastUploadNanos() + store.buffer().stallTimeout().toNanos()
        : before;
  }

  /** Waits until no commit is in flight or in doubt. */
  @GuardedBy("state")
  void awaitNotCommitting() throws ErrorCodeException {
    long stuckAt = state.stallDeadline();
    long attemptsBefore = state.attemptsFailed();
    while (state.committing || commitInDoubt) {
      if (commitInDoubt) {
        state.requireNoFailedAttemptSince(attemptsBefore, Long.MAX_VALUE);
      }
      state.awaitChange(stuckAt);
    }
  }

  // ---- closes and other changes, ordered with journaled writes ----

  /**
   * Handles a close, so that other mounts see either the old file or the complete new one. If they
   * already see part of the written data, or zeros in its place, waits until all of it is visible.
   * Stops waiting at the upload deadline, because the data is durable.
   */
  @Override
  public void close(long since) throws IOException {
    long last;
    boolean partlyVisible;
    synchronized (state) {
      last = state.pending.lastSequence();
      partlyVisible = visibleTurn >= since; // the commit that this close starts is complete
      staged.close();
    }
    scheduleCommitIfDue();
    synchronized (state) {
      while (((partlyVisible && visibleTurn >= since) || lengthened)
          && state.pending.hasUpTo(last)
          && state.tryAwaitChange(uploads.lateAt(staged.oldestWriteTime()))) {
        // Recheck the condition.
      }
    }
  }

  @Override
  public void abandon() {
    synchronized (state) {
      bucket.abandon();
      staged.close();
    }
  }

  @Override
  public void beforeExtend() {
    synchronized (state) {
      lengthened = true;
    }
  }

  /** Journaled blocks may be committed late, so attribute changes are never attached to them. */
  @Override
  public boolean defersCommits() {
    return true;
  }

  @Override
  public boolean attachToCommit(SetAttributes.Builder set) {
    return bucket.attachToCommit(set);
  }

  @Override
  public void scheduleCommitIfDue() {
    bucket.scheduleCommitIfDue();
  }

  @Override
  public Optional<Attributes> change(
      SetAttributes.Builder set, FileAttributeView.AttributeSource action) throws IOException {
    return changes.change(set, action);
  }

  /** Removes the given blocks after the metaserver has truncated the file to zero length. */
  @GuardedBy("state")
  void onTruncatedToZero(List<PendingBlock> dropped) {
    dropped.forEach(block -> BlockJournalState.of(block).dropped = true);
    state.pending.removeAll(dropped);
    state.openSlice = null;
    lengthened = false;
    visibleTurn = 0;
    state.writtenEnd = Math.max(state.pending.end(), state.active.end());
    state.onBlocksRemoved();
  }

  @Override
  public void onFileDeleted() {
    List<PendingBlock> dropped;
    synchronized (state) {
      dropped = state.pending.all();
      dropped.forEach(block -> BlockJournalState.of(block).dropped = true);
      state.pending.removeAll(dropped.stream().filter(block -> !block.isWriteThrough()).toList());
      commitInDoubt = false;
      recovering = false;
      bucket.onFileDeleted();
    }
    reportIfFromEarlierSession(dropped);
    dropFromJournal(dropped);
  }

  /**
   * Reports blocks whose file may have been lost instead of removed, and keeps a copy if it may
   * have been lost in a recovery. Every recovery ends all sessions.
   */
  private void reportIfFromEarlierSession(List<PendingBlock> dropped) {
    MetaClient meta = store.namespace().meta();
    if (dropped.isEmpty() || meta.isCurrentSessionOf(new SliceId(dropped.get(0).id.slice()))) {
      return;
    }
    if (meta.fileSystem().getHasEarlierHistory()) {
      journal.setAsideWithoutFile(dropped.stream().map(block -> block.id).toList());
    } else {
      log.warn(
          "write-back: inode {} no longer exists, so its {} bytes in {} are discarded",
          inode,
          dropped.stream().mapToLong(block -> block.id.length()).sum(),
          journal.name());
    }
  }

  /**
   * Removes blocks that are no longer pending from the journal, and deletes the objects that no
   * commit can have referenced.
   */
  void dropFromJournal(List<PendingBlock> dropped) {
    List<SliceBlockId> uploaded;
    long upTo;
    synchronized (state) {
      uploaded =
          dropped.stream()
              .filter(JournaledBlockUploader::isDeletable)
              .map(block -> block.id)
              .toList();
      upTo =
          dropped.stream().mapToLong(block -> BlockJournalState.of(block).sequence).max().orElse(0);
    }
    delete(uploaded);
    notifyDone(upTo);
  }

  // ---- recovery of failed commits and of an earlier mount's blocks ----

  /**
   * Adopts the blocks that an earlier mount left in the journal. {@link #reconcile} then resumes
   * their upload.
   */
  void recover(List<StagedBlock> blocks) {
    synchronized (state) {
      for (StagedBlock block : blocks) {
        PendingBlock pending = JournaledBlockQueue.of(block);
        pending.sent = true; // a commit may have been sent
        BlockJournalState.of(pending).commitsSent = 1;
        state.pending.add(pending);
        chunks.setBorn(block.generation());
        state.changed = block.staged();
        state.mtime = block.mtime();
      }
      state.writtenEnd = state.pending.end();
      state.firstWriteNanos = store.scheduler().nanoTime();
      commitInDoubt = true;
      recovering = true;
      staged.close();
    }
  }

  @Override
  public void awaitRecovered() throws ErrorCodeException {
    long stuckAt = state.stallDeadline();
    synchronized (state) {
      while (recovering) {
        state.awaitChange(stuckAt);
      }
    }
  }

  @Override
  @GuardedBy("state")
  public void notCommitted(@Nullable ErrorCodeException refused) {
    commitInDoubt = true;
    if (refused == null) {
      uploads.reconcileLater(this::reconcile); // internal error; do not stay in doubt forever
    }
  }

  @Override
  public void onCommitRejected(List<PendingBlock> blocks, ErrorCodeException refused)
      throws ErrorCodeException {
    if (blocks.get(0).isWriteThrough()) {
      throw refused;
    }
    if (refused.errorCode() == ErrorCode.ENOENT) { // a retry of an applied commit gets its reply
      synchronized (state) {
        blocks.forEach(block -> BlockJournalState.of(block).commitsSent--);
      }
    }
    handleCommitFailure(refused);
  }

  private void handleCommitFailure(ErrorCodeException refused) {
    if (refused.errorCode() == ErrorCode.ENOENT) {
      onFileDeleted();
      return;
    }
    // CHANGED: already committed, as reconciliation will find
    if (refused.errorCode() != ErrorCode.CHANGED) {
      uploads.commitFailed(inode, refused);
      synchronized (state) {
        PendingBlock first = state.pending.queue.peekFirst();
        if (first != null && refused.errorCode() != ErrorCode.SESSION_EXPIRED) {
          state.attemptFailed(first, refused);
        }
      }
    }
    uploads.reconcileLater(this::reconcile);
  }

  /**
   * Determines which journaled blocks are committed. Blocks that remain in doubt get new ids: the
   * old objects can be neither committed (they may be garbage-collected) nor deleted (a commit may
   * still be in flight).
   */
  void reconcile() {
    List<PendingBlock> blocks;
    boolean recovered;
    synchronized (state) {
      if (!commitInDoubt) {
        return;
      }
      blocks =
          state.pending.all().stream()
              .filter(block -> BlockJournalState.of(block).durable)
              .toList();
      recovered = recovering;
    }
    boolean known = false;
    try {
      CommitReconciler.CommitOutcome outcome =
          CommitReconciler.of(store.namespace(), inode, blocks);
      int committed = outcome.committed();
      Map<PendingBlock, @Nullable PendingBlock> replacements =
          CommitReconciler.replacements(blocks, outcome, store.sliceIds());
      applyReconciliation(
          replacements,
          committed == 0 ? 0 : BlockJournalState.of(blocks.get(committed - 1)).sequence);
      known = true;
      for (PendingBlock block : recovered ? blocks : List.<PendingBlock>of()) {
        if (!replacements.containsKey(block)) {
          uploads.add(this, block); // the upload status was lost with the previous mount
        }
      }
    } catch (ErrorCodeException e) {
      known = true;
      handleCommitFailure(e);
    } finally {
      if (!known) {
        uploads.reconcileLater(this::reconcile); // internal error; do not stay in doubt forever
      }
    }
  }

  void applyReconciliation(Map<PendingBlock, @Nullable PendingBlock> replacements, long done) {
    synchronized (state) {
      staged.replace(replacements);
      state.openSlice = null;
      commitInDoubt = false;
      recovering = false;
      Set<PendingBlock> still = new HashSet<>(state.pending.all());
      for (PendingBlock block : replacements.values()) {
        if (block != null && still.contains(block)) {
          journal.rename(BlockJournalState.of(block).sequence, block.id, block.extents);
        }
      }
      if (done != 0) {
        chunks.invalidate();
        replacements.forEach(
            (before, after) -> {
              if (after == null) {
                committedUpTo(before);
              }
            });
      }
      state.onBlocksRemoved();
    }
    for (PendingBlock block : replacements.values()) {
      if (block != null) {
        uploads.add(this, block);
      }
    }
    notifyDone(done);
    scheduleCommitIfDue();
  }
}
