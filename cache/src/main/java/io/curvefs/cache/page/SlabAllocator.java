package io.curvefs.cache.page;

import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicIntegerArray;
import java.util.concurrent.atomic.AtomicLongArray;
import java.util.concurrent.atomic.AtomicReferenceArray;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;

/**
 * Allocates the pages of a {@link PagePool} from slabs. The lowest-numbered free pages are used
 * first, so that the same memory is reused and the last slabs become idle. Thread-safe, and
 * lock-free except for the first use of a slab.
 *
 * <p>Invariant: a page belongs to the thread that has set its bit. {@link #trim} sets all bits of a
 * slab while it discards the memory.
 */
final class SlabAllocator {
  private static final int SLAB_PAGES = Long.SIZE;
  private static final long FULL = -1;

  // The states of a slab. Each trim of an empty slab moves it one step towards DISCARDED.
  private static final int DISCARDED = 0;
  private static final int RESIDENT = 1;
  private static final int RECENTLY_USED = 2;

  private final int capacity;
  private final SlabSource source;
  private final AtomicReferenceArray<@Nullable ByteBuffer> slabs;
  private final AtomicIntegerArray states;

  /** For each slab, a bit for each page that is in use or beyond the capacity. */
  private final AtomicLongArray used;

  /** The slab at which a search starts. Once all calls have returned, lower slabs are full. */
  private final AtomicInteger lowestFree = new AtomicInteger();

  SlabAllocator(int capacity, SlabSource source) {
    int count = (capacity - 1) / SLAB_PAGES + 1;
    this.capacity = capacity;
    this.source = source;
    this.slabs = new AtomicReferenceArray<>(count);
    this.states = new AtomicIntegerArray(count);
    this.used = new AtomicLongArray(count);
    used.set(count - 1, emptyBits(count - 1));
  }

  private int pagesOf(int slab) {
    return Math.min(SLAB_PAGES, capacity - slab * SLAB_PAGES);
  }

  private long emptyBits(int slab) {
    return pagesOf(slab) == SLAB_PAGES ? 0 : FULL << pagesOf(slab);
  }

  /**
   * Allocates all pages or none. The caller must have ensured that they fit within the capacity.
   */
  BufferPage[] allocate(PagePool pool, int count) {
    BufferPage[] pages = new BufferPage[count];
    int done = 0;
    try {
      while (done < count) {
        int slab = findFreeSlab();
        ByteBuffer memory = memoryOf(slab);
        for (long bits = claim(slab, count - done); bits != 0; bits &= bits - 1) {
          int page = Long.numberOfTrailingZeros(bits);
          pages[done] =
              new BufferPage(
                  pool,
                  slab * SLAB_PAGES + page,
                  memory.slice(page * PagePool.PAGE_BYTES, PagePool.PAGE_BYTES));
          done++;
        }
        states.lazySet(slab, RECENTLY_USED);
      }
    } catch (OutOfMemoryError e) {
      free(Arrays.copyOf(pages, done));
      throw e;
    }
    return pages;
  }

  private int findFreeSlab() {
    while (true) {
      int start = lowestFree.get();
      int slab = skipFull(start);
      if (slab < used.length()) {
        if (slab > start && lowestFree.compareAndSet(start, slab)) {
          lowerSearchStart(skipFull(start)); // a page may have been freed behind the search
        }
        return slab;
      }
      LockSupport.parkNanos(1); // the free pages are behind the search, or are being trimmed
    }
  }

  private int skipFull(int start) {
    int slab = start;
    while (slab < used.length() && used.get(slab) == FULL) {
      slab++;
    }
    return slab;
  }

  private void lowerSearchStart(int slab) {
    if (slab < lowestFree.get()) {
      lowestFree.accumulateAndGet(slab, Math::min);
    }
  }

  /** Takes up to {@code count} pages and returns their bits; none if another thread was faster. */
  private long claim(int slab, int count) {
    long before = used.get(slab);
    long after = before;
    for (int i = 0; i < count && after != FULL; i++) {
      after |= after + 1; // sets the lowest clear bit
    }
    return used.compareAndSet(slab, before, after) ? after & ~before : 0;
  }

  private ByteBuffer memoryOf(int slab) {
    ByteBuffer memory = slabs.get(slab);
    return memory != null ? memory : createOnce(slab);
  }

  private synchronized ByteBuffer createOnce(int slab) {
    ByteBuffer memory = slabs.get(slab);
    if (memory == null) {
      memory = source.allocate(pagesOf(slab) * PagePool.PAGE_BYTES);
      slabs.set(slab, memory);
    }
    return memory;
  }

  void free(BufferPage[] pages) {
    for (BufferPage page : pages) {
      page.markReleased();
      int slab = page.number / SLAB_PAGES;
      used.getAndAdd(slab, -(1L << (page.number % SLAB_PAGES))); // clears the page's bit
      lowerSearchStart(slab);
    }
  }

  /** Discards the slabs that have been unused since the last call, one at a time. */
  void trim() {
    for (int slab = 0; slab < used.length(); slab++) {
      if (states.compareAndExchange(slab, RECENTLY_USED, RESIDENT) == RESIDENT
          && used.compareAndSet(slab, emptyBits(slab), FULL)) {
        try {
          source.discard(memoryOf(slab));
          states.set(slab, DISCARDED);
        } finally {
          used.set(slab, emptyBits(slab));
          lowerSearchStart(slab);
        }
      }
    }
  }
}
