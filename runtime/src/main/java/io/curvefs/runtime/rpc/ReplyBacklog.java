package io.curvefs.runtime.rpc;

import com.google.errorprone.annotations.concurrent.GuardedBy;

/**
 * The bytes of large replies that wait for an I/O thread to encode and encrypt them. That can cost
 * more than producing them, so producers must wait here, or the backlog would delay every reply. It
 * drains whether or not clients read. Thread-safe.
 */
public final class ReplyBacklog {
  /** Smaller replies are not counted. */
  static final int REPLY_BYTES_MIN = 4 << 10;

  private static final long BYTES_PER_THREAD_MAX = 512 << 10;

  private final long bytesMax;

  @GuardedBy("this")
  private long bytes;

  public ReplyBacklog(int ioThreads) {
    this.bytesMax = ioThreads * BYTES_PER_THREAD_MAX;
  }

  synchronized void add(int replyBytes) {
    bytes += replyBytes;
  }

  synchronized void remove(int replyBytes) {
    bytes -= replyBytes;
    if (bytes < bytesMax) {
      notifyAll();
    }
  }

  /** Waits until the backlog is below its limit, or this thread is interrupted. */
  public synchronized void awaitCapacity() {
    try {
      while (bytes >= bytesMax) {
        wait();
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
