package io.curvefs.metaserver.session;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import java.util.Collection;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Tracks, for one leader term, until when the kernels of mounts may resolve an inode's names from
 * their caches. A mount cannot invalidate those names before it acknowledges a recall, so it
 * reports their remaining time instead. Invariant: an inode loses no name before the deadlines of
 * all other sessions have passed. Thread-safe.
 */
public final class KernelNameDeadlines {
  /** Limits the delay that one report can cause. */
  private static final int MILLIS_MAX = 3000;

  private final LongSupplier nanoTime;
  private final Consumer<SessionId> onDelay;

  /** In the order of their last report, so that each is dropped soon after it has passed. */
  @GuardedBy("this")
  private final Map<FileKey, Deadlines> byInode = new LinkedHashMap<>();

  /** For the names that were cached under the leases of earlier leaders. */
  @GuardedBy("this")
  private final Deadlines anyInode;

  /**
   * The inodes whose leases are being recalled because they are about to lose a name, each with the
   * session that removes it, or 0 if there are several or it is unknown.
   */
  private final Map<FileKey, Integer> losingName = new ConcurrentHashMap<>();

  /** The latest deadline, and the latest one of all sessions but the one that reported it. */
  static final class Deadlines {
    long latest;
    int latestSession;
    long ofOthers;

    Deadlines(long now) {
      latest = now;
      ofOthers = now;
    }

    void add(int session, long deadline) {
      if (deadline - latest > 0) {
        ofOthers = session == latestSession ? ofOthers : latest;
        latest = deadline;
        latestSession = session;
      } else if (session != latestSession && deadline - ofOthers > 0) {
        ofOthers = deadline;
      }
    }

    long except(int session) {
      return session == latestSession ? ofOthers : latest;
    }
  }

  /**
   * @param onDelay told of a session for whose pin a change must wait; must not block
   */
  public KernelNameDeadlines(LongSupplier nanoTime, Consumer<SessionId> onDelay) {
    this.onDelay = onDelay;
    this.nanoTime = nanoTime;
    this.anyInode = new Deadlines(nanoTime.getAsLong());
  }

  /**
   * Call it before the leases of inodes are recalled for a change that removes their names.
   *
   * @param changer the requesting session, or null if unknown
   */
  public void beginRemoval(
      int fileSystem, Collection<InodeId> inodes, @Nullable SessionId changer) {
    int session = changer == null ? 0 : changer.value();
    for (InodeId inode : inodes) {
      losingName.merge(new FileKey(fileSystem, inode), session, (a, b) -> a.equals(b) ? a : 0);
    }
  }

  /** Call it when that recall has ended. */
  public void endRemoval(int fileSystem, Collection<InodeId> inodes) {
    inodes.forEach(inode -> losingName.remove(new FileKey(fileSystem, inode)));
  }

  /**
   * Whether another session than the holder is removing a name of the inode. This hint lets the
   * holder stop pinning names. Consistency does not depend on it.
   */
  public boolean isLosingName(FileKey inode, SessionId holder) {
    return losingName.getOrDefault(inode, holder.value()) != holder.value();
  }

  /** Records a session's report. Call it before the recall counts as acknowledged. */
  public synchronized void add(SessionId session, FileKey inode, int millis) {
    long now = nanoTime.getAsLong();
    Iterator<Deadlines> oldest = byInode.values().iterator();
    while (oldest.hasNext() && oldest.next().latest - now <= 0) {
      oldest.remove();
    }
    Deadlines deadlines = Objects.requireNonNullElse(byInode.remove(inode), new Deadlines(now));
    deadlines.add(session.value(), now + nanos(millis));
    byInode.put(inode, deadlines);
  }

  /** Records a report to a new leader, which does not know what the session had leased. */
  public synchronized void addForAllInodes(SessionId session, int millis) {
    anyInode.add(session.value(), nanoTime.getAsLong() + nanos(millis));
  }

  static long nanos(int millis) {
    return TimeUnit.MILLISECONDS.toNanos(Math.min(millis, MILLIS_MAX));
  }

  /**
   * Returns how long inodes must keep their names, once their leases have been recalled.
   *
   * @param changer the requesting session, whose kernel updates its own cache; null if unknown
   */
  public synchronized long nanosLeft(
      int fileSystem, Collection<InodeId> inodes, @Nullable SessionId changer) {
    int session = changer == null ? 0 : changer.value();
    long now = nanoTime.getAsLong();
    long left = Math.max(0, anyInode.except(session) - now);
    for (InodeId inode : inodes) {
      Deadlines deadlines = byInode.get(new FileKey(fileSystem, inode));
      if (deadlines != null) {
        left = Math.max(left, deadlines.except(session) - now);
        if (deadlines.latestSession != session && deadlines.latest - now > 0) {
          onDelay.accept(new SessionId(deadlines.latestSession));
        }
      }
    }
    return left;
  }
}
