package io.curvefs.client.file.writeback.journal;

/**
 * The size limit of a journal. Unless it is fixed, the journal may take as much of its disk as it
 * leaves free above the disk's reserve. It therefore never fills the disk, and yields to caches,
 * other journals and other users as they grow. Thread-safe.
 */
final class JournalSizeLimit {
  /** Several segments, each of at least one block. */
  private static final long BYTES_MIN = 64 << 20;

  private final JournalSegmentStore store;
  private final boolean followsDisk;
  private volatile long bytes;

  /**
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
