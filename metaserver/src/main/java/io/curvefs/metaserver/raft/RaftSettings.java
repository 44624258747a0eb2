package io.curvefs.metaserver.raft;

/**
 * How groups are run.
 *
 * @param electionMillis without word from a leader before a follower stands for election
 * @param snapshotSeconds between two looks whether a snapshot is due
 * @param snapshotEntriesMin entries since the last snapshot below which a new one is not worth its
 *     while
 * @param flushEntries after how many entries their rows are brought to the disk: about so many a
 *     restart after a kill applies again
 */
public record RaftSettings(
    int electionMillis, int snapshotSeconds, int snapshotEntriesMin, int flushEntries) {
  /**
   * Elections end within a few seconds, and so does a restart. The log reaches back for minutes
   * under load: so long may it take to copy a snapshot to a server that was away.
   */
  public static final RaftSettings DEFAULT = new RaftSettings(2_000, 60, 500_000, 5_000);

  public RaftSettings {
    if (electionMillis < 100 || snapshotSeconds < 1 || snapshotEntriesMin < 0 || flushEntries < 1) {
      throw new IllegalArgumentException(
          "bad raft settings: %s, %s, %s, %s"
              .formatted(electionMillis, snapshotSeconds, snapshotEntriesMin, flushEntries));
    }
  }

  public RaftSettings withElectionMillis(int millis) {
    return new RaftSettings(millis, snapshotSeconds, snapshotEntriesMin, flushEntries);
  }
}
