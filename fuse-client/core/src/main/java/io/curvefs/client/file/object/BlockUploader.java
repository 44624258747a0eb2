package io.curvefs.client.file.object;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cache.page.BufferPage;
import io.curvefs.cache.page.PagedBytes;
import io.curvefs.client.file.StrandedWrites;
import io.curvefs.client.meta.Attributes;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.PendingWrite;
import io.curvefs.runtime.io.ChecksummedBuffers;
import io.curvefs.runtime.io.UnitChecksums;
import io.curvefs.slice.ChunkLayout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Uploads one file's sealed blocks to the bucket, and commits them to the metaserver. A committed
 * block is durable. This class does the I/O, and reports each outcome to {@link CommitPlanner},
 * which decides what happens next. Thread-safe.
 *
 * <p>Uploads may finish in any order. Blocks are committed in the order in which they were sealed,
 * one request at a time, because newer extents hide older ones. For example, if block 2 overwrites
 * part of block 1 and is uploaded first, its commit still waits for block 1. If an upload or a
 * commit fails, the block stays pending and the next flush retries it.
 *
 * <p>The data of an inline block is sent in its commit. The mount uploads such a block only if the
 * metaserver declines the data.
 *
 * <p>A write may repeat data that this host was served, as a mapped page does. Its commit expects
 * that data in the file, and is otherwise redone by {@link CommitMerger}.
 */
public final class BlockUploader implements BlockSink {
  private static final Logger log = LoggerFactory.getLogger(BlockUploader.class);

  /** This many uploaded blocks (one chunk) are committed without waiting for a flush. */
  private static final int COMMIT_BLOCKS = ChunkLayout.CHUNK_BYTES / ChunkLayout.BLOCK_BYTES;

  private final ObjectIoContext store;
  private final InodeId inode;
  private final FileExtentCache chunks;
  private final UncommittedFileWrites state;
  private final CommitPlanner planner;
  private final JournalCommitListener listener;

  public BlockUploader(
      ObjectIoContext store,
      InodeId inode,
      FileExtentCache chunks,
      UncommittedFileWrites state,
      JournalCommitListener listener) {
    this.store = store;
    this.inode = inode;
    this.chunks = chunks;
    this.state = state;
    this.planner = new CommitPlanner(store, inode, chunks, state);
    this.listener = listener;
  }

  // ---- uploading ----

  /** Uploads a block from memory, unless it is journaled, dropped or already being uploaded. */
  @Override
  public void send(PendingBlock block) {
    List<ByteBuffer> content = planner.beginUpload(block);
    if (content == null) {
      return;
    }
    if (block.inline() != null) {
      store.cache().share(block.id(), content).thenRun(() -> planner.shared(block));
    } else {
      upload(block, content);
    }
  }

  private void upload(PendingBlock block, List<ByteBuffer> content) {
    ChecksummedBuffers body = ChecksummedBuffers.copyOf(content);
    store
        .upload(block.id(), body)
        .whenComplete((done, failure) -> uploaded(block, body.knownChecksums(), failure));
  }

  /** Retries the failed uploads with the same keys and data. */
  private void retryUploads() {
    planner.beginRetries().forEach(this::upload);
  }

  /** Handles the end of an upload. Runs on an object store thread and must not block. */
  private void uploaded(
      PendingBlock block, @Nullable UnitChecksums checksums, @Nullable Throwable failure) {
    if (failure != null) {
      planner.uploadFailed(block, failure);
      return;
    }
    cacheOrRelease(block, planner.uploaded(block), true, checksums);
    scheduleCommitIfDue();
  }

  /**
   * Disposes of a block's pages. They move into the block cache if the data is good and is
   * contiguous from the start of the first page. Otherwise they are freed.
   */
  public void cacheOrRelease(PendingBlock block, DirtyBlock window, boolean good) {
    cacheOrRelease(block, window, good, null);
  }

  private void cacheOrRelease(
      PendingBlock block, DirtyBlock window, boolean good, @Nullable UnitChecksums checksums) {
    List<BufferPage> pages = window.pages();
    if (good && window.isDense()) {
      PagedBytes content = PagedBytes.adopt(pages, block.id().length(), checksums);
      try {
        store.cache().offer(block.id().writtenTo(inode.value()), content);
      } finally {
        content.release();
        store.buffer().handOver(pages.size());
      }
    } else {
      store.buffer().release(pages);
    }
  }

  // ---- committing ----

  @Override
  public void scheduleCommitIfDue() {
    scheduleCommitIfDue(COMMIT_BLOCKS);
  }

