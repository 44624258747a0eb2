package io.curvefs.client.file.writeback;

import io.curvefs.client.file.StrandedWrites;
import io.curvefs.client.file.object.CommitOrder;
import io.curvefs.client.file.object.FileExtentCache;
import io.curvefs.client.file.object.JournaledWrites;
import io.curvefs.client.file.object.PendingBlock;
import io.curvefs.client.file.object.UncommittedFileWrites;
import io.curvefs.client.file.writeback.journal.StagedBlock;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.ContentMutator;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.session.PendingWriteClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Inode;
import io.curvefs.proto.MarkPending;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.ServedSpans;
import io.curvefs.slice.PendingWrites;
import java.util.List;
import java.util.OptionalLong;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sets the pending marks that make other mounts wait for one file's journaled blocks. A mark covers
 * only blocks that are durable in the journal. Thread-safe.
 */
record PendingMarkSender(
    ContentMutator content,
    MetaClient meta,
    InodeId inode,
    FileExtentCache chunks,
    UncommittedFileWrites state,
    JournaledWrites journaled) {
  private static final Logger log = LoggerFactory.getLogger(PendingMarkSender.class);

  /** Marks all durable blocks. Returns false if the caller must commit them instead. */
  boolean tryMark() throws ErrorCodeException {
    CommitOrder.Turn<List<PendingBlock>> due = journaled.beginMarking();
    if (due == null) {
      return true;
    }
    try (due) {
      for (PendingBlock last : due.content()) {
        if (!tryMarkUpTo(last)) {
          return false;
        }
      }
      return true;
    }
  }

  private boolean tryMarkUpTo(PendingBlock last) throws ErrorCodeException {
    PendingWriteClient marks = meta.pendingWrites();
    if (!marks.isAvailable() || last.position().writer() == 0) {
      return false;
    }
    MarkPending.Builder mark =
        MarkPending.newBuilder()
            .setInode(inode.value())
            .setOrdered(true)
            .setMtime(last.mtime())
            .setChanged(last.changed())
            .setWrite(
                marks
                    .newMark()
                    .setWriter(last.position().writer())
                    .setSequence(last.position().sequence()));
    if (!journaled.prepareMark(mark, last, state.isLate())) {
      return false;
    }
    chunks.passGenerationTo(mark::setGeneration);
    Attributes after = content.markPending(mark);
    if (after == null && mark.hasServed() && tryAdvance(mark.getServedBuilder())) {
      after = content.markPending(mark);
    }
    if (after != null) {
      journaled.marked(last, after);
    }
    return after != null;
  }

  /** The leader also refuses a mark if it has applied a change, but not recorded its ranges yet. */
  private boolean tryAdvance(ServedSpans.Builder served) throws ErrorCodeException {
    if (served.getVersion() < 0) {
      return false;
    }
    int session = meta.pendingWrites().session();
    OptionalLong now =
        new StrandedWrites(session, served.getVersion(), served.getSpansList())
            .versionIfUntouched(meta, inode);
    now.ifPresent(served::setVersion);
    return now.isPresent();
  }

  /**
   * Makes a marked file unreadable if the journal has lost some of its blocks but still has later
   * ones. For example, if blocks 1 and 3 survive and block 2 does not, the commit of block 3 would
   * end the mark and leave a hole that reads as zeros. The file therefore gets another mark, for a
   * writer that no mount reports, so that its data counts as lost.
   *
   * @param recovered the file's blocks that an earlier mount left, oldest first
   */
  void markIfIncomplete(List<StagedBlock> recovered) throws ErrorCodeException {
    Inode file = null;
    long before = 0;
    for (StagedBlock block : recovered) {
      if (block.previous() != 0 && block.previous() != before) {
        file = file != null ? file : meta.reads().chunks(inode, 0, 1).getInodes(0);
        markIfLost(file, block.writerId(), block.previous());
      }
      before = block.sequence();
    }
  }

  private void markIfLost(Inode file, long writer, long missing) throws ErrorCodeException {
    for (PendingWrite mark : file.getPendingList()) {
      if (mark.getWriter() == writer && missing > PendingWrites.watermark(file, writer)) {
        log.error("write-back: the journal has lost acknowledged data of inode {}", inode);
        content.markPending(
            MarkPending.newBuilder()
                .setInode(inode.value())
                .setMtime(file.getMtime())
                .setChanged(file.getCtime())
                .setWrite(
                    mark.toBuilder()
                        .setWriter(PendingWrites.writerOfGap(writer))
                        .clearNextAfter()
                        .clearNextAge()));
      }
    }
  }
}
