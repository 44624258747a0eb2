package io.curvefs.client.file.object;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.file.DirtyDataRetryPolicy;
import io.curvefs.client.file.StrandedWrites;
import io.curvefs.client.file.object.CommitOrder.Request;
import io.curvefs.client.file.object.CommitOrder.Turn;
import io.curvefs.client.meta.Attributes;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.Timestamp;
import io.curvefs.slice.AppendPlacement;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Decides what {@link BlockUploader} uploads and commits next for one file, and records the
 * outcomes. Each method is atomic under the file's lock, and none does I/O.
 */
final class CommitPlanner {
  private static final Logger log = LoggerFactory.getLogger(CommitPlanner.class);

  /**
   * How long a flush waits for its other uploads, to commit them together with the finished ones.
   */
  private static final Duration FLUSH_BATCH_DELAY = Duration.ofSeconds(2);

  /**
   * After this many, a comparison in the same session is enough, or a busy file would starve it.
   */
  private static final int LOST_RACES_MAX = 4;

  private final UncommittedFileWrites file;
  private final ObjectIoContext store;
  private final FileExtentCache chunks;
  private final FileWriteLock lock;
  private final WriteOverlay overlay;
  private final SealedBlockQueue pending;
  private final CommitOrder order;
  private final InodeId inode;

  @GuardedBy("lock")
  private final DirtyDataRetryPolicy retry;

  @GuardedBy("lock")
  private boolean commitQueued;

  /** How often in a row a commit of stranded writes has found a newer data version. */
  @GuardedBy("lock")
  private int lostRaces;

  /**
   * The state of one caller's wait for the commit of all blocks up to sequence number {@code last}.
   */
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

  CommitPlanner(
      ObjectIoContext store, InodeId inode, FileExtentCache chunks, UncommittedFileWrites file) {
    this.file = file;
    this.store = store;
    this.chunks = chunks;
    this.lock = file.lock;
    this.overlay = file.overlay();
    this.pending = overlay.pending;
    this.order = file.order;
    this.inode = inode;
    this.retry = file.retry;
  }

  // ---- uploading from memory ----

  /** Returns the data to upload; null if the block is journaled, dropped or being uploaded. */
  @Nullable List<ByteBuffer> beginUpload(PendingBlock block) {
    synchronized (lock) {
      return block.is(BlockState.SEALED) ? block.beginUpload(store.buffer()) : null;
    }
  }

  /** Returns the blocks whose uploads the caller must repeat, with their data. */
  Map<PendingBlock, List<ByteBuffer>> beginRetries() {
    synchronized (lock) {
      Map<PendingBlock, List<ByteBuffer>> contents = new LinkedHashMap<>();
      for (PendingBlock block : pending.inState(BlockState.AWAITING_RETRY)) {
        contents.put(block, block.beginUpload(store.buffer()));
      }
      return contents;
    }
  }

  /** Records that an inline block has been offered to the shared cache, so it can be committed. */
  void shared(PendingBlock block) {
    synchronized (lock) {
      block.shared(store.buffer());
      lock.notifyAll();
    }
  }

  /** Records a successful upload, and returns the block's data. The caller then owns its pages. */
  DirtyBlock uploaded(PendingBlock block) {
    synchronized (lock) {
      return overlay.uploaded(block);
    }
  }

  /** Records a failed upload. The block stays in memory, and the next flush retries it. */
  void uploadFailed(PendingBlock block, Throwable failure) {
    synchronized (lock) {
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
      boolean predatesFlush = block.uploadFailed(store.buffer(), failure);
      if (predatesFlush && DirtyDataRetryPolicy.isRejection(failure)) {
        // The flush retries the upload instead of failing, because the user may have freed space in
        // the bucket after this upload started.
        lock.notifyAll();
      } else {
        lock.attemptFailed(block, failure);
      }
    }
  }

  // ---- committing ----

