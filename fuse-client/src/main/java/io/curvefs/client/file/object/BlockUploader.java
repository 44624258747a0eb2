package io.curvefs.client.file.object;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.page.BufferPage;
import io.curvefs.cache.page.PagedBytes;
import io.curvefs.client.file.DirtyDataRetryPolicy;
import io.curvefs.client.file.PageChanges;
import io.curvefs.client.meta.Attributes;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.SetAttributes;
import io.curvefs.runtime.io.ChecksummedBuffers;
import io.curvefs.runtime.io.UnitChecksums;
import io.curvefs.slice.ChunkLayout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The bucket as the place of one file's blocks. They are sent as objects, in any order, and brought
 * to the metaserver once they are uploaded: in the order of freezing, because newer extents hide
 * older ones, and one request at a time. An inline block travels in its commit instead, and is
 * uploaded only if the metaserver declines it. What is committed is durable. A block whose upload
 * or commit fails stays dirty and is retried by the next flush. A {@link CommitPolicy} decides what
 * is committed when. Thread-safe; the file's lock is never held over a request.
 *
 * <p>Pages of a mapping are committed whole only on condition that no other mount has changed the
 * file. Otherwise the same objects are committed with extents for the changed bytes alone.
 */
public final class BlockUploader implements BlockSink {
  private static final Logger log = LoggerFactory.getLogger(BlockUploader.class);

  /** This many uploaded blocks (one chunk) are committed without waiting for a flush. */
  private static final int COMMIT_BLOCKS = ChunkLayout.CHUNK_BYTES / ChunkLayout.BLOCK_BYTES;

  /**
   * How long a flush waits for its other uploads, to commit them together with the finished ones.
   */
  private static final Duration FLUSH_BATCH_DELAY = Duration.ofSeconds(2);

  private final ObjectIoContext store;
  private final InodeId inode;
  private final FileExtentCache chunks;
  private final UncommittedFileWrites state;
  private final CommitPolicy policy;

  /** The commit that got no response, which is retried before any other; null if there is none. */
  @GuardedBy("state")
  private @Nullable PendingCommit inDoubt;

  /**
   * A commit and its blocks.
   *
   * @param condition not null for the first attempt of a commit that requires this origin's version
   */
  private record PendingCommit(
      List<PendingBlock> blocks,
      CommitExtents.Builder request,
      PageChanges.@Nullable Origin condition) {
    PendingCommit(List<PendingBlock> blocks, CommitExtents.Builder request) {
      this(blocks, request, null);
    }
  }

  public BlockUploader(
      ObjectIoContext store,
      InodeId inode,
      FileExtentCache chunks,
      UncommittedFileWrites state,
      CommitPolicy policy) {
    this.store = store;
    this.inode = inode;
    this.chunks = chunks;
    this.state = state;
    this.policy = policy;
  }

  // ---- uploading ----

  @Override
  public void enqueue(PendingBlock block) {
    synchronized (state) {
      if (block.inline != null || block.fileEnd == state.writtenEnd) {
        store.tails().remember(store, block);
      }
      state.pending.add(block);
      state.generation++;
    }
  }

  @Override
  public void send(PendingBlock block) {
    List<ByteBuffer> content;
    boolean inline;
    synchronized (state) {
      DirtyBlock window = block.requireWindow();
      content = window.content();
      inline = block.inline != null;
      if (!inline) {
        store.buffer().sending(window.pages().size());
      }
    }
    if (inline) {
      store.cache().share(block.id, content).thenRun(() -> readyToCommit(block));
    } else {
      upload(block, content);
    }
  }

  /** Lets a commit take an inline block, which keeps its pages until then. */
  private void readyToCommit(PendingBlock block) {
    synchronized (state) {
      if (state.pending.contains(block)) {
        block.uploaded = true;
        state.notifyAll();
      } else {
        store.buffer().release(block.takeWindow().pages());
      }
    }
  }

