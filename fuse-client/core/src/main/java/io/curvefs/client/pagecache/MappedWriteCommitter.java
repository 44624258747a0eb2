package io.curvefs.client.pagecache;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.file.IoAction;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.Semaphore;
import java.util.function.LongSupplier;

/**
 * Makes the writes through one file's mappings durable by the time munmap(2) returns, by flushing
 * the pages that the kernel writes back. Thread-safe.
 *
 * <p>A program can map a file, close the descriptor, and then write through the mapping. No
 * close(2) follows those writes, and no process waits for the release of the handle. But munmap(2)
 * and exit write back all dirty pages, and since Linux 6.16 they wait for all replies. This class
 * therefore keeps an invariant: <b>while such pages are not durable, one of their write requests
 * has not been answered</b>. At most two requests wait: one is flushing, and the other will flush
 * the pages that have arrived meanwhile.
 *
 * <p>An invalidation of the page cache is an exception. It writes back one page, waits for the
 * reply, and continues with the next, so it would cost one flush for each page. The kernel does not
 * flag these requests. They are recognized by that pattern while an invalidation may be running,
 * and are left to the periodic flush.
 *
 * <p>The mount knows when an invalidation ends if its own notification has caused it. The kernel
 * also invalidates the pages after a reply with a different length, and does not report when it has
 * finished. In that case, a pause between two requests ends the pattern.
 */
public final class MappedWriteCommitter {
  /** This many requests of an invalidation are flushed before its pattern is recognized. */
  private static final int SERIAL_PAGES_MAX = 2;

  /** After a longer pause, a request does not continue the invalidation that a reply caused. */
  private static final Duration SERIAL_PAUSE_MAX = Duration.ofMillis(100);

  private final LongSupplier nanoTime;

  /** Held across a flush. */
  private final Semaphore flushing;

  /**
   * Whether a writable descriptor has been closed. Until then no flush is needed here, because a
   * close(2) is certain to follow.
   */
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

  /**
   * Records the close(2) of a writable descriptor. It must be called before the flush for that
   * close.
   */
  public synchronized void onDescriptorClosed() {
    isDescriptorClosed = true;
    onSynced();
  }

  /**
   * Records an fsync(2) or msync(2), which restarts the detection of an invalidation. Otherwise a
   * program that syncs one page after another would be mistaken for one.
   */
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

  /**
   * Stores the pages of one write-back request, and flushes them if necessary. The caller may reply
   * to the kernel once this method returns.
   */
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