  /** See {@link SealedBlockQueue#isCommitDue}. */
  boolean isCommitDue(int blocksMin) {
    synchronized (lock) {
      return order.mayCommit() && pending.isCommitDue(blocksMin);
    }
  }

  /**
   * Returns whether the caller must queue a background commit. A file queues at most one, so that
   * tasks do not pile up while all background threads are waiting for a metaserver.
   */
  boolean tryQueueCommit(int blocksMin) {
    synchronized (lock) {
      boolean queues = !commitQueued && isCommitDue(blocksMin) && !retry.isPaused();
      commitQueued |= queues;
      return queues;
    }
  }

  /** Starts the queued background commit, and returns whether it has anything to do. */
  boolean dequeueCommit() {
    synchronized (lock) {
      commitQueued = false;
      return isCommitDue(1);
    }
  }

  boolean isNextCommitWriteThrough() {
    synchronized (lock) {
      PendingBlock first = pending.first();
      return first != null && first.isWriteThrough();
    }
  }

  /** Pauses background work after a failure. */
  void backOff() {
    synchronized (lock) {
      retry.failed();
    }
  }

  /** Returns the marks that the next commit must wait for, if it is otherwise ready. */
  List<PendingWrite> awaitedPredecessors() {
    synchronized (lock) {
      PendingBlock first = pending.first();
      return first == null || !first.is(BlockState.READY) ? List.of() : order.awaitedBy(first);
    }
  }

  void predecessorsEnded(List<PendingWrite> foreign) {
    synchronized (lock) {
      order.predecessorsEnded(foreign);
    }
  }

  /**
   * Starts the next commit, which the caller must send and whose outcome it must report. Returns
   * null if nothing can be committed now.
   */
  @Nullable Turn<PendingCommit> beginCommit() {
    synchronized (lock) {
      if (!order.mayCommit() || !awaitedPredecessors().isEmpty()) {
        return null;
      }
      PendingCommit again = order.takeUnanswered();
      PendingCommit commit = again != null ? again.repeated(overlay.attributes.get()) : newCommit();
      return commit == null ? null : new Turn<>(order.begin(Request.COMMIT), commit);
    }
  }

  @GuardedBy("lock")
  private @Nullable PendingCommit newCommit() {
    List<PendingBlock> blocks = pending.committable();
    if (blocks.isEmpty()) {
      return null;
    }
    blocks.forEach(PendingBlock::commitSent);
    PendingCommit commit =
        PendingCommit.of(inode, blocks, overlay.attributes.get(), overlay.changes().changed());
    chunks.passGenerationTo(commit.request()::setGeneration);
    if (!commit.bases().chunks().isEmpty()) {
      commit
          .bases()
          .condition(overlay.served, store.ownWriters(inode, blocks))
          .ifPresent(commit.request()::setExpected);
    }
    return commit;
  }

  /**
   * Records a successful commit. Returns the data of its inline blocks that were still in memory;
   * the caller then owns their pages.
   *
   * @param sendsMore whether the caller keeps its turn in order to send a merge, and closes the
   *     turn afterwards
   */
  Map<PendingBlock, DirtyBlock> committed(
      Turn<PendingCommit> turn, Attributes after, boolean sendsMore) {
    PendingCommit commit = turn.content();
    synchronized (lock) {
      if (sendsMore) {
        turn.ticket().continueWithMerge();
      } else {
        turn.close();
      }
      lostRaces = 0;
      boolean hasMoved = AppendPlacement.hasMoved(commit.request(), after.length());

      if (hasMoved) {
        chunks.requireVersion(after.dataVersion());
        chunks.lost();
      } else {
        chunks.committed(after, commit.request().getChunksList());
      }
      file.onCommitted(after);
      overlay.served.onCommitted(commit.blocks(), after);
      if (commit.request().getRepeated()) {
        // If the first attempt was applied, newer extents may already hide these ones.
        chunks.invalidate();
      }
      Map<PendingBlock, DirtyBlock> carried = new LinkedHashMap<>();
      if (commit.isWriteThrough()) {
        commit.inlineBlocks().forEach(block -> carried.put(block, block.takeWindow()));
      }
      overlay.committed(commit, after, hasMoved);
      file.onBlocksRemoved();
      return carried;
    }
  }