  private void upload(PendingBlock block, List<ByteBuffer> content) {
    ChecksummedBuffers body = ChecksummedBuffers.copyOf(content);
    store
        .upload(block.id, body)
        .whenComplete((done, failure) -> uploaded(block, body.knownChecksums(), failure));
  }

  /** Retries the failed uploads with the same keys and data. */
  private void retryUploads() {
    Map<PendingBlock, List<ByteBuffer>> contents = new LinkedHashMap<>();
    synchronized (state) {
      for (PendingBlock block : state.pending.awaitingRetry()) {
        block.awaitsRetry = false;
        contents.put(block, block.requireWindow().content());
      }
    }
    contents.forEach(this::upload);
  }

  /** Handles the end of an upload. Runs on an object store thread and must not block. */
  private void uploaded(
      PendingBlock block, @Nullable UnitChecksums checksums, @Nullable Throwable failure) {

    DirtyBlock window;
    boolean commitDue;
    synchronized (state) {
      if (failure != null && state.pending.contains(block)) {
        keepForRetry(block, failure);
        return;
      }
      block.uploaded = failure == null;
      block.failedAttempt = 0;
      window = state.endUpload(block);
      commitDue = isCommitDue();
      state.generation++;
      state.notifyAll();
    }
    cacheOrRelease(block, window, failure == null, checksums);
    if (commitDue) {
      scheduleCommit();
    }
  }

  @GuardedBy("state")
  private void keepForRetry(PendingBlock block, Throwable failure) {
    if (!block.retried && !state.retry.isPaused()) {
      log.warn(
          "inode {}: an upload failed and is retried while the file is open: {}",
          inode,
          failure.getMessage());
    }
    store
        .buffer()
        .failed(
            block.retried ? 0 : block.requireWindow().pages().size(),
            DirtyDataRetryPolicy.errorCodeOf(failure));
    block.retried = true;
    block.awaitsRetry = true;
    state.retry.failed();
    if (block.predatesFlush && DirtyDataRetryPolicy.isRejection(failure)) {
      state.notifyAll(); // space may have been freed before the flush, which retries the upload
    } else {
      state.attemptFailed(block, failure);
    }
    block.predatesFlush = false;
  }

  /**
   * Moves a block that densely fills its pages into the cache, and frees the pages of any other.
   */
  public void cacheOrRelease(PendingBlock block, DirtyBlock window, boolean good) {
    cacheOrRelease(block, window, good, null);
  }

  private void cacheOrRelease(
      PendingBlock block, DirtyBlock window, boolean good, @Nullable UnitChecksums checksums) {
    List<BufferPage> pages = window.pages();
    if (good && window.isDense()) {
      PagedBytes content = PagedBytes.adopt(pages, block.id.length(), checksums);
      try {
        store.cache().offer(block.id, content);
      } finally {
        content.release();
        store.buffer().handOver(pages.size());
      }
    } else {
      store.buffer().release(pages);
    }
  }

  // ---- committing ----

  @GuardedBy("state")
  private boolean mayCommit() {
    SealedBlockQueue pending = state.pending;
    // A commit whose retry was declined is repeated as a whole, after all its uploads.
    boolean retryWaits =
        inDoubt != null
            && inDoubt.blocks.stream().filter(block -> !block.uploaded).anyMatch(pending::contains);
    return !state.committing && !policy.isInDoubt() && !retryWaits;
  }

  public boolean isCommitDue() {
    return isCommitDue(COMMIT_BLOCKS);
  }

  /**
   * Returns whether a commit should start.
   *
   * @param blocksMin the number of uploaded blocks that justifies a commit while more are to come
   */
  public boolean isCommitDue(int blocksMin) {
    synchronized (state) {
      return mayCommit() && policy.isCommitDue(state.pending.uploadedPrefix() >= blocksMin);
    }
  }

  /** Schedules a commit on a background thread. */
  public void scheduleCommit() {
    synchronized (state) {
      if (state.commitQueued || state.retry.isPaused()) {
        return; // queue it only once: all threads may be waiting for a metaserver
      }
      state.commitQueued = true;
    }
    store.background().execute(this::commitInBackground);
  }

