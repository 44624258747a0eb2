package io.curvefs.client.writeback;

import io.curvefs.client.content.FileContent;
import io.curvefs.client.data.BlockPlace;
import io.curvefs.client.data.PendingBlock;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.staging.Journal;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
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
 * Changes of one file other than writes, in order with what of it is in the journal. Thread-safe;
 * the file's lock is never held over a request.
 */
final class OrderedChanges {
  private static final Logger log = LoggerFactory.getLogger(OrderedChanges.class);

  private final StagedCommits commits;
  private final Journal journal;

  OrderedChanges(StagedCommits commits, Journal journal) {
    this.commits = commits;
    this.journal = journal;
  }

  /** Attributes have no place in the journal: they do not wait for the late commit. */
  void sendAttributes() throws RefusedException {
    SetAttributes attributes;
    Timestamp changed;
    synchronized (commits.state) {
      if (!commits.state.attributes.isEmpty()) {
        commits.awaitNotCommitting(); // who commits may bring them along
      }
      if (commits.state.attributes.isEmpty()) {
        return;
      }
      attributes = commits.state.attributes.get();
      changed = commits.state.changed;
      commits.state.committing = true; // one request at a time, lest an older one comes later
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
      commits.lookAgain();
    }
  }

  /** See {@link BlockPlace#change}. */
  Optional<Attributes> change(SetAttributes.Builder set, FileContent.AttributeSource action)
      throws IOException {
    if (set.hasLength()) {
      return set.getLength() == 0 ? empty(set, action) : Optional.empty();
    }
    if (set.hasMtime()) {
      setTimes(set.getMtime());
    }
    return Optional.empty();
  }

  /**
   * What is written so far gives the file this modification time, although it may be committed
   * later.
   */
  private void setTimes(Timestamp byHand) throws IOException {
    CompletableFuture<Void> safe = null;
    synchronized (commits.state) {
      commits.awaitNotCommitting();
      if (commits.state.pending.isEmpty()) {
        return;
      }
      if (!commits.state.pending.hasGoingThrough()) {
        commits.staged.setTimes(byHand);
        commits.state.mtime = byHand;
        safe = journal.times(commits.inode, commits.staged.last(), byHand);
      }
    }
    try {
      if (safe != null) {
        safe.get(commits.state.stuckAt() - System.nanoTime(), TimeUnit.NANOSECONDS);
        return;
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new RefusedException(Refusal.EINTR);
    } catch (ExecutionException | TimeoutException e) {
      log.warn(
          "inode {}: cannot record the modification time in the journal: {}",
          commits.inode,
          e.getMessage());
    }
    commits.awaitCommitted();
  }

  /**
   * Empties the file. What of it is in the journal is then dropped instead of committed; the
   * metaserver is told so in the same request, lest the next mount commits it.
   *
   * @param set what is asked of the metaserver
   * @param action asks it
   * @return empty when that cannot be done now: drain first
   */
  private Optional<Attributes> empty(SetAttributes.Builder set, FileContent.AttributeSource action)
      throws RefusedException {
    List<PendingBlock> dropped;
    synchronized (commits.state) {
      commits.awaitNotCommitting();
      if (commits.state.hasUndurable() || commits.staged.hasUnsafe()) {
        return Optional.empty();
      }
      commits.state.committing = true; // nobody else does until this is over
      dropped = commits.state.pending.all();
      set.addAllStaged(BlocksInJournal.marks(dropped));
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
          commits.emptiedOf(dropped);
        }
        commits.state.notifyAll();
      }
      if (emptied) {
        commits.dropFromJournal(dropped);
      }
      commits.lookAgain();
    }
  }
}
