package io.curvefs.client.file.volume;

import io.curvefs.client.file.FileIo;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;

/**
 * Randomized backoff for a file change that is conditional on a data version. When several mounts
 * change the file concurrently, one succeeds and the others retry after random pauses, so that even
 * hundreds of mounts make progress. One instance per change. Not thread-safe.
 */
final class ConflictBackoff {
  /** Amounts to about ten seconds of pauses. */
  private static final int TRIES_MAX = 400;

  private static final int PAUSE_MILLIS_MAX = 50;

  private final InodeId inode;
  private final Scheduler scheduler;
  private int conflicts;

  ConflictBackoff(InodeId inode, Scheduler scheduler) {
    this.inode = inode;
    this.scheduler = scheduler;
  }

  /**
   * Pauses before the next attempt after a version conflict.
   *
   * @throws ErrorCodeException BUSY after too many conflicts; EINTR if interrupted
   */
  void onConflict() throws ErrorCodeException {
    if (++conflicts == TRIES_MAX) {
      throw FileIo.keepsChanging(inode);
    }
    int millis = scheduler.random().nextInt(Math.min(conflicts, PAUSE_MILLIS_MAX));
    scheduler.pause(Duration.ofMillis(millis));
    if (Thread.currentThread().isInterrupted()) {
      throw new ErrorCodeException(ErrorCode.EINTR);
    }
  }

  /** Pauses after an attempt that failed with CHANGED, and rethrows any other error. */
  void onConflict(ErrorCodeException refused) throws ErrorCodeException {
    if (refused.errorCode() != ErrorCode.CHANGED) {
      throw refused;
    }
    onConflict();
  }
}
