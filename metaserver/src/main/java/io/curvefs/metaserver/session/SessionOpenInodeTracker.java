package io.curvefs.metaserver.session;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import java.time.Duration;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;

/**
 * Tracks which sessions have which inodes open, for one leader term. Opens from before the term are
 * known only once every admitted session has reported; until then any inode may be open.
 * Thread-safe.
 */
public final class SessionOpenInodeTracker {
  /** The default of {@link LeasePeriods#orphanRetention}. The volume crash test shortens it. */
  public static final Duration RETENTION =
      Duration.ofSeconds(Long.getLong("curvefs.orphan_retention_seconds", 7 * 24 * 60 * 60));

  /** The limit for {@link #retain}, whose files no admin can see or release. */
  private static final Duration RETAINED_MAX = Duration.ofMinutes(30);

  private static final Duration ORPHAN_CHECK_INTERVAL = Duration.ofMinutes(5);

  /** An inode of one of the group's file systems. */
  public record FileKey(int fileSystem, InodeId inode) {}

  /** Each session's open files, with the number of their last open. */
  @GuardedBy("this")
  private final Map<SessionId, Map<FileKey, Long>> bySession = new HashMap<>();

  /** Each open file, with the number of sessions that have it open. */
  @GuardedBy("this")
  private final Map<FileKey, Integer> opens = new HashMap<>();

  /**
   * Files that count as open for mounts that have lost their sessions. Each has those sessions,
   * with the time of their end. Only in format version 12, whose rows have no holders.
   */
  @GuardedBy("this")
  private final Map<FileKey, Map<SessionId, Long>> retained = new HashMap<>();

  /**
   * Files that cannot be opened, with the number of in-flight changes that require them to stay
   * closed.
   */
  @GuardedBy("this")
  private final Map<FileKey, Integer> blockedOpens = new HashMap<>();

  /**
   * Sessions that may have any file open, because they have not reported in this term or since
   * {@link #markUnreported}.
   */
  @GuardedBy("this")
  private final Set<SessionId> unreported;

  @GuardedBy("this")
  private final Set<SessionId> withFullReport = new HashSet<>();

  /** When the holders of each open orphan are next asked for a report. */
  @GuardedBy("this")
  private final Map<FileKey, Long> orphanChecks = new HashMap<>();

  @GuardedBy("this")
  private final Set<SessionId> reportsDue = new HashSet<>();

  /**
   * Creates the table for a term.
   *
   * @param admitted the sessions that the group had admitted when the term began
   */
  public SessionOpenInodeTracker(Collection<SessionId> admitted) {
    unreported = new HashSet<>(admitted);
  }

  /**
   * Records an open.
   *
   * @param number the open's sequence number; a close with a smaller number does not undo it
   * @return false if opens of the file are currently blocked, in which case the caller retries
   *     shortly
   */
  public synchronized boolean open(FileKey file, SessionId session, long number) {
    if (blockedOpens.containsKey(file)) {
      return false;
    }
    Map<FileKey, Long> files = bySession.computeIfAbsent(session, s -> new HashMap<>());
    if (!files.containsKey(file)) {
      opens.merge(file, 1, Integer::sum);
    }
    files.merge(file, number, Math::max);
    return true;
  }

  /**
   * Records several opens of a session.
   *
   * @param files the files, each with its open's sequence number
   * @return false if opens of one of the files are currently blocked; the others are still recorded
   */
  public synchronized boolean open(SessionId session, Map<FileKey, Long> files) {
    boolean all = true;
    for (Map.Entry<FileKey, Long> file : files.entrySet()) {
      all &= open(file.getKey(), session, file.getValue());
    }
    return all;
  }

  /** Records the close of an open with this or a smaller sequence number. */
  public synchronized void close(FileKey file, SessionId session, long number) {
    Map<FileKey, Long> files = bySession.getOrDefault(session, Map.of());
    Long last = files.get(file);
    if (last == null || last > number) {
      return;
    }
    files.remove(file);
    if (files.isEmpty()) {
      bySession.remove(session);
    }
    if (opens.computeIfPresent(file, (f, sessions) -> sessions == 1 ? null : sessions - 1)
        == null) {
      orphanChecks.remove(file);
    }
  }

  /**
   * Asks the holders of an unlinked file for a {@link #report} now and then. No close follows an
   * open whose reply was lost, or whose retry arrived after the close.
   */
  public synchronized void checkOrphan(FileKey file, long nowNanos) {
    if (!opens.containsKey(file)) {
      return;
    }
    long next = nowNanos + ORPHAN_CHECK_INTERVAL.toNanos();
    Long due = orphanChecks.putIfAbsent(file, next);
    if (due != null && nowNanos - due >= 0) {
      orphanChecks.put(file, next);
      bySession.forEach(
          (session, files) -> {
            if (files.containsKey(file)) {
              reportsDue.add(session);
            }
          });
    }
  }

  /** Whether the session is to send a {@link #report}. */
  public synchronized boolean needsReport(SessionId session) {
    return unreported.contains(session) || reportsDue.contains(session);
  }

  /**
   * Replaces a session's open files with its complete report.
   *
   * @param upTo the sequence number of the session's last open at the time of the report; later
   *     opens are already recorded
   * @return as {@link #open(SessionId, Map)}
   */
  public synchronized boolean report(SessionId session, Map<FileKey, Long> held, long upTo) {
    if (!reportsDue.remove(session)) { // a report for an orphan may predate the loss of its leases
      unreported.remove(session);
    }
    withFullReport.add(session);
    closeAll(session, upTo);
    return open(session, held);
  }

