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
 * The process's buffer memory: pages of direct memory under one hard budget. Memory is allocated
 * from the OS in slabs on demand, and returned by {@link #trim}. Thread-safe.
 *
 * <p>A thread that finds the pool empty first calls the {@linkplain #addReclaimer reclaimers} to
 * free cached pages, then waits in FIFO order. A cache that checks {@link #shortage} after each
 * page it retains cannot starve a waiter: either the cache sees the waiter, or the waiter's reclaim
 * call finds the retained page.
 *
 * <p>Idle pages are returned with MADV_DONTNEED, because MADV_FREE would keep them resident for no
 * measurable gain.
 */
public final class PagePool {
  /** Bytes of one page: 64 KiB. */
  public static final int PAGE_BYTES = 64 << 10;

  /** Frees pages that are only used for caching. Called by threads that are about to wait. */
  @FunctionalInterface
  public interface PageReclaimer {
    /** Frees at least {@code pages} pages if it can, before it returns. Must not wait for pages. */
    void reclaim(int pages);
  }

  private final int capacity;

  /**
   * One permit per free page. Invariant: a thread that holds an unspent permit always finds a page.
   */
  private final Semaphore budget;

  private final SlabAllocator slabs;
  private final AtomicInteger wanted = new AtomicInteger();
  private final LongAdder waits = new LongAdder();
  private final List<PageReclaimer> reclaimers = new CopyOnWriteArrayList<>();

  /**
   * Creates a pool.
   *
   * @param budgetBytes maximum memory of the pool, at least one page; rounded down to whole pages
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
    this.slabs = new SlabAllocator(capacity, memory);
    this.budget = new Semaphore(capacity, true);
  }

  /** Pages needed for {@code bytes} bytes. */
  public static int pagesFor(int bytes) {
    return (bytes + PAGE_BYTES - 1) / PAGE_BYTES;
  }

  /**
   * Acquires a page, waiting at most {@code waitMax}.
   *
   * @throws PagesExhaustedException if none became free in time
   * @throws InterruptedIOException if interrupted while waiting; the interrupt status stays set
   */
  public BufferPage acquire(Duration waitMax) throws IOException {
    return acquire(1, waitMax)[0];
  }

  /** Acquires a page if one is free and no thread is waiting; otherwise returns null. */
  public @Nullable BufferPage tryAcquire() {
    try {
      return tryTakePermits(1) ? allocatePages(1)[0] : null;
    } catch (PagesExhaustedException e) {
      return null;
    }
  }

  /**
   * Acquires all pages or none, because two threads that each held half of what they need would
   * deadlock.
   *
   * @throws PagesExhaustedException on timeout, or if the pool is smaller than {@code count}
   */
  public BufferPage[] acquire(int count, Duration waitMax) throws IOException {
    if (count > capacity) {
      throw new PagesExhaustedException(
          count + " pages requested from a pool of " + capacity + ": raise the memory budget");
    }
    if (!tryTakePermits(count)) {
      await(count, waitMax);
    }
    return allocatePages(count);
  }

  /**
   * Returns a page to the pool.
   *
   * @throws IllegalStateException if it was already released or belongs to another pool
   */
  public void release(BufferPage page) {
    release(new BufferPage[] {page});
  }

  public void release(BufferPage[] pages) {
    for (BufferPage page : pages) {
      if (page.pool != this) {
        throw new IllegalStateException("page of another pool");
      }
    }
    slabs.free(pages);
    budget.release(pages.length);
  }

  /** Returns memory that has been unused since the previous call to the OS. */
  public void trim() {
    slabs.trim();
  }

  /** Registers a reclaimer until {@link #removeReclaimer} is called. */
  public void addReclaimer(PageReclaimer reclaimer) {
    reclaimers.add(reclaimer);
  }

  public void removeReclaimer(PageReclaimer reclaimer) {
    reclaimers.remove(reclaimer);
  }

  /** Returns the number of pages that waiting threads lack; 0 if none are waiting. */
  public int shortage() {
    int waitedFor = wanted.get();
    return waitedFor == 0 ? 0 : Math.max(0, waitedFor - budget.availablePermits());
  }

  /** Returns the total number of pages in the budget. */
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

  /** Returns how many acquisitions had to wait for free pages. */
  public long waits() {
    return waits.sum();
  }

  /**
   * Takes permits without waiting. Fails while other threads are waiting, because barging would
   * starve large requests.
   */
  private boolean tryTakePermits(int count) {
    return !hasWaiters() && budget.tryAcquire(count);
  }

  boolean hasWaiters() {
    return budget.hasQueuedThreads();
  }

  private void await(int count, Duration waitMax) throws IOException {
    waits.increment();
    wanted.addAndGet(count);
    try {
      for (PageReclaimer reclaimer : reclaimers) {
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

  /** Converts {@code count} permits held by the caller into pages. */
  private BufferPage[] allocatePages(int count) throws PagesExhaustedException {
    try {
      return slabs.allocate(this, count);
    } catch (OutOfMemoryError e) {
      budget.release(count);
      throw new PagesExhaustedException(
          "cannot allocate buffer memory within the budget of %d bytes (%s): lower memory_budget"
              .formatted((long) capacity * PAGE_BYTES, e.getMessage()));
    }
  }
}
