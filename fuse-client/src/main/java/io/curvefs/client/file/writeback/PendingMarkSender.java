package io.curvefs.client.file.writeback;

import io.curvefs.client.file.AttributesToCommit;
import io.curvefs.client.file.object.FileExtentCache;
import io.curvefs.client.file.object.PendingBlock;
import io.curvefs.client.file.object.UncommittedFileWrites;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.PendingWriteClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.MarkPending;
import java.util.List;

/**
 * Sets the pending marks that make other mounts wait for one file's journaled blocks. A mark covers
 * only blocks that are durable in the journal. Thread-safe.
 */
record PendingMarkSender(
    NamespaceClient namespace, InodeId inode, FileExtentCache chunks, UncommittedFileWrites state) {

  /** Marks all durable blocks. Returns false if the caller must commit them instead. */
  boolean tryMark() throws ErrorCodeException {
    List<PendingBlock> due = state.beginMarking();
    if (due.isEmpty()) {
      return true;
    }
    try {
      for (PendingBlock last : due) {
        if (!tryMarkUpTo(last)) {
          return false;
        }
      }
      return true;
    } finally {
      state.endMarking();
    }
  }

  private boolean tryMarkUpTo(PendingBlock last) throws ErrorCodeException {
    PendingWriteClient marks = namespace.meta().pendingWrites();
    if (!marks.isAvailable() || last.position().writer() == 0) {
      return false;
    }
    MarkPending.Builder mark =
        MarkPending.newBuilder()
            .setInode(inode.value())
            .setMtime(last.mtime())
            .setChanged(last.changed())
            .setWrite(
                marks
                    .newMark()
                    .setWriter(last.position().writer())
                    .setSequence(last.position().sequence())
                    .setLength(state.lengthWith(last)));
    chunks.passBornTo(mark::setBorn);
    Attributes after = namespace.markPending(mark, AttributesToCommit.NONE);
    if (after != null) {
      state.marked(last, after);
    }
    return after != null;
  }
}
