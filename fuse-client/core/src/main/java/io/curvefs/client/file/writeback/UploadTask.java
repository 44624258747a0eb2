package io.curvefs.client.file.writeback;

import io.curvefs.client.file.object.PendingBlock;

/**
 * A journaled block to upload.
 *
 * @param arrival its number among the blocks of all journals
 * @param attempts the number of failed attempts
 * @param unread how many of the latest attempts failed because the journal could not read the block
 * @param goodReads how many blocks its journal had read when the last attempt failed
 */
record UploadTask(
    BlockOwner owner,
    PendingBlock block,
    long arrival,
    int attempts,
    int unread,
    long goodReads,
    Priority priority) {
  /** The upload priority, highest first. It depends on the waiters for the block's file. */
  enum Priority {
    /** A caller on this host, possibly with a directory locked. */
    LOCAL,
    /** Another mount. */
    REMOTE,
    NONE
  }

  /** Minimum bytes charged per block, which limits the number of small blocks in flight. */
  static final long CHARGE_BYTES_MIN = 384 << 10;

  UploadTask withPriority(Priority now) {
    return new UploadTask(owner, block, arrival, attempts, unread, goodReads, now);
  }

  UploadTask retry(int unreadNow, long goodReadsNow) {
    return new UploadTask(
        owner, block, arrival, attempts + 1, unreadNow, goodReadsNow, Priority.NONE);
  }

  long sequence() {
    return block.position().sequence();
  }

  long chargeBytes() {
    return Math.max(CHARGE_BYTES_MIN, block.id().length());
  }

  /** Orders the next tasks of two journals, whose sequence numbers are unrelated. */
  boolean precedes(UploadTask other) {
    return priority != other.priority
        ? priority.compareTo(other.priority) < 0
        : arrival < other.arrival;
  }
}
