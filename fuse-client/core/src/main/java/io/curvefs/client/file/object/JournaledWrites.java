package io.curvefs.client.file.object;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.file.object.CommitOrder.Request;
import io.curvefs.client.file.object.CommitOrder.Turn;
import io.curvefs.client.file.object.WriteOverlay.UncommittedChanges;
import io.curvefs.client.meta.Attributes;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Inode;
import io.curvefs.proto.MarkPending;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Timestamp;
import io.curvefs.slice.FileSpans;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * The part of one file's {@link UncommittedFileWrites} that exists only with a write-back journal:
 * marks, conflicts with other mounts, and recovery. Each public method is atomic under the file's
 * lock, and none does I/O.
 */
public final class JournaledWrites {
  /** Keeps a mark well below a metaserver's request size limit. */
  private static final int MARKED_APPENDS_MAX = 500_000;

  private final UncommittedFileWrites file;
  private final ObjectIoContext store;
  private final InodeId inode;
  private final FileExtentCache chunks;
  private final FileWriteLock lock;
  private final WriteOverlay overlay;
  private final SealedBlockQueue pending;
  private final CommitOrder order;
  private final ConflictState conflicts;
  private final SentMarks marks = new SentMarks();
  final FileJournal journal;

  @GuardedBy("lock")
  private long marksSet;

  /**
   * The result of an append to the journal.
   *
   * @param data the block's data, whose pages the caller now owns
   * @param isPending false if the block was dropped during the append
   * @param isOldest whether no earlier journaled block is pending
   */
  public record Appended(DirtyBlock data, boolean isPending, boolean isOldest) {}

  JournaledWrites(
      ObjectIoContext store,
      InodeId inode,
      FileExtentCache chunks,
      UncommittedFileWrites file,
      FileJournal journal) {
    this.file = file;
    this.store = store;
    this.inode = inode;
    this.chunks = chunks;
    this.lock = file.lock;
    this.overlay = file.overlay();
    this.pending = overlay.pending;
    this.order = file.order;
    this.conflicts = file.conflicts;
    this.journal = journal;
  }

  // ---- for the holder of the lock ----

  /**
   * Appends a sealed block to the journal. The block bypasses the journal if the caller requests
   * that, or if an earlier pending block has bypassed it.
   */
  void offer(PendingBlock block, boolean bypasses) {
    block.offeredToJournal(
        bypasses || pending.hasWriteThrough()
            ? journal.bypass()
            : journal.append(block, block.content()),
        store.buffer());
  }

  boolean isMarked(PendingBlock block) {
    return marks.cover(block);
  }

  // ---- appending and uploading ----

  public Appended appended(PendingBlock block) {
    synchronized (lock) {
      DirtyBlock data = overlay.appended(block);
      boolean isOldest = !pending.hasUpTo(block.sequence() - 1, other -> !other.isWriteThrough());
      return new Appended(data, block.isPending(), isOldest);
    }
  }

  /** Records that a block could not be journaled. The caller must then upload it from memory. */
  public void appendFailed(PendingBlock block) {
    synchronized (lock) {
      block.appendFailed(store.buffer());

      lock.notifyAll();
    }
  }

  /**
   * Waits for the appends of all blocks that are sealed now. Returns false if any of them is
   * write-through, and so is not durable yet.
   */
  public boolean awaitJournaled() throws ErrorCodeException {
    synchronized (lock) {
      long failuresBefore = lock.failures();
      long deadline = lock.stallDeadline();
      long last = pending.lastSequence();
      while (pending.hasUpTo(last, BlockState.APPENDING)) {
        lock.awaitChange(deadline);
      }
      lock.requireNoFailureSince(failuresBefore);
      return !pending.hasWriteThroughUpTo(last);
    }
  }

  public boolean isPending(PendingBlock block) {
    synchronized (lock) {
      return block.isPending();
    }
  }

  /**
   * Returns the blocks that are durable in the journal, oldest first. The list is empty while a
   * commit is in doubt.
   */
  public List<PendingBlock> journaledBlocks() {
    synchronized (lock) {
      return order.isInDoubt() ? List.of() : pending.journaledPrefix();
    }
  }

  public void uploadFromJournalEnded(PendingBlock block, boolean succeeded) {
    synchronized (lock) {
      if (succeeded) {
        block.uploaded();
      } else {
        block.uploadFromJournalFailed();
      }
      lock.notifyAll();
    }
  }

  /** Returns the objects of these blocks that no commit references or ever will. */
  public List<SliceBlockId> deletableObjects(List<PendingBlock> blocks) {
    synchronized (lock) {
      return blocks.stream()
          .filter(PendingBlock::hasDeletableObject)
          .map(PendingBlock::id)
          .toList();
    }
  }

