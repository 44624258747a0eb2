package io.curvefs.client.pagecache;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.file.IoAction;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.Semaphore;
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
 * recognized by that pattern while an invalidation may be running, and left to the periodic flush.
 * The mount sees the end of its own notifications. It does not see the end of the invalidation that
 * follows a reply with another length, so there a pause ends the pattern.
 */
public final class MappedWriteCommitter {
  /** So many requests of an invalidation are flushed before it is recognized. */
  private static final int SERIAL_PAGES_MAX = 2;

  /** After a longer pause, a request does not continue the invalidation that a reply caused. */
  private static final Duration SERIAL_PAUSE_MAX = Duration.ofMillis(100);

  private final LongSupplier nanoTime;

  /** Held across a flush. */
  private final Semaphore flushing;

  /** Until a descriptor is closed, a close(2) is certain to follow. */
  @GuardedBy("this")
  private boolean isDescriptorClosed;

  /** Whether a request waits to start a flush. */
  @GuardedBy("this")
  private boolean isFlushQueued;

  @GuardedBy("this")
  private int requests;

  /** The notifications in progress that write back pages. */
  @GuardedBy("this")
  private int invalidations;

  /** Whether the kernel may be invalidating the pages because of a reply. */
  @GuardedBy("this")
  private boolean expectsInvalidation;

  /** The number of consecutive requests that had the pattern of an invalidation. */
  @GuardedBy("this")
  private long serialPages;

  @GuardedBy("this")
  private long lastOffset;

  @GuardedBy("this")
  private long lastReplyNanos;

  MappedWriteCommitter(LongSupplier nanoTime, Semaphore flushing) {
    this.nanoTime = nanoTime;
    this.flushing = flushing;
    this.lastReplyNanos = nanoTime.getAsLong() - SERIAL_PAUSE_MAX.toNanos();
  }

  /** Call it before the flush for a close(2) of a writable descriptor. */
  public synchronized void onDescriptorClosed() {
    isDescriptorClosed = true;
    onSynced();
  }

  /** Call it for an fsync(2), because a series of msync(2) calls resembles an invalidation. */
  public synchronized void onSynced() {
    serialPages = 0;
    expectsInvalidation &= requests > 0 || isRecent();
  }

  synchronized boolean isFlushing() {
    return isDescriptorClosed;
  }

  synchronized void expectInvalidation() {
    expectsInvalidation = true;
  }

  void runInvalidation(Runnable notification) {
    countInvalidations(1);
    try {
      notification.run();
    } finally {
      countInvalidations(-1);
    }
  }

  private synchronized void countInvalidations(int more) {
    invalidations += more;
  }

  /** Runs the write of one request, and returns when the kernel may get the reply. */
  public void serve(long offset, boolean isOnePage, IoAction write, IoAction flush)
      throws IOException {
    boolean isInvalidation = begin(offset, isOnePage);
    try {
      write.run();
      if (!isInvalidation && queueFlush()) {
        flushing.acquireUninterruptibly();
        try {
          synchronized (this) {
            isFlushQueued = false;
          }
          flush.run();
        } finally {
          flushing.release();
        }
      }
    } finally {
      end();
    }
  }

  private synchronized boolean begin(long offset, boolean isOnePage) {
    boolean isAlone = requests++ == 0;
    boolean continues =
        offset > lastOffset && (invalidations > 0 || (expectsInvalidation && isRecent()));
    if (!isAlone || !isOnePage) {
      serialPages = 0;
    } else {
      serialPages = continues ? serialPages + 1 : 1;
    }
    lastOffset = offset;
    return serialPages > SERIAL_PAGES_MAX;
  }

  @GuardedBy("this")
  private boolean isRecent() {
    return nanoTime.getAsLong() - lastReplyNanos < SERIAL_PAUSE_MAX.toNanos();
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
