package io.curvefs.client.data;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.page.Page;
import io.curvefs.cache.page.PagedBytes;
import io.curvefs.client.content.WriteRetry;
import io.curvefs.client.meta.Attributes;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.SetAttributes;
import io.curvefs.slice.Layout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The bucket as the place of one file's blocks. They are sent as objects, in any order, and brought
 * to the metaserver once they are uploaded: in the order of freezing, because newer extents hide
 * older ones, and one request at a time. What is committed is durable. A block whose upload or
 * commit fails stays dirty and is retried by the next flush. A {@link CommitPolicy} decides what is
 * committed when. Thread-safe; the file's lock is never held over a request.
 */
public final class FileCommits implements BlockPlace {
  private static final Logger log = LoggerFactory.getLogger(FileCommits.class);

  /** Uploaded blocks that are committed without waiting for a flush: one chunk's worth. */
  private static final int COMMIT_BLOCKS = Layout.CHUNK_BYTES / Layout.BLOCK_BYTES;

  private final FileStore store;
  private final InodeId inode;
  private final ChunkMap chunks;
  private final WriteState state;
  private final CommitPolicy policy;

  /** The commit that got no answer; it is repeated before any other. Null: there is none. */
  @GuardedBy("state")
  private @Nullable Commit unanswered;

  private record Commit(List<PendingBlock> blocks, CommitExtents.Builder request) {}

  public FileCommits(
      FileStore store, InodeId inode, ChunkMap chunks, WriteState state, CommitPolicy policy) {
    this.store = store;
    this.inode = inode;
    this.chunks = chunks;
    this.state = state;
    this.policy = policy;
  }

  // ---- uploading ----

  @Override
  public void take(PendingBlock block) {
    synchronized (state) {
      state.pending.add(block);
      state.generation++;
    }
  }

  @Override
  public void send(PendingBlock block) {
    List<ByteBuffer> content;
    synchronized (state) {
      Window window = block.requireWindow();
      content = window.content();
      store.buffer().sending(window.pages().size());
    }
    upload(block, content);
  }

  private void upload(PendingBlock block, List<ByteBuffer> content) {
    store.upload(block.id, content).whenComplete((done, failure) -> uploaded(block, failure));
  }

  /** Starts the uploads that have failed again, with the same keys and bytes. */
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

  /** On a thread of the object store: must not block. */
  private void uploaded(PendingBlock block, @Nullable Throwable failure) {

    Window window;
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
    keepOrRelease(block, window, failure == null);
    if (commitDue) {
      begin();
    }
  }

  @GuardedBy("state")
  private void keepForRetry(PendingBlock block, Throwable failure) {
    if (!block.retried && !state.retry.isPaused()) {
      log.warn(
          "inode {}: an upload failed and is retried while the file is open: {}",
          inode,
          String.valueOf(failure.getMessage()));
    }
    store.buffer().failed(block.retried ? 0 : block.requireWindow().pages().size());
    block.retried = true;
    block.awaitsRetry = true;
    state.retry.failed();
    state.attemptFailed(block, failure);
  }