  /**
   * Records a failed upload, which fails the callers that are waiting for the block. Returns
   * whether it is the file's oldest pending block.
   */
  public boolean uploadFailed(PendingBlock block, Throwable cause) {
    synchronized (lock) {
      lock.attemptFailed(block, cause);
      return pending.first() == block;
    }
  }

  /** Makes the callers that wait for any block fail. */
  public void failWaiters(Throwable cause) {
    synchronized (lock) {
      PendingBlock first = pending.first();
      if (first != null) {
        lock.attemptFailed(first, cause);
      }
    }
  }

  // ---- marks ----

  public boolean hasUnmarkedBlocks() {
    synchronized (lock) {
      return !marks.due(pending.journaledPrefix()).isEmpty();
    }
  }

  /**
   * Returns the last journaled block if the file has unmarked appends. Returns null if it has none,
   * or if they are late and expired, and so are about to be dropped.
   */
  public @Nullable PendingBlock lastIfAppendsAreUnmarked(boolean isLate) {
    synchronized (lock) {
      List<PendingBlock> blocks = pending.journaledPrefix();
      boolean hasAppends =
          blocks.stream().anyMatch(block -> block.isAppend() && file.isUnacknowledged(block));
      return hasAppends && !(isLate && blocks.stream().anyMatch(file::hasExpired))
          ? blocks.get(blocks.size() - 1)
          : null;
    }
  }

  public boolean hasOnlyAppends() {
    synchronized (lock) {
      return pending.hasOnlyAppends();
    }
  }

  /**
   * Starts a request that sets pending marks, and returns the last durable block of each writer
   * that needs one. Returns null if no mark is needed. If all pending blocks are inline, this
   * method first waits briefly for their commit.
   */
  public @Nullable Turn<List<PendingBlock>> beginMarking() throws ErrorCodeException {
    synchronized (lock) {
      long last = pending.lastSequence();
      long commitDeadline =
          store.scheduler().nanoTime() + UncommittedFileWrites.INLINE_COMMIT_WAIT.toNanos();
      while (pending.hasUpTo(last)
          && pending.isAllInline()
          && order.predecessors().isEmpty()
          && !marks.due(pending.journaledPrefix()).isEmpty()
          && lock.tryAwaitChange(commitDeadline)) {
        // Their commit needs no upload, and makes the mark unnecessary.
      }
      long deadline = lock.stallDeadline();
      while (!order.mayMark()) {
        lock.awaitChange(deadline);
      }
      List<PendingBlock> due =
          pending.hasUpTo(last) ? marks.due(pending.journaledPrefix()) : List.of();
      return due.isEmpty() ? null : new Turn<>(order.begin(Request.MARK), due);
    }
  }

  /**
   * Fills in the length and the condition of a mark that covers the blocks up to the given one.
   * Returns false if the blocks cannot be marked, and must be committed instead.
   */
  public boolean prepareMark(MarkPending.Builder mark, PendingBlock last, boolean isLate) {
    synchronized (lock) {
      mark.getWriteBuilder()
          .setLength(pending.endUpTo(last.sequence()))
          .setAppended(pending.hasOnlyAppends());
      mark.getWriteBuilder().setEndsLine(overlay.endsLine() && mark.getWrite().getAppended());
      FileSpans written = new FileSpans();
      for (PendingBlock block : pending.journaledPrefix()) {
        if (!marks.cover(block) && !mark.getWrite().getAppended()) {
          block.extents().forEach(extent -> written.add(FileSpans.of(block.chunk(), extent)));
        }
        JournalPosition at = block.position();
        if (block.isAppend()
            && !marks.cover(block)
            && at.writer() == last.position().writer()
            && block.sequence() <= last.sequence()) {
          mark.addAppendsBuilder().setSequence(at.sequence()).setBytes(block.id().length());
        }
      }
      if (mark.getAppendsCount() > MARKED_APPENDS_MAX) {
        return false;
      }
      mark.addAllWritten(written.toList());
      mark.setWrittenExactly(mark.getWrittenCount() > 0 && !written.isWidened());
      CommitBases bases = CommitBases.of(notFinalUpTo(last));
      if (!bases.chunks().isEmpty()) {
        List<Long> own = store.ownWriters(inode, pending.journaledPrefix());
        bases.spans(overlay.served, own).ifPresent(mark::setServed);
      }
      for (PendingBlock block : pending.journaledPrefix()) {
        if (!marks.cover(block)) {
          boolean hasExpired = file.hasExpired(block);
          // An expired append is not marked while it is in doubt, because the reconciliation may
          // have classified it as late before the current writer opened the file.
          return !(hasExpired && order.isInDoubt())
              && conflicts.addCondition(mark, block, isLate, hasExpired);
        }
      }
      return true;
    }
  }

  private List<PendingBlock> notFinalUpTo(PendingBlock last) {
    return pending.journaledPrefix().stream()
        .filter(block -> !block.isFinal() && block.sequence() <= last.sequence())
        .toList();
  }

