package io.curvefs.client.file.writeback.journal;

/**
 * The size limit of a journal. Unless the limit is fixed, the journal may take half of the space
 * that is available to it above the disk's reserve. For example, a journal of 10 GiB on a disk with
 * another 90 GiB available may grow to 50 GiB. It therefore never fills the disk, and its limit
 * shrinks as caches, other journals and other users grow. Thread-safe.
 */
final class JournalSizeLimit {
  /**
   * The lowest limit that follows the disk. It allows several segments of at least one block each.
   */
  private static final long BYTES_MIN = 64 << 20;

  private final JournalSegmentStore store;
  private final boolean followsDisk;
  private volatile long bytes;

  /**
   * Creates the limit.
   *
   * @param bytesMax a fixed limit, or {@link Journal#FOLLOW_DISK}
   */
  JournalSizeLimit(JournalSegmentStore store, long bytesMax) {
    this.store = store;
    this.followsDisk = bytesMax == Journal.FOLLOW_DISK;
    this.bytes = bytesMax;
    update(0);
  }

  /** Measures the disk, which may block. */
  void update(long storedBytes) {
    if (followsDisk) {
      bytes = Math.max(BYTES_MIN, (storedBytes + store.freeBytes()) / 2);
    }
  }

  boolean followsDisk() {
    return followsDisk;
  }

  long bytes() {
    return bytes;
  }
}
