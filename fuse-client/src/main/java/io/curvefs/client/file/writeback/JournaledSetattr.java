package io.curvefs.client.file.writeback;

import io.curvefs.client.file.FileAttributeView;
import io.curvefs.client.file.object.BlockSink;
import io.curvefs.client.file.object.PendingBlock;
import io.curvefs.client.file.writeback.journal.Journal;
import io.curvefs.client.meta.Attributes;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Timestamp;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Orders attribute changes and truncation of one file with its journaled writes. Thread-safe; the
 * file's lock is never held during a request.
 */
final class JournaledSetattr {
  private static final Logger log = LoggerFactory.getLogger(JournaledSetattr.class);

  private final JournaledBlockUploader commits;
  private final Journal journal;

  JournaledSetattr(JournaledBlockUploader commits, Journal journal) {
    this.commits = commits;
    this.journal = journal;
  }

  /**
   * Sends deferred attribute changes now. They are not journaled, so they must not wait for the
   * deferred commit.
   */
  void sendAttributes() throws ErrorCodeException {
    SetAttributes attributes;
    Timestamp changed;
    synchronized (commits.state) {
      if (!commits.state.attributes.isEmpty()) {
        commits.awaitNotCommitting(); // the commit in flight may include them
      }
      if (commits.state.attributes.isEmpty()) {
        return;
      }
      attributes = commits.state.attributes.get();
      changed = commits.state.changed;
      // one request at a time, so that an older one cannot arrive later
      commits.state.committing = true;
    }
    boolean sent = false;
    try {
      commits.store.namespace().setAttributes(attributes, changed);
      sent = true;
    } finally {
      synchronized (commits.state) {
        commits.state.committing = false;
        if (sent) {
          commits.state.attributes.committed(attributes);
        }
        commits.state.notifyAll();
      }
      commits.scheduleCommitIfDue();
    }
  }

  /** See {@link BlockSink#change}. */
  Optional<Attributes> change(SetAttributes.Builder set, FileAttributeView.AttributeSource action)
      throws IOException {
    if (set.hasLength()) {
      return set.getLength() == 0 ? truncateToZero(set, action) : Optional.empty();
    }
    if (set.hasMtime()) {
      setTimes(set.getMtime());
    }
    return Optional.empty();
  }

  /**
   * Sets the modification time that the data written so far gives the file, even if it is committed
   * later.
   */
  private void setTimes(Timestamp explicitMtime) throws IOException {
    CompletableFuture<Void> safe = null;
    synchronized (commits.state) {
      commits.awaitNotCommitting();
      if (commits.state.pending.isEmpty()) {
        return;
      }
      if (!commits.state.pending.hasWriteThrough()) {
        commits.staged.setTimes(explicitMtime);
        commits.state.mtime = explicitMtime;
        safe = journal.appendMtime(commits.inode, commits.staged.lastSequence(), explicitMtime);
      }
    }
    try {
      if (safe != null) {
        safe.get(commits.state.stallDeadline() - System.nanoTime(), TimeUnit.NANOSECONDS);
        return;
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new ErrorCodeException(ErrorCode.EINTR);
    } catch (ExecutionException | TimeoutException e) {
      log.warn(
          "inode {}: cannot record the modification time in the journal: {}",
          commits.inode,
          e.getMessage());
    }
    commits.awaitCommitted();
  }

  /**
   * Truncates the file to zero length. Its journaled blocks are dropped instead of committed; the
   * same request records that at the metaserver, so that the next mount does not commit them.
   *
   * @param set the request for the metaserver
   * @param action sends the request
   * @return the new attributes, or empty if the caller must drain the file first
   */
  private Optional<Attributes> truncateToZero(
      SetAttributes.Builder set, FileAttributeView.AttributeSource action)
      throws ErrorCodeException {
    List<PendingBlock> dropped;
    synchronized (commits.state) {
      commits.awaitNotCommitting();
      if (commits.state.hasUndurable() || commits.staged.hasNonDurable()) {
        return Optional.empty();
      }
      commits.state.committing = true; // blocks other commits until this finishes
      dropped = commits.state.pending.all();
      set.addAllStaged(JournaledBlockQueue.marks(dropped));
    }
    boolean emptied = false;
    try {
      Attributes after = action.get();
      emptied = true;
      return Optional.of(after);
    } finally {
      synchronized (commits.state) {
        commits.state.committing = false;
        if (emptied) {
          commits.onTruncatedToZero(dropped);
        }
        commits.state.notifyAll();
      }
      if (emptied) {
        commits.dropFromJournal(dropped);
      }
      commits.scheduleCommitIfDue();
    }
  }
}
