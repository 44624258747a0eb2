package io.curvefs.client.file.writeback.journal;

/**
 * What journals hold or have queued, for the limits that those of one mount share.
 *
 * @param bytes the space on disk; 0 for a journal whose limit follows its own disk
 */
record JournalLoad(long blocks, long extents, long bytes) {
  static final JournalLoad NONE = new JournalLoad(0, 0, 0);

  JournalLoad plus(JournalLoad other) {
    return new JournalLoad(blocks + other.blocks, extents + other.extents, bytes + other.bytes);
  }
}