  /** Waits for the mark in flight, if any, and lets no other begin until the ticket is closed. */
  public CommitOrder.Ticket excludeMarks() throws ErrorCodeException {
    synchronized (lock) {
      long deadline = lock.stallDeadline();
      while (order.isMarking()) {
        lock.awaitChange(deadline);
      }
      return order.excludeMarks();
    }
  }

  /** Returns how many marks this instance has set. */
  public long marksSet() {
    synchronized (lock) {
      return marksSet;
    }
  }

  public void marked(PendingBlock last, Attributes after) {
    synchronized (lock) {
      JournalPosition at = last.position();
      assumeNoticeOfSent(pending.journaledPrefix());
      marks.add(at.writer(), at.sequence(), after);
      marksSet++;
      List<PendingBlock> covered = notFinalUpTo(last);
      if (after.pending().stream()
          .anyMatch(
              mark -> mark.getWriter() == at.writer() && mark.getSequence() == at.sequence())) {
        chunks.committed(after, List.of()); // the mark has advanced the data version
        conflicts.changedLocally(after);
        overlay.served.onChangedLocally(after);
        overlay.served.onMarked(covered, after.dataVersion());
      }
      covered.forEach(PendingBlock::marked);
    }
  }

  /**
   * Must be called before a sync stops waiting for blocks without the response to their commit.
   * That commit may have been applied before any mark, and only its response names its notice.
   */
  private void assumeNoticeOfSent(List<PendingBlock> blocks) {
    if (blocks.stream().anyMatch(block -> block.wasSent() && !marks.cover(block))) {
      store.meta().sentNotices().assume(inode);
    }
  }

  /**
   * Returns whether the oldest pending block had a mark that these attributes show to have ended,
   * for example because another mount has truncated the file to zero.
   */
  public boolean hasEndedMark(Attributes file) {
    synchronized (lock) {
      PendingBlock first = pending.first();
      return first != null && marks.haveEnded(first, file);
    }
  }

  /**
   * Removes and returns the blocks that the file's watermarks cover. Such a block is either
   * committed, or was discarded, or was truncated away by another mount. In each case it must not
   * be committed again.
   */
  public List<PendingBlock> removeCovered(Inode file) {
    synchronized (lock) {
      List<PendingBlock> covered = pending.journaledPrefix();
      int count = covered.size();
      while (count > 0 && !covered.get(count - 1).position().isCoveredIn(file)) {
        count--;
      }
      covered = covered.subList(0, count);
      if (!covered.isEmpty()) {
        chunks.requireVersion(file.getDataVersion());
        invalidateAfterCommitOf(covered);
        assumeNoticeOfSent(covered);
        truncated(covered);
      } else if (hasEndedMark(Attributes.of(file))) { // false if the inode predates a newer mark
        // A mark has ended without raising the watermark, so the metadata was restored from a
        // backup.
        marks.reset(Attributes.of(file));
      }
      return covered;
    }
  }

  /**
   * Adopts the marks that an earlier mount has set for the recovered blocks. The caller must pass
   * every version of the inode whose watermarks it relies on. Otherwise a mark could end between
   * two reads of the inode without being noticed.
   */
  public void adoptMarks(Attributes file) {
    synchronized (lock) {
      if (order.isRecovering()) {
        marks.adopt(file);
      }
    }
  }

  // ---- other mounts' changes ----

  /**
   * Treats the journaled blocks as if their session had ended, so that other mounts' changes take
   * precedence over them.
   */
  public void detachFromSession() {
    synchronized (lock) {
      pending
          .journaledPrefix()
          .forEach(block -> block.setBasis(new WriteBasis(0, block.basis().version())));
    }
  }

  /**
   * Returns the journaled blocks that must be compared with other mounts' changes. The list is
   * empty if that was already done for all changes up to the given data version.
   */
  public List<PendingBlock> blocksToCheck(long version, boolean isLate) {
    synchronized (lock) {
      boolean isChecked = conflicts.isChecked(version) && !(isLate && file.isOutdatedAt(version));
      return isChecked ? List.of() : pending.journaledPrefix();
    }
  }

  /**
   * Removes from the journaled blocks the data that other mounts' later changes supersede, and
   * returns whether there was any. If unacknowledged data is discarded, the file's open handles
   * fail from then on. To abandon blocks, the caller must {@link #excludeMarks}, and have read the
   * changes after the last mark.
   */
  @CanIgnoreReturnValue
  public boolean yieldTo(LaterChanges changes) {
    synchronized (lock) {
      boolean hasCut = conflicts.cut(changes, pending.journaledPrefix());
      if (conflicts.abandon(changes.abandoned(), changes.mtime(), pending)) {
        file.dropUndurable();
      } else if (!hasCut) {
        return false;
      }
      overlay.onCut();
      chunks.requireVersion(changes.version());

      return true;
    }
  }

