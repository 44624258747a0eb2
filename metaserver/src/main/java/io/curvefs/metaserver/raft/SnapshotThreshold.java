package io.curvefs.metaserver.raft;

import com.alipay.sofa.jraft.option.NodeOptions;

/**
 * Makes a snapshot due by the size of the log as well as by its number of entries. JRaft counts
 * only entries, but one entry can create hundreds of files, and a restart reads every entry since
 * the last snapshot. Called by JRaft's single state machine thread.
 */
final class SnapshotThreshold {
  /** The size of an ordinary entry. */
  private static final int ENTRY_BYTES = 256;

  private final NodeOptions options;
  private final int entriesMin;
  private long bytes;

  /**
   * @param options of the group's node, which reads its margin at each periodic check
   */
  SnapshotThreshold(NodeOptions options, int entriesMin) {
    this.options = options;
    this.entriesMin = entriesMin;
    reset();
  }

  /** Records an entry that was applied, or skipped at startup. */
  void add(int entryBytes) {
    bytes += entryBytes;
    if (bytes >= (long) entriesMin * ENTRY_BYTES) {
      options.setSnapshotLogIndexMargin(0);
    }
  }

  /** Records a snapshot. */
  void reset() {
    bytes = 0;
    options.setSnapshotLogIndexMargin(entriesMin);
  }
}
