package io.curvefs.client.file.writeback;

import io.curvefs.client.file.object.PendingBlock;

/**
 * A journaled block to upload.
 *
 * @param arrival the block's number in the order in which the blocks of all journals were queued
 * @param attempts the number of failed attempts
 * @param unread how many of the latest attempts failed because the journal could not read the block
 * @param goodReads how many blocks had been read successfully from its journal when the last
 *     attempt failed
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
    /** A caller on this host is waiting, possibly with a directory locked. */
    LOCAL,
    /** Another mount is waiting. */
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

  /**
   * Returns whether this task should run before the next task of another journal. It compares
   * arrivals, because the sequence numbers of two journals are unrelated.
   */
  boolean precedes(UploadTask other) {
    return priority != other.priority
        ? priority.compareTo(other.priority) < 0
        : arrival < other.arrival;
  }
}
