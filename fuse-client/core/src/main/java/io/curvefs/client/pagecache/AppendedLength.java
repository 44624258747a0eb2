package io.curvefs.client.pagecache;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.time.Scheduler;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Tracks the kernel's length of a file that is appended to through a direct handle, and lowers that
 * length if it is too great. The offset of each append reveals the kernel's length. Thread-safe.
 *
 * <p>For example, if another host truncates a log, the kernel here keeps appending at the old
 * length. An ordinary reply may not correct that, because the kernel discards the attributes of a
 * reply that overlaps a write. Only a truncate is certain to lower the length.
 */
final class AppendedLength {
  /** The kernel's length after the last direct append. It is reset to 0 by a truncate. */
  volatile long end;

  /**
   * The length that the kernel was notified of since the last append began, or 0. The reply to an
   * append is no proof of the kernel's length, because the writer applies it when it next runs.
   */
  volatile long notified;

  private final InodeId inode;

  /** Held while the kernel is being given a length below {@link #end}. */
  private final Semaphore resetting;

  AppendedLength(InodeId inode, Scheduler scheduler) {
    this.inode = inode;
    this.resetting = scheduler.newSemaphore(1, true);
  }

  /** Starts to lower the kernel's length. Returns false if that is already in progress. */
  @CanIgnoreReturnValue
  boolean startReset(Kernel kernel) {
    boolean starts = resetting.tryAcquire();
    if (starts) {
      kernel.resetLength(
          inode,
          () -> {
            end = 0;
            resetting.release();
          });
    }
    return starts;
  }

  /**
   * Waits for a reset in progress. The wait has a timeout, because the reset needs kernel locks
   * that the waiting request may be holding.
   *
   * @return false if the wait has timed out
   */
  @CanIgnoreReturnValue
  boolean awaitReset(Kernel kernel) {
    if (resetting.availablePermits() > 0) {
      return true;
    }
    AtomicBoolean hasEnded = new AtomicBoolean();
    kernel.runIdle(
        () -> {
          if (BriefWait.tryAcquire(resetting)) {
            resetting.release();
            hasEnded.set(true);
          }
        });
    return hasEnded.get();
  }

  /**
   * Returns whether appends have left the kernel's length greater than the end that a read has
   * found, as after another host's truncation. If so, it starts to lower that length in the
   * background.
   */
  boolean resetIfTooLong(Kernel kernel, long found) {
    boolean isTooLong = found < end;
    if (isTooLong) {
      startReset(kernel);
    }
    return isTooLong;
  }
}