  /**
   * Schedules a commit if one is due. Uploads that completed while commits were blocked have not
   * scheduled one.
   */
  @Override
  public void scheduleCommitIfDue() {
    if (isCommitDue()) {
      scheduleCommit();
    }
  }

  private void commitInBackground() {
    boolean due;
    synchronized (state) {
      state.commitQueued = false;
      due = isCommitDue(1); // more may have been written while this task was queued
    }
    try {
      while (due && commitUploaded()) {
        due = isCommitDue();
      }
    } catch (ErrorCodeException e) {
      log.error("inode {}: cannot commit written data: {}", inode, e.getMessage());
      scheduleCommitIfDue();
    }
  }

  @Override
  public void awaitDurable() throws IOException {
    awaitCommitted();
  }

  @Override
  public void awaitCommitted() throws IOException {
    try {
      commitAll();
    } finally {
      scheduleCommitIfDue(); // uploads that completed during these commits have not scheduled one
    }
  }

  private void commitAll() throws ErrorCodeException {
    long failuresBefore = state.failures();
    long attemptsBefore;
    long deadline = state.stallDeadline();
    long batchDeadline = store.scheduler().nanoTime() + FLUSH_BATCH_DELAY.toNanos();
    long last;
    synchronized (state) {
      attemptsBefore = state.attemptsFailed();
      last = state.pending.lastSequence();
      state.pending.queue.forEach(block -> block.predatesFlush = !block.awaitsRetry);
    }
    retryUploads();
    while (true) {
      boolean retryDue;
      synchronized (state) {
        state.requireNoFailureSince(failuresBefore);
        if (!state.pending.hasUpTo(last)) {
          return;
        }
        state.requireNoFailedAttemptSince(attemptsBefore, last);
        retryDue = state.pending.awaitingRetry().stream().anyMatch(block -> block.sequence <= last);
        if (!retryDue && (!mayCommit() || state.pending.uploadedPrefix() == 0)) {
          deadline = stallDeadline(deadline);
          state.awaitChange(deadline);
          continue;
        }
        if (!retryDue
            && state.pending.isPrefixAboutToGrow(last)
            && state.tryAwaitChange(batchDeadline)) {
          continue;
        }
      }
      if (retryDue) {
        retryUploads();
      } else if (commitUploaded()) {
        deadline = state.stallDeadline();
      }
    }
  }

  /**
   * Returns the deadline for waiting. Uploads share a queue with those of all files, so while this
   * file is queued, the timeout counts from the last completed upload of any file.
   *
   * @param before the previous deadline
   */
  public long stallDeadline(long before) {
    synchronized (state) {
      long later = before;
      if (mayCommit()) {
        later =
            state.pending.isHeadUploading()
                ? store.buffer().stallDeadline()
                : policy.stallDeadline(before);
      }
      return later - before > 0 ? later : before;
    }
  }

