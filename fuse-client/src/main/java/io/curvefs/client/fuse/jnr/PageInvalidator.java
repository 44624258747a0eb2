package io.curvefs.client.fuse.jnr;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.queue.AbandonableCallRunner;
import io.curvefs.client.vfs.StalePageListener;
import io.curvefs.id.InodeId;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.MeterRegistry;
import java.util.LinkedHashSet;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Invalidates kernel page cache entries on a dedicated thread. An invalidation waits for in-flight
 * reads of those pages, so it must not occupy the request threads that serve them. Thread-safe.
 *
 * <p>With {@code no_open}, stale pages are dropped before newer attributes are returned, or a
 * timeout is counted and logged.
 */
final class PageInvalidator implements StalePageListener, AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(PageInvalidator.class);

  /**
   * The longest time a reply waits for pages to be invalidated. The invalidation may itself be
   * waiting for a page that the request has locked.
   */
  private static final long WAIT_NANOS_MAX = TimeUnit.SECONDS.toNanos(1);

  private final LongConsumer dropPages;
  private final Counter timeouts;

  @GuardedBy("this")
  private final Set<InodeId> waiting = new LinkedHashSet<>();

  /** The number of queued and running invalidations. */
  private volatile int pending;

  @GuardedBy("this")
  private long completed;

  /** The inode of the latest invalidation that has started. */
  private volatile @Nullable InodeId current;

  @GuardedBy("this")
  private boolean closed;

  /**
   * Starts the invalidation thread.
   *
   * @param dropPages drops all pages of an inode from the kernel's page cache; may block
   */
  PageInvalidator(LongConsumer dropPages, MeterRegistry registry) {
    this.timeouts = registry.counter("curvefs.fuse.invalidations.timeouts");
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
    current = next;
    return next;
  }

  private synchronized void done() {
    pending = pending - 1;
    completed++;
    notifyAll();
  }

  /**
   * Waits, with a timeout, until all pages marked stale so far have been invalidated.
   *
   * @return false after a timeout
   */
  @CanIgnoreReturnValue
  boolean await() {
    boolean isDone = pending == 0 || awaitPending();
    if (!isDone) {
      reportTimeout(current);
    }
    return isDone;
  }

  /** Waits, with the same timeout, for another notification that needs the lock of a page. */
  void await(InodeId inode, CompletableFuture<?> notification) {
    if (!notification
        .thenApply(sent -> true)
        .completeOnTimeout(false, WAIT_NANOS_MAX, TimeUnit.NANOSECONDS)
        .join()) {
      reportTimeout(inode);
    }
  }

  private void reportTimeout(@Nullable InodeId inode) {
    timeouts.increment();
    log.warn(
        "the kernel has not dropped the pages of inode {} within {} s, because I/O on them is"
            + " still in flight; programs may read stale pages until it has",
        inode,
        TimeUnit.NANOSECONDS.toSeconds(WAIT_NANOS_MAX));
  }

  private synchronized boolean awaitPending() {
    long target = completed + pending;
    long deadline = System.nanoTime() + WAIT_NANOS_MAX;
    try {
      while (completed < target && !closed) {
        long left = deadline - System.nanoTime();
        if (left <= 0) {
          return false;
        }
        TimeUnit.NANOSECONDS.timedWait(this, left);
      }
      return true;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return false;
    }
  }

  @Override
  public synchronized void close() {
    closed = true;
    waiting.clear();
    notifyAll();
  }
}
