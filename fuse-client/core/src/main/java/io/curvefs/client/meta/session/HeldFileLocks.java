package io.curvefs.client.meta.session;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.FileLock;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * The locks that this mount holds on one file, across sessions. After a session expires they are
 * either all reclaimed in the next session or all lost permanently. Thread-safe.
 */
public final class HeldFileLocks {
  /** The words of {@link RecordKind#LOCK_CLAIM}. */
  private static final int INODE = 0;

  private static final int FIRST = 1;
  private static final int HOLDER = 2;
  private static final int LOST = 3;
  private static final int RECLAIMS_FROM = 4;
  private static final int RECLAIMS_TO = 15;

  private final StateRecord saved;
  private final InodeId file;
  private final SessionId first;

  /** The session that last held the locks for certain. */
  @GuardedBy("this")
  private SessionId holder;

  /** The holder, and the later sessions in which a reclaim may have been applied. */
  @GuardedBy("this")
  private final Set<SessionId> possibleHolders = new LinkedHashSet<>();

  private volatile boolean lost;
  private volatile boolean isIdle;

  /** Creates a claim, which successors inherit until it is {@link #discard discarded}. */
  public HeldFileLocks(MountState state, InodeId file, SessionId first) {
    this(state.add(RecordKind.LOCK_CLAIM, file.value(), first.value(), first.value()));
  }

  HeldFileLocks(StateRecord saved) {
    this.saved = saved;
    this.file = new InodeId(saved.get(INODE));
    this.first = new SessionId((int) saved.get(FIRST));
    this.holder = new SessionId((int) saved.get(HOLDER));
    this.lost = saved.get(LOST) != 0;
    possibleHolders.add(holder);
    for (int word = RECLAIMS_FROM; word < RECLAIMS_TO; word++) {
      if (saved.get(word) > holder.value()) {
        possibleHolders.add(new SessionId((int) saved.get(word)));
      }
    }
  }

  public void discard() {
    saved.remove();
  }

  /** Whether a lock, whose session is the {@link #first} of its claim, belongs to this one. */
  public boolean includes(FileLock lock) {
    return lock.getSession() == first.value();
  }

  /** Returns the claim of the first exclusive lock, or null if there is none. */
  public static @Nullable HeldFileLocks fenceOf(List<FileLock> held, List<HeldFileLocks> claims) {
    return held.stream()
        .filter(lock -> lock.getType() == FileLock.Type.EXCLUSIVE)
        .flatMap(lock -> claims.stream().filter(claim -> claim.includes(lock)))
        .findFirst()
        .orElse(null);
  }

  public InodeId file() {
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

  /** Whether only a delegation is left, whose loss harms no program. */
  public boolean isIdle() {
    return isIdle;
  }

  public void setIdle(boolean isIdle) {
    this.isIdle = isIdle;
  }

  public synchronized SessionId holder() {
    return holder;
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
    if (possibleHolders.add(session)) {
      int oldest = RECLAIMS_FROM;
      for (int word = RECLAIMS_FROM; word < RECLAIMS_TO; word++) {
        oldest = saved.get(word) < saved.get(oldest) ? word : oldest;
      }
      saved.set(oldest, session.value());
    }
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
    saved.set(HOLDER, session.value());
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
    saved.set(LOST, 1);
    lost = true;
    return true;
  }

  /** The error for a program that relies on lost locks. */
  public ErrorCodeException lostError() {
    return ErrorCodeException.forUser(
        ErrorCode.EIO,
        "the locks of inode %s were lost with the session, and other hosts may have held them: open the file again"
            .formatted(file));
  }
}