  /**
   * Commits the uploaded blocks at the head of the queue in one request.
   *
   * @return whether there were any and they were committed
   */
  private boolean commitUploaded() throws ErrorCodeException {
    SessionId session = awaitSession();
    List<PendingBlock> blocks;
    PageChanges.Origin condition;
    CommitExtents.Builder commit;
    SetAttributes attributes;
    synchronized (state) {
      PendingCommit next = mayCommit() ? nextCommit() : null;
      if (next == null) {
        return false;
      }
      state.committing = true;
      blocks = next.blocks;
      commit = next.request;
      condition = next.condition;
      attributes = state.attributes.get();
    }

    Attributes after = null;
    ErrorCodeException refused = null;
    boolean isOutdated = false;
    List<Integer> toMerge = List.of();
    List<PendingBlock> declined = null;
    Map<PendingBlock, DirtyBlock> carried = new LinkedHashMap<>();
    try {
      after = store.namespace().commit(commit, attributes);
      toMerge = TailMerger.dueChunks(commit, after);
    } catch (ErrorCodeException e) {
      refused = e;
      // In another session, the refusal may be that of a retry whose first attempt was applied.
      isOutdated = condition != null && e.errorCode() == ErrorCode.CHANGED && isCurrent(session);
    } finally {
      synchronized (state) {
        if (condition != null) {
          commit.setRepeated(false);
        }
        state.committing = !toMerge.isEmpty();
        if (after != null) {
          state.attributes.committed(attributes);
          chunks.committed(after, commit.getChunksList());
          if (commit.getRepeated()) {
            chunks.invalidate(); // newer extents may hide those of the first attempt
          }
          for (PendingBlock block : pendingInline(blocks)) {
            if (block.isWriteThrough()) {
              carried.put(block, block.takeWindow());
            }
          }
          state.pending.removeAll(blocks);
          policy.committedUpTo(blocks.get(blocks.size() - 1));
          state.onBlocksRemoved();
        } else if (isOutdated && condition != null) {
          condition.markShared();
        } else if (refused != null && refused.errorCode() == ErrorCode.INLINE_DECLINED) {
          declined = commitDeclined(new PendingCommit(blocks, commit));
        } else if (blocks.get(0).isWriteThrough()) {
          commitFailed(new PendingCommit(blocks, commit), refused);
        } else {
          policy.notCommitted(refused);
        }
        state.notifyAll();
      }
    }
    if (isOutdated) {
      return commitUploaded();
    }
    if (declined != null) {
      store.smallWrites().onDeclined();
      policy.onDeclined(declined);
      retryUploads();
      return false;
    }
    if (refused != null) {
      policy.onCommitRejected(blocks, refused);
      return false;
    }
    try {
      carried.forEach((block, window) -> cacheOrRelease(block, window, true));
      int inlineBytes =
          commit.getInlineBlocksList().stream().mapToInt(block -> block.getData().size()).sum();
      if (inlineBytes > 0) {
        store.smallWrites().onAccepted(inlineBytes);
      }
      mergeTail(toMerge, inlineBytes > 0);
    } finally {
      policy.onCommitted(blocks); // after the merge, so that a drain of the journal waits for it
    }
    return true;
  }

  /**
   * Returns the inline blocks of a commit, except those that were dropped while it was in flight.
   */
  @GuardedBy("state")
  private List<PendingBlock> pendingInline(List<PendingBlock> blocks) {
    SealedBlockQueue pending = state.pending;
    return blocks.stream().filter(block -> block.inline != null).filter(pending::contains).toList();
  }

  /**
   * Turns a commit's inline blocks into blocks to upload, and returns the journaled ones among
   * them.
   */
  @GuardedBy("state")
  private List<PendingBlock> commitDeclined(PendingCommit commit) {
    List<PendingBlock> journaled = new ArrayList<>();
    for (PendingBlock block : pendingInline(commit.blocks)) {
      block.inline = null;
      block.uploaded = false;
      if (block.isWriteThrough()) {
        block.awaitsRetry = true;
        store.buffer().sending(block.requireWindow().pages().size());
      } else {
        journaled.add(block);
      }
    }
    if (commit.request.getRepeated()) { // the first attempt is still in doubt
      commit.request.clearInlineBlocks();
      inDoubt = commit;
    }
    return journaled;
  }

  /** Merges chunks before the file's next commit may start, so that appends cannot outrun it. */
  private void mergeTail(List<Integer> indexes, boolean inline) {
    if (indexes.isEmpty()) {
      return;
    }
    try {
      indexes.forEach(index -> store.tails().merge(store, inode, chunks, index, inline));
    } finally {
      synchronized (state) {
        state.committing = false;
        state.notifyAll();
      }
    }
  }

