package io.curvefs.client.pagecache;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.time.Scheduler;
import java.util.concurrent.Semaphore;

/**
 * The kernel's length of a file as its direct appends reveal it. The kernel discards a reply that
 * overlaps a write, so only a truncate is known to lower it. Thread-safe.
 */
final class AppendedLength {
  /** 0 after a truncate. */
  volatile long end;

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

  /** The wait is bounded, because a reset needs locks of the kernel. */
  void awaitReset(Kernel kernel) {
    kernel.runIdle(
        () -> {
          if (BriefWait.tryAcquire(resetting)) {
            resetting.release();
          }
        });
  }

  /**
   * Returns whether appends keep the kernel's length beyond the end that a read has found, as after
   * another host's truncation. That length is then lowered in the background.
   */
  boolean resetIfTooLong(Kernel kernel, long found) {
    boolean isTooLong = found < end;
    if (isTooLong) {
      startReset(kernel);
    }
    return isTooLong;
  }
}