  /** Stops retaining files for an ended session, once its mount has reported them in a new one. */
  public synchronized void onMountReturned(SessionId ended, Set<FileKey> reported) {
    for (FileKey file : reported) {
      Map<SessionId, Long> absent = retained.get(file);
      if (absent != null && absent.remove(ended) != null && absent.isEmpty()) {
        retained.remove(file);
      }
    }
  }

  /** Whether the session is known to hold the file open. */
  public synchronized boolean isOpenBy(FileKey file, SessionId session) {
    return bySession.getOrDefault(session, Map.of()).containsKey(file);
  }

  /** Whether a session other than this one is known to hold the file open. */
  public synchronized boolean isOpenByOthers(FileKey file, SessionId session) {
    return opens.getOrDefault(file, 0) > (isOpenBy(file, session) ? 1 : 0);
  }

  /** Like {@link #isOpenByOthers}, but also true while another session has not reported. */
  public synchronized boolean mayBeOpenByOthers(FileKey file, SessionId session) {
    return unreported.size() > (isReported(session) ? 0 : 1) || isOpenByOthers(file, session);
  }

  /** Returns the other sessions that hold the file open, each with the number of its last open. */
  public synchronized Map<SessionId, Long> opensByOthers(FileKey file, SessionId session) {
    Map<SessionId, Long> others = new HashMap<>();
    bySession.forEach(
        (other, files) -> {
          Long number = files.get(file);
          if (number != null && !other.equals(session)) {
            others.put(other, number);
          }
        });
    return others;
  }

  /** Returns the sessions that are known to hold the file open, in ascending order. */
  public List<SessionId> holders(FileKey file) {
    return holdersBesides(file, List.of());
  }

  /** Like {@link #holders}, without those given. Visits all sessions only if there are others. */
  public synchronized List<SessionId> holdersBesides(FileKey file, List<SessionId> known) {
    if (!opens.containsKey(file)) {
      return List.of();
    }
    long others =
        opens.getOrDefault(file, 0) - known.stream().filter(one -> isOpenBy(file, one)).count();
    return bySession.entrySet().stream()
        .filter(files -> files.getValue().containsKey(file) && !known.contains(files.getKey()))
        .limit(others)
        .map(Map.Entry::getKey)
        .sorted(Comparator.comparingInt(SessionId::value))
        .toList();
  }

  /** Whether everything that the session holds open is known. */
  public synchronized boolean isReported(SessionId session) {
    return !unreported.contains(session);
  }

  /** Marks a session as possibly having unreported open files until its next report. */
  public synchronized void markUnreported(SessionId session) {
    unreported.add(session);
  }

  /**
   * Keeps some of a session's files open until its mount reports them in a new session, or until
   * {@link #releaseRetained}. Call before {@link #removeSession}.
   *
   * @param which selects the files; may block, and is called without the monitor
   */
  public void retain(SessionId session, Predicate<FileKey> which, long nowNanos) {
    List<FileKey> files = openBy(session).stream().filter(which).toList();
    synchronized (this) {
      files.forEach(
          file -> retained.computeIfAbsent(file, f -> new HashMap<>()).put(session, nowNanos));
    }
  }

  public synchronized List<FileKey> openBy(SessionId session) {
    return List.copyOf(bySession.getOrDefault(session, Map.of()).keySet());
  }

  /** Closes the files that have been retained for the given time. */
  public synchronized void releaseRetained(long nowNanos, Duration retention) {
    long nanos = Math.min(retention.toNanos(), RETAINED_MAX.toNanos());
    releaseRetainedIf(absent -> nowNanos - absent.getValue() >= nanos);
  }

  /** Undoes {@link #retain} for a session that its mount turns out to have closed. */
  public synchronized void releaseRetained(SessionId session) {
    releaseRetainedIf(absent -> absent.getKey().equals(session));
  }

  @GuardedBy("this")
  private void releaseRetainedIf(Predicate<Map.Entry<SessionId, Long>> isOver) {
    retained.values().forEach(absent -> absent.entrySet().removeIf(isOver));
    retained.values().removeIf(Map::isEmpty);
  }

  public synchronized void removeSession(SessionId session) {
    unreported.remove(session);
    reportsDue.remove(session);
    withFullReport.remove(session);
    closeAll(session, Long.MAX_VALUE);
  }

  @GuardedBy("this")
  private void closeAll(SessionId session, long upTo) {
    openBy(session).forEach(file -> close(file, session, upTo));
  }

  /**
   * Blocks opens for a change that requires the file to be closed, such as removing a link that may
   * be the last or moving its blocks.
   *
   * @return true if opens are now blocked until {@link #unblockOpens}; false if the file may
   *     already be open
   */
  public synchronized boolean tryBlockOpens(FileKey file) {
    if (mayBeOpen(file)) {
      return false;
    }
    blockedOpens.merge(file, 1, Integer::sum);
    return true;
  }

  /** Unblocks opens after the change has been applied or has failed. */
  public synchronized void unblockOpens(FileKey file) {
    blockedOpens.computeIfPresent(file, (f, changes) -> changes == 1 ? null : changes - 1);
  }

  public synchronized boolean mayBeOpen(FileKey file) {
    return !unreported.isEmpty() || isOpen(file);
  }

  /**
   * Returns whether a session is known to have the file open. Sessions that have not reported are
   * ignored.
   */
  public synchronized boolean isOpen(FileKey file) {
    return opens.containsKey(file) || retained.containsKey(file);
  }

  /** Number of files that some session holds open. */
  public synchronized int size() {
    return opens.size();
  }
}