  /** Records that a commit of stranded writes was rejected, so they must be compared again. */
  void commitOvertaken(Turn<PendingCommit> turn) {
    synchronized (lock) {
      lostRaces++;
      turn.close();
    }
  }

  /** Records that a commit was rejected, and can be merged only after other mounts' marks. */
  void commitAwaitsMarks(Turn<PendingCommit> turn, List<PendingWrite> marks) {
    synchronized (lock) {
      turn.content().blocks().get(0).mergeAfter(marks);
      turn.close();
    }
  }

  /**
   * Records that a commit of journaled blocks cannot be merged, and drops them with all later
   * writes. Returns the dropped blocks, which are none if a mark has covered them meanwhile.
   */
  List<PendingBlock> commitUnmergeable(Turn<PendingCommit> turn, Timestamp mtime) {
    synchronized (lock) {
      turn.close();
      List<PendingBlock> dropped =
          pending.all().stream().filter(block -> !block.isWriteThrough()).toList();
      if (turn.content().isDropped() || dropped.stream().anyMatch(PendingBlock::isFinal)) {
        return List.of();
      }
      file.conflicts.abandon(dropped, mtime, pending);
      file.dropUndurable();
      overlay.onCut();
      return dropped;
    }
  }

  /**
   * Records that the metaserver has declined a commit's inline data, so those blocks must be
   * uploaded. Returns the journaled ones, which the caller must queue for their upload.
   */
  List<PendingBlock> commitDeclined(Turn<PendingCommit> turn) {
    PendingCommit commit = turn.content();
    synchronized (lock) {
      List<PendingBlock> declined = commit.inlineBlocks();
      for (PendingBlock block : declined) {
        block.declined(store.buffer());
      }
      if (commit.request().getRepeated()) { // the first attempt is still in doubt
        commit.request().clearInlineBlocks();
        turn.ticket().endUnanswered(commit);
      }
      turn.close();
      return commit.isWriteThrough() ? List.of() : declined;
    }
  }

  /**
   * Records that blocks cannot be committed for now: the metaserver requires a copy or a merge, and
   * {@link AppendCopier} or {@link CommitMerger} could not make it.
   */
  void commitPostponed(Turn<PendingCommit> turn, Throwable cause) {
    PendingCommit commit = turn.content();
    synchronized (lock) {
      if (commit.request().getRepeated() && commit.isWriteThrough()) {
        turn.ticket().endUnanswered(commit); // the first attempt is still in doubt
      }
      turn.close();
      retry.failed();
      lock.attemptFailed(commit.blocks().get(0), cause);
    }
  }

  /**
   * Records a failed commit. Returns true if its blocks are journaled; they are then in doubt until
   * {@link JournaledWrites#reconciled} is called. Write-through blocks are kept for a retry, or are
   * dropped if the error is permanent.
   *
   * @param refused the error; null after an internal error
   */
  boolean commitFailed(Turn<PendingCommit> turn, @Nullable ErrorCodeException refused) {
    PendingCommit commit = turn.content();
    synchronized (lock) {
      if (!commit.isWriteThrough()) {
        turn.ticket().endInDoubt();
        if (refused != null && refused.errorCode() == ErrorCode.ENOENT) {
          // The commit was certainly not applied: the retry of an applied commit would have
          // received the first reply instead of ENOENT.
          commit.blocks().forEach(PendingBlock::commitRejected);
        }
        return true;
      }
      if (commit.isDropped()) {
        turn.close();
      } else if (refused == null || DirtyDataRetryPolicy.isPermanent(refused)) {
        log.error(
            "inode {}: a commit failed; uncommitted data is lost: {}",
            inode,
            refused == null ? "internal error" : refused.getMessage());
        turn.close();
        file.dropUndurable();
      } else {
        turn.ticket().endUnanswered(commit);
        retry.failed();
        lock.attemptFailed(commit.blocks().get(0), refused);
      }
      return false;
    }
  }

