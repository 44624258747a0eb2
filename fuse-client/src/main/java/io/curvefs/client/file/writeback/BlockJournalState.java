package io.curvefs.client.file.writeback;

import io.curvefs.client.file.object.PendingBlock;
import io.curvefs.client.file.writeback.journal.StagedBlock;
import io.curvefs.slice.ObjectDeletionPolicy;
import io.curvefs.slice.ObjectFacts;

/** The write-back journal state of one block. Guarded by its file's lock. */
final class BlockJournalState implements PendingBlock.StagingState {
  /**
   * The journal sequence number, whether or not the record is durable yet; 0 if the block is
   * uploaded directly from memory.
   */
  long sequence;

  /** The journal's id (see {@link StagedBlock#writerId}), or 0 if there is none. */
  long writer;

  /**
   * Once this block is committed, all of the file's journal records up to this sequence number are
   * committed or obsolete. Also set for a block that bypasses the journal, because after a disk
   * failure the next mount may find records that were never reported durable.
   */
  long mark;

  /**
   * Whether this was the file's last block when it was closed, so that other mounts may see the
   * file up to here.
   */
  boolean lastBeforeClose;

  /** Whether the block is durable in the journal. */
  boolean durable;

  /** The last attempt to upload it from the journal failed. */
  boolean uploadFailed;

  /** Whether an upload from memory was started because the journal did not accept the block. */
  boolean dispatched;

  /** Whether the block was dropped, so that no further commit of it will be sent. */
  boolean dropped;

  /** The number of its commits that were sent and not certainly rejected. */
  int commitsSent;

  /** Whether the mount may delete the block's object. */
  boolean mayDeleteObject() {
    return ObjectDeletionPolicy.decide(
            ObjectFacts.of(ObjectFacts.Source.WRITER)
                .with(ObjectFacts.Fact.WRITE_PENDING, !dropped)
                .with(ObjectFacts.Fact.COMMIT_SENT, commitsSent > 0))
        .allowsDeletion();
  }

  /** Marks the block as durable in a journal under the given sequence number. */
  void markDurable(long itsWriter, long itsSequence) {
    writer = itsWriter;
    sequence = itsSequence;
    mark = itsSequence;
    durable = true;
  }

  static BlockJournalState of(PendingBlock block) {
    if (block.staging instanceof BlockJournalState known) {
      return known;
    }
    BlockJournalState begun = new BlockJournalState();
    block.staging = begun;
    return begun;
  }

  @Override
  public boolean holdsBlock() {
    return sequence != 0;
  }
}