  /**
   * Waits for a session first, so that a commit that cannot be sent without one does not end up in
   * doubt. Returns null if the commit needs none.
   */
  private @Nullable SessionId awaitSession() throws ErrorCodeException {
    synchronized (state) {
      PendingBlock first = state.pending.queue.peekFirst();
      if (first == null || !first.isWriteThrough()) {
        return null; // the metaserver can always determine whether a journaled block is committed
      }
    }
    try {
      return store.namespace().meta().session();
    } catch (ErrorCodeException e) {
      synchronized (state) {
        state.retry.failed();
      }
      throw e;
    }
  }

  private boolean isCurrent(@Nullable SessionId session) {
    try {
      return store.namespace().meta().session().equals(session);
    } catch (ErrorCodeException e) {
      return false;
    }
  }

  /** Returns the next commit to send; null if there is nothing to commit. */
  @GuardedBy("state")
  private @Nullable PendingCommit nextCommit() {
    PendingCommit again = inDoubt;
    inDoubt = null;
    if (again != null && state.pending.contains(again.blocks.get(0))) {
      again.request.setRepeated(true); // applied at most once, and never over newer data
      return again;
    }
    for (PendingBlock block : state.pending.queue) {
      PageChanges.Origin origin = originOf(block);
      if (origin != null && origin.isShared()) {
        block.omitUnchanged();
        state.generation++;
      }
    }
    List<PendingBlock> blocks = state.pending.committable(policy.blocksMax());
    if (blocks.isEmpty()) {
      return null;
    }
    blocks.forEach(block -> block.sent = true);
    CommitExtents.Builder request =
        SealedBlockQueue.commit(inode, blocks)
            .setChanged(state.changed); // applications have seen this ctime, and it must not change
    policy.prepare(blocks, request);
    chunks.passBornTo(request::setBorn);
    for (PendingBlock block : blocks) {
      PageChanges.Origin origin = originOf(block);
      if (origin != null) {
        // The metaserver applies a repeated commit only to the version that it names.
        request.setRepeated(true).setKnownVersion(origin.version());
        return new PendingCommit(blocks, request, origin);
      }
    }
    return new PendingCommit(blocks, request);
  }

  /** Null unless a block is ready and has unchanged bytes. */
  private static PageChanges.@Nullable Origin originOf(PendingBlock block) {
    PageChanges changes = block.pageChanges;
    return changes != null && block.uploaded ? changes.origin() : null;
  }

  /**
   * Handles a failed commit.
   *
   * @param refused null if it failed because of a bug
   */
  @GuardedBy("state")
  private void commitFailed(PendingCommit commit, @Nullable ErrorCodeException refused) {
    if (!state.pending.contains(commit.blocks.get(0))) {
      return; // dropped concurrently
    }
    if (refused == null || DirtyDataRetryPolicy.isPermanent(refused)) {
      log.error(
          "inode {}: a commit failed; uncommitted data is lost: {}",
          inode,
          refused == null ? "internal error" : refused.getMessage());
      state.dropUndurable();
    } else {
      inDoubt = commit;
      state.retry.failed();
      state.attemptFailed(commit.blocks.get(0), refused);
    }
  }

  // ---- other changes, ordered with the writes ----

  @Override
  public boolean attachToCommit(SetAttributes.Builder set) {
    chunks.passBornTo(set::setBorn);
    synchronized (state) {
      PendingBlock last = policy.defersCommits() ? null : state.pending.lastUnsent();
      if (state.committing || (state.active.isEmpty() && last == null)) {
        return false;
      }
      state.changed = store.clock().now();
      state.mtime = set.hasMtime() ? set.getMtime() : state.mtime;
      if (state.active.isEmpty() && last != null) {
        last.mtime = state.mtime;
      }
      state.attributes.add(set.build());
      return true;
    }
  }

  @Override
  public void abandon() {
    synchronized (state) {
      if (state.hasUndurable()) {
        log.error("inode {}: the last writes could not be uploaded and are lost", inode);
        state.dropUndurable();
      }
    }
  }

  @Override
  public void onFileDeleted() {
    log.debug("inode {} was removed; discarding the data written to it", inode);
    synchronized (state) {
      state.dropUndurable();
      state.onBlocksRemoved();
    }
  }
}