  /**
   * Schedules a commit on a background thread if one is due.
   *
   * @param blocksMin the number of uploaded blocks that justifies a commit while more are to come
   */
  public void scheduleCommitIfDue(int blocksMin) {
    if (planner.tryQueueCommit(blocksMin)) {
      store.background().execute(this::commitInBackground);
    }
  }

  private void commitInBackground() {
    boolean due = planner.dequeueCommit();
    try {
      while (due && commitUploaded()) {
        due = planner.isCommitDue(COMMIT_BLOCKS);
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
  public void awaitCommitted() throws ErrorCodeException {
    try {
      commitAll();
    } finally {
      // Uploads that completed during these commits have not scheduled a commit of their own.
      scheduleCommitIfDue();
    }
  }

  private void commitAll() throws ErrorCodeException {
    CommitPlanner.Flush flush = planner.beginFlush();
    retryUploads();
    boolean progressed = false;
    while (true) {
      CommitPlanner.FlushStep step = planner.awaitFlushStep(flush, progressed);
      if (step == CommitPlanner.FlushStep.DONE) {
        return;
      }
      if (step == CommitPlanner.FlushStep.RETRY_UPLOADS) {
        retryUploads();
      }
      progressed = step == CommitPlanner.FlushStep.COMMIT && commitUploaded();
    }
  }

  /**
   * Commits the uploaded blocks at the head of the queue in one request.
   *
   * @return whether there were any and they were committed
   */
  private boolean commitUploaded() throws ErrorCodeException {
    awaitPredecessors();
    SessionId session = awaitSession();
    try {
      StrandedWrites stranded = state.strandedBefore(Long.MAX_VALUE);
      if (stranded != null && !state.hasOpenRequest()) {
        dropIfOvertaken(stranded);
      }
    } catch (ErrorCodeException e) {
      planner.backOff();
      throw e;
    }
    CommitOrder.Turn<PendingCommit> turn = planner.beginCommit();
    if (turn == null) {
      return false;
    }
    PendingCommit commit = turn.content();
    Attributes after;
    try {
      after = sendCommit(commit, session);
    } catch (ErrorCodeException e) {
      return handleRefusal(turn, e);
    } catch (CommitMerger.MarksPendingException e) {
      planner.commitAwaitsMarks(turn, e.marks());
      return false;
    } catch (CommitMerger.BaseLostException e) {
      return dropUnmergeable(turn, e);
    } catch (AppendCopier.CopyFailedException e) {
      planner.commitPostponed(turn, e);
      return false;
    } catch (RuntimeException | Error e) {
      if (planner.commitFailed(turn, null)) {
        listener.onInDoubt(null);
      }
      throw e;
    }
    List<Integer> toMerge = TailMerger.dueChunks(commit.request(), after);
    Map<PendingBlock, DirtyBlock> carried = planner.committed(turn, after, !toMerge.isEmpty());
    try {
      carried.forEach((block, window) -> cacheOrRelease(block, window, true));
      int inlineBytes =
          commit.request().getInlineBlocksList().stream()
              .mapToInt(block -> block.getData().size())
              .sum();
      if (inlineBytes > 0) {
        store.smallWrites().onAccepted(inlineBytes);
      }
      store.tails().logs().onCommitted(commit.request(), after, chunks);
      // The file's next commit waits for the merge, so that appends cannot outrun it.
      toMerge.forEach(index -> store.tails().merge(store, inode, chunks, index, inlineBytes > 0));
    } finally {
      turn.close();
      // This comes last, so that a caller who waits for an empty journal also waits for the merge.
      listener.onCommitted(commit.blocks());
    }
    return true;
  }

  /**
   * Waits for the other mounts' data that must be committed before this file's next block. The wait
   * is short, so that an outage of another host does not occupy a background thread.
   */
  private void awaitPredecessors() throws ErrorCodeException {
    List<PendingWrite> marks = planner.awaitedPredecessors();
    try {
      if (!marks.isEmpty() && store.namespace().uploads().areOver(inode, marks)) {
        planner.predecessorsEnded(marks);
      }
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT) {
        planner.backOff();
        throw e;
      }
      planner.predecessorsEnded(marks); // The file is gone, which the commit will detect too.
    }
  }

  private Attributes sendCommit(PendingCommit commit, @Nullable SessionId session)
      throws ErrorCodeException,
          AppendCopier.CopyFailedException,
          CommitMerger.MarksPendingException,
          CommitMerger.BaseLostException {
    CommitMerger merger = new CommitMerger(store, inode, state.overlay(), commit);
    for (int attempt = 1; ; attempt++) {
      try {
        return store
            .namespace()
            .content()
            .commit(
                commit.request(),
                commit.attributes(),
                store.tails().logs().isContinuedBy(commit.request()),
                request -> planner.setCondition(request, commit, state.isLate(), session));
      } catch (ErrorCodeException e) {
        switch (e.errorCode()) {
          case SPANS_CHUNKS -> new AppendCopier(store, inode).addCopies(commit, attempt);
          case OVERWRITTEN -> merger.merge();
          default -> throw e;
        }
      }
    }
  }

  /** Drops a commit's blocks with the sticky error. */
  private boolean dropUnmergeable(
      CommitOrder.Turn<PendingCommit> turn, CommitMerger.BaseLostException lost)
      throws ErrorCodeException {
    String cause =
        "another host has written to the same range of inode "
            + inode
            + ", and the earlier data that a merge needs is gone: lock the range, or give each host"
            + " whole pages";
    ErrorCodeException error = ErrorCodeException.forUser(ErrorCode.EIO, cause);
    if (turn.content().isWriteThrough()) {
      return handleRefusal(turn, error);
    }
    List<PendingBlock> dropped = planner.commitUnmergeable(turn, lost.mtime());
    if (dropped.isEmpty()) {
      return false;
    }
    listener.onUnmergeable(dropped, cause);
    throw error;
  }

  /**
   * Handles a commit that has failed with an error code. Returns true if the blocks were then
   * committed by an immediate second attempt.
   */
  private boolean handleRefusal(CommitOrder.Turn<PendingCommit> turn, ErrorCodeException refused)
      throws ErrorCodeException {
    PendingCommit commit = turn.content();
    if (refused.errorCode() == ErrorCode.CHANGED && commit.request().hasIfVersion()) {
      planner.commitOvertaken(turn);
      return commitUploaded();
    }
    if (refused.errorCode() == ErrorCode.CHANGED && commit.isWriteThrough() && state.isLate()) {
      dropLate(Long.MAX_VALUE);
    }
    if (refused.errorCode() == ErrorCode.INLINE_DECLINED) {
      List<PendingBlock> journaled = planner.commitDeclined(turn);
      store.smallWrites().onDeclined();
      listener.onDeclined(journaled);
      retryUploads();
    } else if (planner.commitFailed(turn, refused)) {
      listener.onInDoubt(refused);
    } else {
      throw refused;
    }
    return false;
  }

  /**
   * Waits until the mount has a session, and returns it. A write-through commit that failed for
   * lack of a session would otherwise be treated as possibly applied. Returns null if the next
   * commit is not write-through, and so does not need this precaution.
   */
  private @Nullable SessionId awaitSession() throws ErrorCodeException {
    if (!planner.isNextCommitWriteThrough()) {
      return null; // the metaserver can always determine whether a journaled block is committed
    }
    try {
      return store.meta().session();
    } catch (ErrorCodeException e) {
      planner.backOff();
      throw e;
    }
  }

  @Override
  public boolean dropObsolete(Attributes file) throws ErrorCodeException {
    long version = file.dataVersion();
    StrandedWrites stranded = state.strandedBefore(version);
    if (state.hasOpenRequest()) {
      if (stranded != null) {
        awaitStrandedRequests(version);
      }
      return stranded != null;
    }
    return state.isLate() ? dropLate(version) : stranded != null && dropIfOvertaken(stranded);
  }

  /** Stranded writes can be neither dropped nor served while a request's outcome is unknown. */
  private void awaitStrandedRequests(long version) throws ErrorCodeException {
    try {
      awaitCommitted();
    } catch (ErrorCodeException e) {
      if (e.errorCode() == ErrorCode.EINTR) {
        throw e;
      }
      if (state.hasStrandedRequestBefore(version)) {
        throw new ErrorCodeException(
            ErrorCode.EIO,
            "the outcome of a commit from before a lost session is unknown: " + e.getMessage());
      }
    }
    state.awaitStrandedRequestsBefore(version); // such as a merge that follows the commit
  }

  /**
   * Returns whether the writes may replace newer data. They are then dropped, unless a request has
   * overlapped the comparison.
   */
  @CanIgnoreReturnValue
  private boolean dropIfOvertaken(StrandedWrites stranded) throws ErrorCodeException {
    OptionalLong untouched = stranded.versionIfUntouched(store.meta(), inode);
    if (state.onCompared(stranded, untouched)) {
      StrandedWrites.logDropped(inode, state.writers());
    }
    return untouched.isEmpty();
  }

  /**
   * Drops late data that exists only in memory, if the given data version may include another
   * mount's change, or if the data includes expired appends. Returns whether it dropped any.
   */
  @CanIgnoreReturnValue
  public boolean dropLate(long version) {
    boolean hasDropped = state.dropLate(version);
    if (hasDropped) {
      state.writers().logDropped(inode);
    }
    return hasDropped;
  }

  @Override
  public void onFileDeleted() {
    state.fileDeleted();
  }
}
