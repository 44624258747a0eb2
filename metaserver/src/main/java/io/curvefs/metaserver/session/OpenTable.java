package io.curvefs.metaserver.session;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;

/**
 * Which sessions hold which inodes open, as the leader of one term knows it. What was opened before
 * the term is known once every session that the group had admitted has reported; until then any
 * inode may be open. Thread-safe.
 */
public final class OpenTable {
  /** How long {@link #retain} lasts: as long as a mount waits for the metaservers by default. */
  public static final Duration RETAINED = Duration.ofMinutes(30);

  /** An inode of one of the group's file systems. */
  public record File(int fileSystem, InodeId inode) {}

  /** Each open file, with the number of its last open by session. */
  @GuardedBy("this")
  private final Map<File, Map<SessionId, Long>> opens = new HashMap<>();

  /** Files that count as open for a mount that has lost its session, and since when. */
  @GuardedBy("this")
  private final Map<File, Long> retained = new HashMap<>();

  /** Files that so many changes are being made to under the promise that nobody holds them open. */
  @GuardedBy("this")
  private final Map<File, Integer> shut = new HashMap<>();

  /** Sessions that may hold anything open: they have not reported in this term, or not since. */
  @GuardedBy("this")
  private final Set<SessionId> unreported;

  /**
   * @param admitted sessions that the group had admitted when the term began
   */
  public OpenTable(Collection<SessionId> admitted) {
    unreported = new HashSet<>(admitted);
  }

  /**
   * Notes an open.
   *
   * @param number of this open; a close with a smaller one does not undo it
   * @return false when the file is shut just now: ask again in a moment
   */
  public synchronized boolean open(File file, SessionId session, long number) {
    if (shut.containsKey(file)) {
      return false;
    }
    opens.computeIfAbsent(file, f -> new HashMap<>()).merge(session, number, Math::max);
    return true;
  }

  /**
   * Notes several opens of a session.
   *
   * @param files with the number of each open
   * @return false when one of them is shut just now: the others are noted
   */
  public synchronized boolean open(SessionId session, Map<File, Long> files) {
    boolean all = true;
    for (Map.Entry<File, Long> file : files.entrySet()) {
      all &= open(file.getKey(), session, file.getValue());
    }
    return all;
  }

  /** Notes a close of an open with this or a smaller number. */
  public synchronized void close(File file, SessionId session, long number) {
    Map<SessionId, Long> openers = opens.get(file);
    if (openers == null) {
      return;
    }
    openers.computeIfPresent(session, (s, last) -> last <= number ? null : last);
    if (openers.isEmpty()) {
      opens.remove(file);
    }
  }

  /**
   * Takes what a session says it held open for the whole truth about it.
   *
   * @param upTo number of the session's last open when it said so; later ones are known already
   * @return as {@link #open(SessionId, Map)}
   */
  public synchronized boolean report(SessionId session, Map<File, Long> held, long upTo) {
    unreported.remove(session);
    closeAll(session, upTo);
    held.keySet().forEach(retained::remove);
    return open(session, held);
  }

  /** Whether the session is known to hold the file open. */
  public synchronized boolean isOpenBy(File file, SessionId session) {
    Map<SessionId, Long> openers = opens.get(file);
    return openers != null && openers.containsKey(session);
  }

  /** Whether everything that the session holds open is known. */
  public synchronized boolean isReported(SessionId session) {
    return !unreported.contains(session);
  }

  /** The session may have opened files that nobody was told of: until it reports. */
  public synchronized void doubt(SessionId session) {
    unreported.add(session);
  }

  /**
   * Before {@link #forget}: some files of a session stay open until another session reports them,
   * or for {@link #RETAINED}.
   *
   * @param which may block; called without the monitor
   */
  public void retain(SessionId session, Predicate<File> which, long nowNanos) {
    List<File> files = openBy(session).stream().filter(which).toList();
    synchronized (this) {
      files.forEach(file -> retained.put(file, nowNanos));
    }
  }

  private synchronized List<File> openBy(SessionId session) {
    List<File> files = new ArrayList<>();
    opens.forEach(
        (file, openers) -> {
          if (openers.containsKey(session)) {
            files.add(file);
          }
        });
    return files;
  }

  /** Closes the files that have been retained for {@link #RETAINED}. */
  public synchronized void releaseRetained(long nowNanos) {
    retained.values().removeIf(since -> nowNanos - since >= RETAINED.toNanos());
  }

  /** The session is over; it holds nothing open. */
  public synchronized void forget(SessionId session) {
    unreported.remove(session);
    closeAll(session, Long.MAX_VALUE);
  }

  @GuardedBy("this")
  private void closeAll(SessionId session, long upTo) {
    Iterator<Map<SessionId, Long>> all = opens.values().iterator();
    while (all.hasNext()) {
      Map<SessionId, Long> openers = all.next();
      openers.computeIfPresent(session, (s, number) -> number <= upTo ? null : number);
      if (openers.isEmpty()) {
        all.remove();
      }
    }
  }

  /**
   * Begins a change that nobody may hold the file open for: the removal of a link that may be the
   * last, a move of its blocks.
   *
   * @return whether the file is shut: it cannot be opened until {@link #unshut}. If not, it may be
   *     open somewhere
   */
  public synchronized boolean shut(File file) {
    if (mayBeOpen(file)) {
      return false;
    }
    shut.merge(file, 1, Integer::sum);
    return true;
  }

  /** The change has been carried out, or not. */
  public synchronized void unshut(File file) {
    shut.computeIfPresent(file, (f, changes) -> changes == 1 ? null : changes - 1);
  }

  public synchronized boolean mayBeOpen(File file) {
    return !unreported.isEmpty() || isOpen(file);
  }

  /** Whether some session is known to hold the file open; more may turn out to. */
  public synchronized boolean isOpen(File file) {
    return opens.containsKey(file) || retained.containsKey(file);
  }

  /** Number of files that some session holds open. */
  public synchronized int size() {
    return opens.size();
  }
}
