package io.curvefs.client.vfs;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.vfs.OpenFiles.IoAction;
import java.io.IOException;
import java.time.Duration;
import java.util.function.LongSupplier;

/**
 * Flushes the pages that the kernel writes back from the mappings of one file. Thread-safe.
 *
 * <p>If a mapping outlives its descriptor, no close(2) follows its writes, and nobody waits for the
 * final release. But munmap(2) and exit write back all dirty pages, and since Linux 6.16 they wait
 * for all replies. So <b>while such pages are not durable, one of their requests has no reply</b>.
 * At most two requests wait: one flushes, and one will flush what has arrived meanwhile.
 *
 * <p>The exception is an invalidation of the page cache, which writes back one page, waits for the
 * reply, and continues with the next. The kernel does not mark these requests, so they are
 * recognized by that pattern, and left to the periodic flush.
 */
final class MappedWriteCommitter {
  /** So many requests of an invalidation are flushed before it is recognized. */
  private static final int SERIAL_PAGES_MAX = 2;

  /** After a longer pause, a request is not taken for the continuation of an invalidation. */
  private static final Duration SERIAL_PAUSE_MAX = Duration.ofMillis(100);

  private final LongSupplier nanoTime;

  /** Held across a flush. */
  private final Object flushing = new Object();

  /** Until a descriptor is closed, a close(2) is certain to follow. */
  @GuardedBy("this")
  private boolean isDescriptorClosed;

  /** Whether a request waits to start a flush. */
  @GuardedBy("this")
  private boolean isFlushQueued;

  @GuardedBy("this")
  private int requests;

  /** The number of consecutive requests that had the pattern of an invalidation. */
  @GuardedBy("this")
  private long serialPages;

  @GuardedBy("this")
  private long lastOffset;

  @GuardedBy("this")
  private long lastReplyNanos;

  MappedWriteCommitter(LongSupplier nanoTime) {
    this.nanoTime = nanoTime;
  }

  /** Call it before the flush for a close(2) of a writable descriptor. */
  synchronized void onDescriptorClosed() {
    isDescriptorClosed = true;
    serialPages = 0;
  }

  /** Call it for an fsync(2), because a series of msync(2) calls resembles an invalidation. */
  synchronized void onSynced() {
    serialPages = 0;
  }

  /** Runs the write of one request, and returns when the kernel may get the reply. */
  void serve(long offset, boolean isOnePage, IoAction write, IoAction flush) throws IOException {
    boolean isInvalidation = begin(offset, isOnePage);
    try {
      write.run();
      if (!isInvalidation && queueFlush()) {
        synchronized (flushing) {
          synchronized (this) {
            isFlushQueued = false;
          }
          flush.run();
        }
      }
    } finally {
      end();
    }
  }

  private synchronized boolean begin(long offset, boolean isOnePage) {
    boolean isAlone = requests++ == 0;
    boolean continues =
        offset > lastOffset && nanoTime.getAsLong() - lastReplyNanos < SERIAL_PAUSE_MAX.toNanos();
    if (!isAlone || !isOnePage) {
      serialPages = 0;
    } else {
      serialPages = continues ? serialPages + 1 : 1;
    }
    lastOffset = offset;
    return serialPages > SERIAL_PAGES_MAX;
  }

  /** Returns whether the caller has to flush. */
  private synchronized boolean queueFlush() {
    if (!isDescriptorClosed || isFlushQueued) {
      return false;
    }
    isFlushQueued = true;
    return true;
  }

  private synchronized void end() {
    requests--;
    lastReplyNanos = nanoTime.getAsLong();
  }
}
