package io.curvefs.cache.page;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.LongAdder;
import org.jspecify.annotations.Nullable;

/**
 * The process's buffer memory: pages of direct memory under one hard budget. Memory is taken from
 * the system slab by slab when first needed, and returned by {@link #trim}. Thread-safe.
 *
 * <p>Whoever finds the pool empty first asks the {@linkplain #onShortage reclaimers} to give back
 * what they keep only for speed, then waits in order of arrival. A keeper of pages that looks at
 * {@link #shortage} after each page it keeps cannot starve such a waiter: either the keeper sees
 * the waiter, or the waiter's call finds what was kept.
 */
public final class PagePool {
  /** Bytes of one page: 64 KiB. */
  public static final int PAGE_BYTES = 64 << 10;

  /** Gives back pages that are kept only for speed. Called by threads that are about to wait. */
  @FunctionalInterface
  public interface Reclaimer {
    /** Frees at least {@code pages} pages if it can, before it returns. Must not wait for pages. */
    void reclaim(int pages);
  }

  private final int capacity;

  /** One permit per page not in use. Invariant: who holds an unspent permit finds a page. */
  private final Semaphore budget;

  private final Slabs slabs;
  private final AtomicInteger wanted = new AtomicInteger();
  private final LongAdder waits = new LongAdder();
  private final List<Reclaimer> reclaimers = new CopyOnWriteArrayList<>();

  /**
   * @param budgetBytes the most that the pool ever takes, at least one page, rounded down to pages
   */
  public PagePool(long budgetBytes) {
    this(budgetBytes, SlabSource.JVM);
  }

  public PagePool(long budgetBytes, SlabSource memory) {
    long pages = budgetBytes / PAGE_BYTES;
    if (pages < 1 || pages > Integer.MAX_VALUE) {
      throw new IllegalArgumentException("invalid memory budget: " + budgetBytes + " bytes");
    }
    this.capacity = (int) pages;
    this.slabs = new Slabs(capacity, memory);
    this.budget = new Semaphore(capacity, true);
  }

  /** Pages needed for {@code bytes} bytes. */
  public static int pagesFor(int bytes) {
    return (bytes + PAGE_BYTES - 1) / PAGE_BYTES;
  }

  /**
   * A page, waiting at most {@code waitMax} for one.
   *
   * @throws PagesExhaustedException if none became free in time
   * @throws InterruptedIOException if interrupted while waiting; the interrupt status stays set
   */
  public Page acquire(Duration waitMax) throws IOException {
    return acquire(1, waitMax)[0];
  }

  /** A page if one is free and nobody waits for it, else null. */
  public @Nullable Page tryAcquire() {
    try {
      return take(1) ? lend(1)[0] : null;
    } catch (PagesExhaustedException e) {
      return null;
    }
  }

  /**
   * All pages or none: two who each hold half of what they need would wait for each other.
   *
   * @throws PagesExhaustedException also if the pool is smaller than {@code count}
   */
  Page[] acquire(int count, Duration waitMax) throws IOException {
    if (count > capacity) {
      throw new PagesExhaustedException(
          count + " pages requested from a pool of " + capacity + ": raise the memory budget");
    }
    if (!take(count)) {
      await(count, waitMax);
    }
    return lend(count);
  }

  /**
   * Takes a page back.
   *
   * @throws IllegalStateException if it was released before or belongs to another pool
   */
  public void release(Page page) {
    release(new Page[] {page});
  }

  void release(Page[] pages) {
    for (Page page : pages) {
      if (page.pool != this) {
        throw new IllegalStateException("page of another pool");
      }
    }
    slabs.give(pages);
    budget.release(pages.length);
  }

  /** Returns the memory that has not been used since the last call to the system. */
  public void trim() {
    slabs.trim();
  }

  /** Registers someone who can give pages back, until {@link #forget}. */
  public void onShortage(Reclaimer reclaimer) {
    reclaimers.add(reclaimer);
  }

  /** Ends {@link #onShortage}. */
  public void forget(Reclaimer reclaimer) {
    reclaimers.remove(reclaimer);
  }

  /** Pages that waiting threads lack now; 0 when nobody waits. */
  public int shortage() {
    int waitedFor = wanted.get();
    return waitedFor == 0 ? 0 : Math.max(0, waitedFor - budget.availablePermits());
  }

  /** All pages of the budget. */
  public int capacity() {
    return capacity;
  }

  /** Pages not in use. */
  public int available() {
    return budget.availablePermits();
  }

  /** Pages in use; 0 once everything is released. */
  public int inUse() {
    return capacity - available();
  }

  /** How often someone found too few pages free and had to wait. */
  public long waits() {
    return waits.sum();
  }

  /** Who comes while others wait waits too: a large request would never be met otherwise. */
  private boolean take(int count) {
    return !hasWaiters() && budget.tryAcquire(count);
  }

  boolean hasWaiters() {
    return budget.hasQueuedThreads();
  }

  private void await(int count, Duration waitMax) throws IOException {
    waits.increment();
    wanted.addAndGet(count);
    try {
      for (Reclaimer reclaimer : reclaimers) {
        reclaimer.reclaim(shortage());
      }
      if (!budget.tryAcquire(count, waitMax.toNanos(), TimeUnit.NANOSECONDS)) {
        throw new PagesExhaustedException(
            "no %d pages of buffer memory became free within %d ms (%d of %d in use): raise the memory budget"
                .formatted(count, waitMax.toMillis(), inUse(), capacity));
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted while waiting for buffer memory");
    } finally {
      wanted.addAndGet(-count);
    }
  }

  /** Turns {@code count} permits, which the caller has, into pages. */
  private Page[] lend(int count) throws PagesExhaustedException {
    try {
      return slabs.take(this, count);
    } catch (OutOfMemoryError e) {
      budget.release(count);
      throw new PagesExhaustedException(
          "cannot allocate buffer memory within the budget of %d bytes (%s): lower memory_budget"
              .formatted((long) capacity * PAGE_BYTES, e.getMessage()));
    }
  }
}
