package io.curvefs.client.meta;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/**
 * The locks that this mount holds on one file, across sessions. After a session expires they are
 * either all reclaimed in the next session or all lost permanently. Thread-safe.
 */
public final class HeldFileLocks {
  private final InodeId file;
  private final SessionId first;

  /** The session that last held the locks for certain. */
  @GuardedBy("this")
  private SessionId holder;

  /** The holder, and the later sessions in which a reclaim may have been applied. */
  @GuardedBy("this")
  private final Set<SessionId> possibleHolders = new LinkedHashSet<>();

  private volatile boolean lost;

  HeldFileLocks(InodeId file, SessionId first) {
    this.file = file;
    this.first = first;
    this.holder = first;
    possibleHolders.add(first);
  }

  InodeId file() {
    return file;
  }

  /** The session that took the first lock; it identifies the claim among those of its file. */
  public SessionId first() {
    return first;
  }

  /**
   * Whether a reclaim was rejected, in which case another host may have held a conflicting lock.
   */
  public boolean isLost() {
    return lost;
  }

  synchronized boolean isHeldIn(SessionId session) {
    return holder.equals(session);
  }

  /**
   * Records that a reclaim is about to be sent.
   *
   * @return the sessions to reclaim from; empty if this session already holds the locks
   */
  synchronized List<SessionId> reclaiming(SessionId session) {
    if (holder.equals(session)) {
      return List.of();
    }
    possibleHolders.add(session);
    return possibleHolders.stream().filter(other -> !other.equals(session)).toList();
  }

  /**
   * Records a successful reclaim.
   *
   * @param from the result of the matching {@link #reclaiming} call
   * @return false if a concurrent reclaim completed first
   */
  synchronized boolean reclaimed(SessionId session, List<SessionId> from) {
    if (lost || !from.contains(holder)) {
      return false;
    }
    holder = session;
    possibleHolders.removeAll(from);
    return true;
  }

  /**
   * Records a rejected reclaim.
   *
   * @param from the result of the matching {@link #reclaiming} call
   * @return false if a concurrent reclaim completed first
   */
  synchronized boolean rejected(List<SessionId> from) {
    if (lost || !from.contains(holder)) {
      return false;
    }
    lost = true;
    return true;
  }

  /** The error for a program that relies on lost locks. */
  public ErrorCodeException lostError() {
    return new ErrorCodeException(
        ErrorCode.EIO,
        "the locks of inode %s were lost with the session, and other hosts may have held them: open the file again"
            .formatted(file));
  }
}