  /**
   * Makes a commit of late data conditional on the data version, so that it fails if another mount
   * has changed the file. A commit of expired appends is made to fail in any case, because another
   * mount may be about to continue the file without them.
   *
   * <p>A commit of the marked blocks before late data is conditional too. It ends their mark, which
   * is the only record that a waiting successor has changed the file.
   *
   * <p>A commit of {@link StrandedWrites} requires the version at which they were last compared.
   *
   * @param comparedIn the session in which this commit was prepared
   */
  void setCondition(
      CommitExtents.Builder request,
      PendingCommit commit,
      boolean isLate,
      @Nullable SessionId comparedIn) {
    synchronized (lock) {
      request.clearIfVersion();
      commit.request().clearIfVersion();
      StrandedWrites stranded =
          isLate || request.getAppend() || request.getRepeated() ? null : file.stranded();
      boolean isStarved =
          lostRaces >= LOST_RACES_MAX
              && comparedIn != null
              && comparedIn.value() == store.meta().pendingWrites().session();
      if (stranded != null && !isStarved) {
        // A repetition has no other condition than its known version.
        request.setIfVersion(stranded.version()).setKnownVersion(stranded.version());
        commit.request().setIfVersion(stranded.version()).setKnownVersion(stranded.version());
      }
      if (isLate
          && (file.hasUnacknowledged()
              || commit.blocks().stream().anyMatch(file::isUnacknowledged))) {
        boolean hasExpired = commit.blocks().stream().anyMatch(file::hasExpired);
        request.setIfVersion(
            hasExpired ? -1 : file.conflicts.ownVersion()); // no file has version -1
      }
    }
  }

  // ---- flushing ----

  /** Starts to wait for the commit of all blocks that are sealed now. */
  Flush beginFlush() {
    synchronized (lock) {
      pending.undurable().forEach(PendingBlock::flushStarted);
      Flush flush = new Flush();
      flush.last = pending.lastSequence();
      flush.failuresBefore = lock.failures();
      flush.attemptsBefore = lock.attemptsFailed();
      flush.batchDeadline = store.scheduler().nanoTime() + FLUSH_BATCH_DELAY.toNanos();
      flush.deadline = lock.stallDeadline();
      return flush;
    }
  }

  /**
   * Waits until the flush is complete or its caller has work to do.
   *
   * @param progressed whether the last step committed blocks, which restarts the timeout
   */
  FlushStep awaitFlushStep(Flush flush, boolean progressed) throws ErrorCodeException {
    synchronized (lock) {
      if (progressed) {
        flush.deadline = lock.stallDeadline();
      }
      while (true) {
        lock.requireNoFailureSince(flush.failuresBefore);
        if (!pending.hasUpTo(flush.last)) {
          return FlushStep.DONE;
        }
        lock.requireNoFailedAttemptSince(flush.attemptsBefore, pending, flush.last);
        if (pending.hasUpTo(flush.last, BlockState.AWAITING_RETRY)) {
          return FlushStep.RETRY_UPLOADS;
        }
        if (!awaitedPredecessors().isEmpty()
            && flush.deadline - store.scheduler().nanoTime() <= 0) {
          throw new ErrorCodeException(
              ErrorCode.EIO,
              "inode " + inode + " waits for earlier writes that another host has not uploaded");
        }
        if (!order.mayCommit() || pending.readyPrefix() == 0) {
          flush.deadline = file.extendedDeadline(flush.deadline);
          lock.awaitChange(flush.deadline);
        } else if (!pending.isPrefixAboutToGrow(flush.last)
            || !lock.tryAwaitChange(flush.batchDeadline)) {
          return FlushStep.COMMIT;
        }
      }
    }
  }
}
