package io.curvefs.client.fuse.jnr;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.queue.AbandonableCallRunner;
import io.curvefs.client.vfs.StalePageListener;
import io.curvefs.id.InodeId;
import java.util.LinkedHashSet;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Invalidates kernel page cache entries on a dedicated thread. An invalidation waits for in-flight
 * reads of those pages, so it must not occupy the request threads that serve them. Thread-safe.
 */
final class PageInvalidator implements StalePageListener, AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(PageInvalidator.class);

  /** The longest time a reply waits for pages to be invalidated. Only failing reads take longer. */
  private static final long WAIT_NANOS_MAX = TimeUnit.SECONDS.toNanos(1);

  private final LongConsumer dropPages;

  @GuardedBy("this")
  private final Set<InodeId> waiting = new LinkedHashSet<>();

  /** The number of queued and running invalidations. */
  private volatile int pending;

  @GuardedBy("this")
  private boolean closed;

  /**
   * Starts the invalidation thread.
   *
   * @param dropPages drops all pages of an inode from the kernel's page cache; may block
   */
  PageInvalidator(LongConsumer dropPages) {
    this.dropPages = dropPages;
    AbandonableCallRunner.daemon("fuse-invalidate", this::work).start();
  }

  @Override
  public synchronized void onStale(InodeId inode) {
    if (!closed && waiting.add(inode)) {
      pending = pending + 1;
      notifyAll();
    }
  }

  private void work() {
    try {
      while (true) {
        InodeId next = next();
        if (next == null) {
          return;
        }
        try {
          dropPages.accept(next.value());
        } catch (RuntimeException e) { // keep running, or later invalidations would wait forever
          log.error("cannot invalidate the page cache of inode {}", next, e);
        } finally {
          done();
        }
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private synchronized @Nullable InodeId next() throws InterruptedException {
    while (waiting.isEmpty()) {
      if (closed) {
        return null;
      }
      wait();
    }
    InodeId next = waiting.iterator().next();
    waiting.remove(next);
    return next;
  }

  private synchronized void done() {
    pending = pending - 1;
    notifyAll();
  }

  /** Waits, with a timeout, until all pages marked stale so far have been invalidated. */
  void await() {
    if (pending == 0) {
      return;
    }
    long deadline = System.nanoTime() + WAIT_NANOS_MAX;
    synchronized (this) {
      try {
        for (long left = WAIT_NANOS_MAX;
            pending > 0 && left > 0;
            left = deadline - System.nanoTime()) {
          TimeUnit.NANOSECONDS.timedWait(this, left);
        }
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
      }
    }
  }

  @Override
  public synchronized void close() {
    closed = true;
    waiting.clear();
    notifyAll();
  }
}