  // ---- attributes and truncation ----

  /** Returns the attribute changes that the caller must send; null if there are none. */
  public @Nullable Turn<UncommittedChanges> beginAttributesRequest() throws ErrorCodeException {
    synchronized (lock) {
      if (!overlay.attributes.isEmpty()) {
        awaitNoRequest(); // the commit in flight may include them
      }
      if (overlay.attributes.isEmpty()) {
        return null;
      }
      return new Turn<>(order.begin(Request.SET_ATTRIBUTES), overlay.changes());
    }
  }

  public void attributesSent(SetAttributes sent) {
    synchronized (lock) {
      overlay.attributes.committed(sent);
    }
  }

  /**
   * Sets the modification time that the commit of the pending blocks will give the file, and
   * records it in the journal. The future completes when that record is durable. Returns null if a
   * block is write-through, in which case the caller must commit the blocks instead.
   */
  public @Nullable CompletableFuture<Void> setJournaledMtime(Timestamp time)
      throws ErrorCodeException {
    synchronized (lock) {
      awaitNoRequest();
      List<PendingBlock> blocks = pending.all();
      if (blocks.isEmpty()) {
        return CompletableFuture.completedFuture(null);
      }
      if (pending.hasWriteThrough()) {
        return null;
      }
      overlay.setMtimeOfSealed(time);
      return journal.appendMtime(blocks.get(blocks.size() - 1).position().sequence(), time);
    }
  }

  /**
   * Returns the blocks that a truncation to zero makes obsolete. Returns null if some data is not
   * durable in the journal.
   */
  public @Nullable Turn<List<PendingBlock>> beginTruncation() throws ErrorCodeException {
    synchronized (lock) {
      awaitNoRequest();
      if (overlay.hasUndurable() || !pending.inState(BlockState.APPENDING).isEmpty()) {
        return null;
      }
      return new Turn<>(order.begin(Request.TRUNCATE), pending.all());
    }
  }

  public void truncated(List<PendingBlock> obsolete) {
    synchronized (lock) {
      overlay.remove(obsolete, BlockState.OBSOLETE);
      file.onBlocksRemoved();
    }
  }

  /** Waits until no request is in flight and no commit of journaled blocks is in doubt. */
  @GuardedBy("lock")
  private void awaitNoRequest() throws ErrorCodeException {
    long deadline = lock.stallDeadline();
    long attemptsBefore = lock.attemptsFailed();
    while (!order.isIdle()) {
      if (order.isInDoubt()) {
        lock.requireNoFailedAttemptSince(attemptsBefore, pending, Long.MAX_VALUE);
      }
      lock.awaitChange(deadline);
    }
  }

  // ---- recovery ----

  /**
   * Adopts the blocks that an earlier mount left in the journal. The file cannot be accessed until
   * {@link #reconciled} is called.
   */
  public void recover(List<PendingBlock> blocks) {
    synchronized (lock) {
      order.beginRecovery();
      overlay.recover(blocks);
    }
  }

  /** Returns the journaled blocks that must be reconciled, or null if no commit is in doubt. */
  public @Nullable List<PendingBlock> blocksInDoubt() {
    synchronized (lock) {
      return order.isInDoubt()
          ? pending.all().stream()
              .filter(block -> !block.isWriteThrough() && !block.is(BlockState.APPENDING))
              .toList()
          : null;
    }
  }

  /**
   * Records which of the blocks in doubt are committed, so that commits can resume. Returns the
   * blocks that the caller must upload.
   *
   * @param replacements maps each block that must not keep its id to the same data under a new id
   */
  public List<PendingBlock> reconciled(
      List<PendingBlock> committed, Map<PendingBlock, PendingBlock> replacements) {
    synchronized (lock) {
      assumeNoticeOfSent(committed);
      overlay.remove(committed, BlockState.COMMITTED);
      List<PendingBlock> renamed = overlay.replace(replacements);
      renamed.forEach(journal::rename);
      // The upload status of recovered blocks was lost with the earlier mount.
      List<PendingBlock> toUpload =
          order.isRecovering() ? pending.inState(BlockState.JOURNALED) : renamed;
      order.endDoubt();
      invalidateAfterCommitOf(committed);
      file.onBlocksRemoved();
      return toUpload;
    }
  }

  /** Invalidates the caches for blocks that may have been committed without a response. */
  private void invalidateAfterCommitOf(List<PendingBlock> blocks) {
    if (blocks.stream().anyMatch(PendingBlock::isAppend)) {
      chunks.lost(); // the metaserver has chosen their offsets, and this mount does not know them
    } else if (!blocks.isEmpty()) {
      chunks.invalidate();
    }
  }
}
