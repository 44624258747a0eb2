package io.curvefs.client.meta.session;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.proto.ChangeNotice;

/**
 * Counts one open file's <i>updaters</i>, the handles with O_RDWR and without O_APPEND, and knows
 * whether other mounts may have some too. Does no I/O. Thread-safe.
 *
 * <p>Invariant: a mount with updaters is <i>alone</i> only if the leader has said so, and will
 * notify it before another mount's updater extends the file.
 */
public final class Updaters {
  private enum State {
    /** The leader may not know of the open, or may assume that it has no updater. */
    UNREPORTED,
    ALONE,

    /** Another mount may have updaters, and may take itself for alone. */
    SHARED,
    ANNOUNCED
  }

  @GuardedBy("this")
  private int handles;

  @GuardedBy("this")
  private State state = State.UNREPORTED;

  /** Whether an acknowledgement may have told the leader that there is no updater. */
  @GuardedBy("this")
  private boolean hadNotice;

  /** The number of notices that may have overtaken a response. */
  @GuardedBy("this")
  private long warnings;

  /** Whether the kernel may have attributes with a timeout. */
  @GuardedBy("this")
  private boolean hasCachedLength;

  Updaters() {}

  public synchronized void add() {
    if (handles++ == 0) {
      state = hadNotice ? State.UNREPORTED : state;
      hasCachedLength = true;
    }
  }

  public synchronized void remove() {
    handles--;
  }

  public synchronized boolean isEmpty() {
    return handles == 0;
  }

  public synchronized boolean isUnreported() {
    return state == State.UNREPORTED;
  }

  /** Whether there are updaters, and another mount may have extended the file without a commit. */
  public synchronized boolean mayBeShared() {
    return handles > 0 && state != State.ALONE;
  }

  public synchronized boolean needsAnnouncement() {
    return mayBeShared() && state != State.ANNOUNCED;
  }

  /** Returns true once after {@link #mayBeShared} has become true. */
  public synchronized boolean takeInvalidation() {
    boolean isDue = hasCachedLength && mayBeShared();
    hasCachedLength &= !isDue;
    return isDue;
  }

  /** Records the leader's response to an open or create. */
  synchronized void onOpened(boolean isShared) {
    if (state == State.UNREPORTED && !hadNotice) {
      state = isShared ? State.SHARED : State.ALONE;
      hasCachedLength = true;
    }
  }

  /** Records that a notice may have come before the response to the first open. */
  synchronized void onOvertaken() {
    hadNotice = true;
  }

  synchronized void onNotice(ChangeNotice notice) {
    hadNotice = true;
    if (notice.getUpdated() || notice.getUnknown()) {
      warnings++;
      boolean isOutdated =
          state == State.ALONE || (state == State.ANNOUNCED && notice.getUnknown());
      state = isOutdated ? State.SHARED : state;
    }
  }

  /** Returns the argument for {@link #onAnnounced}. Call it before the request. */
  public synchronized long beforeAnnouncement() {
    return warnings;
  }

  /** Records whether the leader has found other mounts that may have updaters. */
  public synchronized void onAnnounced(long before, boolean isShared) {
    state = isShared || warnings != before ? State.ANNOUNCED : State.ALONE;
    hasCachedLength |= state == State.ALONE;
  }
}
