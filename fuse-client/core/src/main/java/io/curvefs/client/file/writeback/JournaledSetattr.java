package io.curvefs.client.file.writeback;

import io.curvefs.client.file.FileAttributeView;
import io.curvefs.client.file.object.BlockSink;
import io.curvefs.client.file.object.CommitOrder;
import io.curvefs.client.file.object.JournalPosition;
import io.curvefs.client.file.object.JournaledWrites;
import io.curvefs.client.file.object.ObjectIoContext;
import io.curvefs.client.file.object.PendingBlock;
import io.curvefs.client.file.object.WriteOverlay;
import io.curvefs.client.meta.Attributes;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Timestamp;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Orders attribute changes and truncation of one file with its journaled writes. Thread-safe. */
final class JournaledSetattr {
  private static final Logger log = LoggerFactory.getLogger(JournaledSetattr.class);

  private final ObjectIoContext store;
  private final InodeId inode;
  private final JournaledWrites state;
  private final JournaledBlockUploader commits;

  JournaledSetattr(
      ObjectIoContext store, InodeId inode, JournaledWrites state, JournaledBlockUploader commits) {
    this.store = store;
    this.inode = inode;
    this.state = state;
    this.commits = commits;
  }

  /**
   * Sends deferred attribute changes now. They are not journaled, so they must not wait for the
   * deferred commit.
   */
  void sendAttributes() throws ErrorCodeException {
    CommitOrder.Turn<WriteOverlay.UncommittedChanges> turn = state.beginAttributesRequest();
    if (turn == null) {
      return;
    }
    try (turn) {
      WriteOverlay.UncommittedChanges changes = turn.content();
      store.namespace().content().setAttributes(changes.attributes(), changes.changed());
      state.attributesSent(changes.attributes());
    } finally {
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
    CompletableFuture<Void> safe = state.setJournaledMtime(explicitMtime);
    try {
      if (safe != null) {
        store.scheduler().await(safe, store.buffer().stallTimeout());
        return;
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new ErrorCodeException(ErrorCode.EINTR);
    } catch (ExecutionException | TimeoutException e) {
      log.warn(
          "inode {}: cannot record the modification time in the journal: {}",
          inode,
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
    CommitOrder.Turn<List<PendingBlock>> turn = state.beginTruncation();
    if (turn == null) {
      return Optional.empty();
    }
    try (turn) {
      List<PendingBlock> obsolete = turn.content();
      set.addAllStaged(JournalPosition.ranges(obsolete));
      Attributes after = action.get();
      state.truncated(obsolete);
      commits.dropFromJournal(obsolete);
      return Optional.of(after);
    } finally {
      commits.scheduleCommitIfDue();
    }
  }
}
