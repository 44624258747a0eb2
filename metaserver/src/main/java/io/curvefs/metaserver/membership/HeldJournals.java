package io.curvefs.metaserver.membership;

import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.JournalHolders;
import io.curvefs.proto.PendingWrite;
import io.curvefs.slice.PendingWrites;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * The write-back journals that had a live session at one moment.
 *
 * @param silentSessions live sessions that have reported no journal to the coordinator's leader,
 *     such as one whose new worker is still reading it
 */
record HeldJournals(
    Set<Long> writers, Set<Integer> silentSessions, Set<Integer> unknownFileSystems) {
  static HeldJournals of(CoordinateReply heartbeat) {
    JournalHolders holders = heartbeat.getJournals();
    Set<Integer> silent = new HashSet<>(heartbeat.getLiveSessionsList());
    holders.getSessionsList().forEach(silent::remove);
    return new HeldJournals(
        new HashSet<>(holders.getWritersList()),
        silent,
        new HashSet<>(holders.getUnknownFileSystemsList()));
  }

  /** Returns the writers of the marks that no session could commit. */
  Set<Long> lostWriters(int fileSystem, List<PendingWrite> marks) {
    return marks.stream()
        .filter(mark -> hasNoJournal(mark.getWriter()) || !mayBeHeld(fileSystem, mark))
        .map(PendingWrite::getWriter)
        .collect(Collectors.toSet());
  }

  private static boolean hasNoJournal(long writer) {
    return writer == 0 || writer == PendingWrites.DISCARDED;
  }

  private boolean mayBeHeld(int fileSystem, PendingWrite mark) {
    return writers.contains(mark.getWriter())
        || silentSessions.contains(mark.getSession())
        || unknownFileSystems.contains(fileSystem);
  }
}
