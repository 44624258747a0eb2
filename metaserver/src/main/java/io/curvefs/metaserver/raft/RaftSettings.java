package io.curvefs.metaserver.raft;

/**
 * Tuning parameters of Raft groups.
 *
 * @param electionMillis the time without contact from a leader after which a follower starts an
 *     election
 * @param snapshotSeconds the interval between checks whether a snapshot is due
 * @param snapshotEntriesMin the minimum number of entries since the last snapshot before a new one
 *     is taken; fewer if they are large, see {@link SnapshotThreshold}
 * @param flushEntries the number of applied entries after which the rows are flushed to disk; a
 *     restart after a kill replays at most about this many
 */
public record RaftSettings(
    int electionMillis, int snapshotSeconds, int snapshotEntriesMin, int flushEntries) {
  /**
   * Elections and restarts finish within a few seconds. Under load the log covers several minutes,
   * so a server that restarts needs no snapshot.
   */
  public static final RaftSettings DEFAULT = new RaftSettings(2_000, 60, 500_000, 5_000);

  public RaftSettings {
    if (electionMillis < 100 || snapshotSeconds < 1 || snapshotEntriesMin < 0 || flushEntries < 1) {
      throw new IllegalArgumentException(
          "bad raft settings: %s, %s, %s, %s"
              .formatted(electionMillis, snapshotSeconds, snapshotEntriesMin, flushEntries));
    }
  }

  public RaftSettings withSnapshotEntriesMin(int entries) {
    return new RaftSettings(electionMillis, snapshotSeconds, entries, flushEntries);
  }

  public RaftSettings withElectionMillis(int millis) {
    return new RaftSettings(millis, snapshotSeconds, snapshotEntriesMin, flushEntries);
  }
}
