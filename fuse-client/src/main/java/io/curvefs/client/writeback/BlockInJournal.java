package io.curvefs.client.writeback;

import io.curvefs.client.data.PendingBlock;
import io.curvefs.client.staging.StagedBlock;

/** What one block has to do with the write-back journal. Its file's lock guards it. */
final class BlockInJournal implements PendingBlock.Custody {
  /** In the journal, safe or not yet; 0: the block goes from memory to the object store. */
  long sequence;

  /** Of the journal, see {@link StagedBlock#writer}; 0: there is none. */
  long writer;

  /**
   * When this block is committed, what the journal has of the file up to this number is too, or is
   * not wanted. Also of one that goes through from memory: a disk that failed may show the next
   * mount what was never safe in it.
   */
  long mark;

  /** Somebody closed the file when this was the last: others may see it with all up to this. */
  boolean closes;

  /** Safe in the journal. */
  boolean safe;

  /** The last attempt to upload it from the journal failed. */
  boolean uploadFailed;

  /** Is sent from memory, because the journal has not taken it. */
  boolean dispatched;

  /** Nothing will ever refer to its object: who uploads it just now deletes it then. */
  boolean unwanted;

  /** It is there, safe, by this number. */
  void isSafe(long itsWriter, long itsSequence) {
    writer = itsWriter;
    sequence = itsSequence;
    mark = itsSequence;
    safe = true;
  }

  static BlockInJournal of(PendingBlock block) {
    if (block.custody instanceof BlockInJournal known) {
      return known;
    }
    BlockInJournal begun = new BlockInJournal();
    block.custody = begun;
    return begun;
  }

  @Override
  public boolean holdsBlock() {
    return sequence != 0;
  }
}