  /** A block that fills its pages goes on in the cache; the pages of others are free now. */
  public void keepOrRelease(PendingBlock block, Window window, boolean good) {
    List<Page> pages = window.pages();
    if (good && window.isDense()) {
      PagedBytes content = PagedBytes.adopt(pages, block.id.length());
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

  /** Whether a commit may be sent now. */
  @GuardedBy("state")
  private boolean mayCommit() {
    return !state.committing && !policy.isInDoubt();
  }

  public boolean isCommitDue() {
    return isCommitDue(COMMIT_BLOCKS);
  }

  /**
   * @param blocksMin uploaded ones that are worth a commit while others are still to come
   */
  public boolean isCommitDue(int blocksMin) {
    synchronized (state) {
      return mayCommit() && policy.isCommitDue(state.pending.uploadedPrefix() >= blocksMin);
    }
  }

  /** Commits soon, on another thread. */
  public void begin() {
    synchronized (state) {
      if (state.commitQueued || state.retry.isPaused()) {
        return; // all threads may be waiting for a metaserver
      }
      state.commitQueued = true;
    }
    store.background().execute(this::commitInBackground);
  }

  /**
   * Begins a commit if one is due: uploads that ended while there could be none have begun none.
   */
  @Override
  public void lookAgain() {
    if (isCommitDue()) {
      begin();
    }
  }

  private void commitInBackground() {
    boolean due;
    synchronized (state) {
      state.commitQueued = false;
      due = isCommitDue(1); // it may have been written to while this was waiting
    }
    try {
      while (due && commitUploaded()) {
        due = isCommitDue();
      }
    } catch (RefusedException e) {
      log.error("inode {}: cannot commit written data: {}", inode, e.getMessage());
      lookAgain();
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
      lookAgain(); // what was uploaded during our commits has begun none
    }
  }

  private void commitAll() throws RefusedException {
    long failuresBefore = state.failures();
    long attemptsBefore = state.attemptsFailed();
    long stuckAt = state.stuckAt();
    long last;
    synchronized (state) {
      last = state.pending.lastTurn();
    }
    retryUploads();
    while (true) {
      synchronized (state) {
        state.requireNoFailureSince(failuresBefore);
        if (!state.pending.hasUpTo(last)) {
          return;
        }
        state.requireNoFailedAttemptSince(attemptsBefore, last);
        if (!mayCommit() || state.pending.uploadedPrefix() == 0) {
          stuckAt = stuckAt(stuckAt);
          state.awaitChange(stuckAt);
          continue;
        }
      }
      if (commitUploaded()) {
        stuckAt = state.stuckAt();
      }
    }
  }

  /**
   * Until when a wait is worth while. Uploads take turns with those of all files: while this file
   * waits for its turn, the time counts from the last upload of any.
   *
   * @param before until when it was
   */
  public long stuckAt(long before) {
    synchronized (state) {
      long later = before;
      if (mayCommit()) {
        later =
            state.pending.isOnItsWay()
                ? store.buffer().patientUntil()
                : policy.patientUntil(before);
      }
      return later - before > 0 ? later : before;
    }
  }

  /**
   * Commits the blocks at the head of the queue that are uploaded, in one request.
   *
   * @return whether there were any, and they are committed
   */
  private boolean commitUploaded() throws RefusedException {
    awaitSession();
    List<PendingBlock> blocks;
    CommitExtents.Builder commit;
    SetAttributes attributes;
    synchronized (state) {
      Commit next = mayCommit() ? nextCommit() : null;
      if (next == null) {
        return false;
      }
      state.committing = true;
      blocks = next.blocks;
      commit = next.request;
      attributes = state.attributes.get();
    }

    Attributes after = null;
    RefusedException refused = null;
    try {
      after = store.namespace().commit(commit, attributes);
    } catch (RefusedException e) {
      refused = e;
    } finally {
      synchronized (state) {
        state.committing = false;
        if (after != null) {
          state.attributes.committed(attributes);
          chunks.committed(after, commit.getChunksList());
          if (commit.getRepeated()) {
            chunks.forget(); // newer extents may lie over those of the first attempt
          }
          state.pending.removeAll(blocks);
          policy.committedUpTo(blocks.get(blocks.size() - 1));
          state.gone();
        } else if (blocks.get(0).goesThrough()) {
          commitFailed(new Commit(blocks, commit), refused);
        } else {
          policy.notCommitted(refused);
        }
        state.notifyAll();
      }
    }
    if (refused != null) {
      policy.refused(blocks, refused);
      return false;
    }
    policy.done(blocks);
    return true;
  }

  /** A commit that is not sent for lack of a session is not in doubt afterwards. */
  private void awaitSession() throws RefusedException {
    synchronized (state) {
      PendingBlock first = state.pending.queue.peekFirst();
      if (first == null || !first.goesThrough()) {
        return; // the metaserver can always tell whether a block of a journal is committed
      }
    }
    try {
      store.namespace().meta().session();
    } catch (RefusedException e) {
      synchronized (state) {
        state.retry.failed();
      }
      throw e;
    }
  }

  /** Null: there is nothing to commit. */
  @GuardedBy("state")
  private @Nullable Commit nextCommit() {
    Commit again = unanswered;
    unanswered = null;
    if (again != null && state.pending.contains(again.blocks.get(0))) {
      again.request.setRepeated(true); // applied at most once, and never over newer data
      return again;
    }
    List<PendingBlock> blocks = state.pending.committable(policy.blocksMax());
    if (blocks.isEmpty()) {
      return null;
    }
    blocks.forEach(block -> block.sent = true);
    CommitExtents.Builder request =
        PendingBlocks.commit(inode, blocks)
            .setChanged(state.changed); // programs have seen it, and must not see it change
    policy.prepare(blocks, request);
    chunks.tellBorn(request::setBorn);
    return new Commit(blocks, request);
  }

  /**
   * @param refused null: it failed by a defect
   */
  @GuardedBy("state")
  private void commitFailed(Commit commit, @Nullable RefusedException refused) {
    if (!state.pending.contains(commit.blocks.get(0))) {
      return; // dropped meanwhile
    }
    if (refused == null || WriteRetry.isPermanent(refused)) {
      log.error(
          "inode {}: a commit failed; uncommitted data is lost: {}",
          inode,
          refused == null ? "internal error" : refused.getMessage());
      state.fail();
    } else {
      unanswered = commit;
      state.retry.failed();
      state.attemptFailed(commit.blocks.get(0), refused);
    }
  }

  // ---- other changes, in order with what was written ----

  @Override
  public WriteState.@Nullable Uncommitted uncommitted() {
    return state.uncommitted();
  }

  @Override
  public boolean takeAlong(SetAttributes.Builder set) {
    chunks.tellBorn(set::setBorn);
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
        state.fail();
      }
    }
  }

  @Override
  public void vanished() {
    log.debug("inode {} was removed; discarding the data written to it", inode);
    synchronized (state) {
      state.fail();
      state.gone();
    }
  }
}
