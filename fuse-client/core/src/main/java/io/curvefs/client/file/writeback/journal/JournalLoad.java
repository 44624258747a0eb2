package io.curvefs.client.file.writeback.journal;

/**
 * The stored and queued data of journals, which counts against the shared limits of a mount.
 *
 * @param bytes the space on disk; 0 for a journal whose limit follows its own disk
 */
record JournalLoad(long blocks, long extents, long bytes) {
  static final JournalLoad NONE = new JournalLoad(0, 0, 0);

  JournalLoad plus(JournalLoad other) {
    return new JournalLoad(blocks + other.blocks, extents + other.extents, bytes + other.bytes);
  }
}
