package io.curvefs.client.tree.compact;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.job.MemoryAllowance;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;

/**
 * Limits the buffers of a compaction's copies. The first copy fails if the job's budget has no room
 * for it, and further ones wait for room. Thread-safe.
 */
final class CopyMemoryLimiter {
  /** One chunk takes up to 24 MiB. */
  private static final int BYTES_MAX = 96 << 20;

  private final MemoryAllowance allowance;

  @GuardedBy("this")
  private int used;

  CopyMemoryLimiter(MemoryAllowance allowance) {
    this.allowance = allowance;
  }

  /** The wait ends, because the requests of every other copy have timeouts. */
  synchronized void acquire(int bytes) throws ErrorCodeException {
    try {
      while (used > 0 && !(used + bytes <= BYTES_MAX && allowance.tryAdd(bytes))) {
        wait();
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new ErrorCodeException(ErrorCode.EINTR);
    }
    if (used == 0) {
      allowance.require(bytes);
    }
    used += bytes;
  }

  synchronized void release(int bytes) {
    used -= bytes;
    allowance.remove(bytes);
    notifyAll();
  }
}
