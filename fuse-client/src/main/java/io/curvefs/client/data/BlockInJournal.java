package io.curvefs.client.data;

import io.curvefs.client.staging.StagedBlock;

/** What one block has to do with the write-back journal. Its file's lock guards it. */
public final class BlockInJournal {
  /** In the journal, safe or not yet; 0: the block goes from memory to the object store. */
  public long sequence;

  /** Of the journal, see {@link StagedBlock#writer}; 0: there is none. */
  public long writer;

  /**
   * When this block is committed, what the journal has of the file up to this number is too, or is
   * not wanted. Also of one that goes through from memory: a disk that failed may show the next
   * mount what was never safe in it.
   */
  public long mark;

  /** Somebody closed the file when this was the last: others may see it with all up to this. */
  public boolean closes;

  /** Safe in the journal. */
  public boolean safe;

  /** The last attempt to upload it from the journal failed. */
  public boolean uploadFailed;

  /** Is sent from memory, because the journal has not taken it. */
  public boolean dispatched;

  /** Nothing will ever refer to its object: who uploads it just now deletes it then. */
  public boolean unwanted;

  /** It is there, safe, by this number. */
  public void isSafe(long itsWriter, long itsSequence) {
    writer = itsWriter;
    sequence = itsSequence;
    mark = itsSequence;
    safe = true;
  }
}
