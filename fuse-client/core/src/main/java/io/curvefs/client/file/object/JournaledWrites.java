package io.curvefs.client.file.object;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.file.object.CommitOrder.Request;
import io.curvefs.client.file.object.CommitOrder.Turn;
import io.curvefs.client.file.object.WriteOverlay.UncommittedChanges;
import io.curvefs.client.meta.Attributes;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.Inode;
import io.curvefs.proto.MarkPending;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Timestamp;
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
  private final UncommittedFileWrites file;
  private final ObjectIoContext store;
  private final FileExtentCache chunks;
  private final FileWriteLock lock;
  private final WriteOverlay overlay;
  private final SealedBlockQueue pending;
  private final CommitOrder order;
  private final ConflictState conflicts;
  private final SentMarks marks = new SentMarks();
  final FileJournal journal;

  /**
   * The result of an append to the journal.
   *
   * @param data the caller owns its pages
   * @param isPending false if the block was dropped during the append
   * @param isOldest whether no earlier journaled block is pending
   */
  public record Appended(DirtyBlock data, boolean isPending, boolean isOldest) {}

  JournaledWrites(
      ObjectIoContext store,
      FileExtentCache chunks,
      UncommittedFileWrites file,
      FileJournal journal) {
    this.file = file;
    this.store = store;
    this.chunks = chunks;
    this.lock = file.lock;
    this.overlay = file.overlay();
    this.pending = overlay.pending;
    this.order = file.order;
    this.conflicts = file.conflicts;
    this.journal = journal;
  }

  // ---- for the holder of the lock ----

  /** Appends a sealed block to the journal, unless it must bypass that. */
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

  /** The caller must then upload the block from memory. */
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

  /** Returns the blocks that are durable in the journal, oldest first; none while in doubt. */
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

  /** Fails the callers that wait for a block, and returns whether it is the oldest. */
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
   * Returns the blocks whose marks would cover all that is durable in the journal; null if there
   * are none.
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
   * Completes the mark for the blocks up to this one with their length and its condition. Returns
   * false if they must be committed instead.
   */
  public boolean prepareMark(
      MarkPending.Builder mark, PendingBlock last, boolean isLate, boolean hasAppendedMarks) {
    synchronized (lock) {
      mark.getWriteBuilder()
          .setLength(pending.endUpTo(last.sequence()))
          .setAppended(pending.hasOnlyAppends() && hasAppendedMarks);
      mark.getWriteBuilder().setEndsLine(overlay.endsLine() && mark.getWrite().getAppended());
      for (PendingBlock block : pending.journaledPrefix()) {
        if (!marks.cover(block)) {
          boolean hasExpired = file.hasExpired(block);
          // The reconciliation may have judged it late before this writer opened the file.
          return !(hasExpired && order.isInDoubt())
              && conflicts.addCondition(mark, block, isLate, hasExpired);
        }
      }
      return true;
    }
  }

  public void marked(PendingBlock last, Attributes after) {
    synchronized (lock) {
      JournalPosition at = last.position();
      marks.add(at.writer(), at.sequence(), after);
      if (after.pending().stream()
          .anyMatch(
              mark -> mark.getWriter() == at.writer() && mark.getSequence() == at.sequence())) {
        chunks.committed(after, List.of()); // the mark has advanced the data version
        conflicts.changedLocally(after);
      }
    }
  }

  /** Returns whether the attributes lack a mark that was set for the oldest pending block. */
  public boolean hasEndedMark(Attributes file) {
    synchronized (lock) {
      PendingBlock first = pending.first();
      return first != null && marks.haveEnded(first, file);
    }
  }

  /**
   * Removes and returns the blocks that the file's watermarks cover. Those that are not committed
   * were discarded, or truncated by another mount.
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
        chunks.invalidate();
        truncated(covered);
      } else if (hasEndedMark(Attributes.of(file))) { // false if the inode predates a newer mark
        marks.reset(Attributes.of(file)); // the metadata was restored from a backup
      }
      return covered;
    }
  }

  /**
   * Adopts the marks that an earlier mount has set for the recovered blocks. The caller passes
   * every version of the inode whose watermarks it relies on: a mark that ends later is then
   * noticed.
   */
  public void adoptMarks(Attributes file) {
    synchronized (lock) {
      if (order.isRecovering()) {
        marks.adopt(file);
      }
    }
  }

  // ---- other mounts' changes ----

  /** Makes the journaled blocks yield to other mounts' changes, as after the end of a session. */
  public void detachFromSession() {
    synchronized (lock) {
      pending
          .journaledPrefix()
          .forEach(block -> block.setBasis(new WriteBasis(0, block.basis().version())));
    }
  }

  /** Returns the journaled blocks, unless they reflect all changes up to a data version. */
  public List<PendingBlock> blocksToCheck(long version, boolean isLate) {
    synchronized (lock) {
      boolean isChecked = conflicts.isChecked(version) && !(isLate && file.isOutdatedAt(version));
      return isChecked ? List.of() : pending.journaledPrefix();
    }
  }

  /**
   * Takes from the journaled blocks what other mounts have changed since, and returns whether there
   * was anything. If unacknowledged data is given up, the open handles fail.
   */
  @CanIgnoreReturnValue
  public boolean yieldTo(LaterChanges changes) {
    synchronized (lock) {
      boolean hasCut = conflicts.cut(changes, pending.journaledPrefix());
      if (conflicts.abandon(changes, pending)) {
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
   * Sets the modification time that the pending blocks give the file. The result completes when
   * that is durable, and is null if the caller must commit the blocks instead.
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

  /** Adopts the blocks that an earlier mount left in the journal, until they are reconciled. */
  public void recover(List<PendingBlock> blocks) {
    synchronized (lock) {
      order.beginRecovery();
      overlay.recover(blocks);
    }
  }

  /** Returns the blocks that are durable in the journal; null unless they are in doubt. */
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
   * Ends the doubt, and returns the blocks that the caller must upload.
   *
   * @param replacements the same data under new ids, for blocks that must not keep theirs
   */
  public List<PendingBlock> reconciled(
      List<PendingBlock> committed, Map<PendingBlock, PendingBlock> replacements) {
    synchronized (lock) {
      overlay.remove(committed, BlockState.COMMITTED);
      List<PendingBlock> renamed = overlay.replace(replacements);
      renamed.forEach(journal::rename);
      // The upload status of recovered blocks was lost with the earlier mount.
      List<PendingBlock> toUpload =
          order.isRecovering() ? pending.inState(BlockState.JOURNALED) : renamed;
      order.endDoubt();
      if (committed.stream().anyMatch(PendingBlock::isAppend)) {
        chunks.lost(); // their offsets are unknown
      } else if (!committed.isEmpty()) {
        chunks.invalidate();
      }
      file.onBlocksRemoved();
      return toUpload;
    }
  }
}
