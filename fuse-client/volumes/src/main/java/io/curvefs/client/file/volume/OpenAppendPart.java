package io.curvefs.client.file.volume;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.UnfinishedAppend;
import io.curvefs.client.state.MountState;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.runtime.time.Scheduler;

/**
 * The last append to a file on volumes, while the rest of its write(2) may follow. Write-outs leave
 * it out, or another mount's data could come between the two. Thread-safe.
 */
final class OpenAppendPart {
  private final Scheduler scheduler;
  private final UnfinishedAppend unfinished;

  /** The size of the open part, or 0 if there is none. */
  @GuardedBy("this")
  private int bytes;

  @GuardedBy("this")
  private long appendCount;

  OpenAppendPart(MountState state, Scheduler scheduler) {
    this.scheduler = scheduler;
    this.unfinished = new UnfinishedAppend(state, scheduler);
  }

  /** See {@link FileIo#setAppending}. */
  void setAppending(boolean isAppending) {
    unfinished.setAppending(isAppending);
  }

  synchronized void onAppended(int length, boolean mayContinue) {
    appendCount++;
    end();
    if (mayContinue) {
      bytes = length;
      unfinished.onAccepted();
    }
  }

  /** Lets write-outs include the last append. */
  synchronized void end() {
    if (bytes > 0) {
      bytes = 0;
      scheduler.signalAll(this);
    }
  }

  /** Returns the number of bytes that a write-out must leave out now. */
  synchronized int bytesToHoldBack() {
    if (bytes > 0 && !unfinished.isRecent()) {
      end();
    }
    return bytes;
  }

  /** Waits until write-outs include all appends so far. */
  synchronized void awaitEnd() throws ErrorCodeException {
    long before = appendCount;
    while (appendCount == before && bytes > 0) {
      if (unfinished.mustWait()) {
        waitUntil(scheduler, this, unfinished.nextCheckNanos());
      } else {
        end();
      }
    }
  }

  /** Waits on a monitor that the caller holds. */
  static void waitUntil(Scheduler scheduler, Object monitor, long deadline)
      throws ErrorCodeException {
    try {
      scheduler.waitOn(monitor, Math.max(1, deadline - scheduler.nanoTime()));
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new ErrorCodeException(ErrorCode.EINTR);
    }
  }
}
