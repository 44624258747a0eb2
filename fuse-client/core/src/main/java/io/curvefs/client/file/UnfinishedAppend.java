package io.curvefs.client.file;

import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RequestScope;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * Decides whether the rest of a file's last append can still arrive. FUSE does not mark the last
 * request of a write(2), so a flush that follows a part which {@linkplain AppendPart#mayContinue
 * may continue} waits for the next part, for proof that the call has returned, or for a pause.
 * Thread-safe.
 */
public final class UnfinishedAppend {
  /** The kernel sends the next part as soon as the writer runs again. */
  public static final Duration PAUSE_MAX = Duration.ofSeconds(1);

  private final MountState state;
  private final Scheduler scheduler;

  private volatile long acceptedNanos;
  private volatile int caller = RequestScope.NO_CALLER;

  /** The thread that serves an append now, and may be waiting for memory or a metaserver. */
  private volatile @Nullable Thread serving;

  public UnfinishedAppend(MountState state, Scheduler scheduler) {
    this.state = state;
    this.scheduler = scheduler;
  }

  /** See {@link FileIo#setAppending}. */
  public void setAppending(boolean isAppending) {
    serving = isAppending ? Thread.currentThread() : null;
  }

  /** Records that the current request has stored a part that may continue. */
  public void onAccepted() {
    acceptedNanos = scheduler.nanoTime();
    caller = state.currentRequest().caller();
  }

  /** Whether the next part may still arrive, or has arrived and is not stored yet. */
  public boolean isRecent() {
    return serving != null || scheduler.nanoTime() - acceptedNanos < PAUSE_MAX.toNanos();
  }

  /**
   * Whether the current request must wait for the next part. A request of the writer's own thread
   * proves that its write(2) has returned.
   */
  public boolean mustWait() {
    boolean isOfWriter =
        Thread.currentThread().equals(serving)
            || (caller != RequestScope.NO_CALLER && caller == state.currentRequest().caller());
    return !isOfWriter && isRecent();
  }

  /** Returns the time at which {@link #mustWait} should be asked again. */
  public long nextCheckNanos() {
    return (serving != null ? scheduler.nanoTime() : acceptedNanos) + PAUSE_MAX.toNanos();
  }
}
