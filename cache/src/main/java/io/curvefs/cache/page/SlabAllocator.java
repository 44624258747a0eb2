package io.curvefs.cache.page;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;

/**
 * Allocates the pages of a {@link PagePool} from slabs. The lowest-numbered free pages are used
 * first, so that the same memory is reused and the last slabs become idle. Thread-safe.
 */
final class SlabAllocator {
  private static final int SLAB_PAGES = 64;

  private final int capacity;
  private final SlabSource source;

  @GuardedBy("this")
  private final List<ByteBuffer> slabs = new ArrayList<>();

  @GuardedBy("this")
  private final BitSet used = new BitSet();

  /** Slabs that are backed by physical memory. */
  @GuardedBy("this")
  private final BitSet resident = new BitSet();

  /** Slabs from which a page was taken since the last {@link #trim}. */
  @GuardedBy("this")
  private final BitSet touched = new BitSet();

  /** No page with a lower number is free. */
  @GuardedBy("this")
  private int lowestFree;

  SlabAllocator(int capacity, SlabSource source) {
    this.capacity = capacity;
    this.source = source;
  }

  /**
   * Allocates all pages or none. The caller must have ensured that they fit within the capacity.
   */
  synchronized BufferPage[] allocate(PagePool pool, int count) {
    BufferPage[] pages = new BufferPage[count];
    int number = lowestFree - 1;
    for (int i = 0; i < count; i++) {
      number = used.nextClearBit(number + 1);
      int slab = number / SLAB_PAGES;
      if (slab == slabs.size()) {
        slabs.add(source.allocate(Math.min(SLAB_PAGES, capacity - number) * PagePool.PAGE_BYTES));
      }
      pages[i] =
          new BufferPage(
              pool,
              number,
              slabs
                  .get(slab)
                  .slice(number % SLAB_PAGES * PagePool.PAGE_BYTES, PagePool.PAGE_BYTES));
    }
    for (BufferPage page : pages) {
      used.set(page.number);
      resident.set(page.number / SLAB_PAGES);
      touched.set(page.number / SLAB_PAGES);
    }
    lowestFree = number + 1;
    return pages;
  }

  synchronized void free(BufferPage[] pages) {
    for (BufferPage page : pages) {
      page.markReleased();
      used.clear(page.number);
      lowestFree = Math.min(lowestFree, page.number);
    }
  }

  /** Discards the slabs that have been unused since the last call, one at a time. */
  void trim() {
    for (int slab = 0; slab * (long) SLAB_PAGES < capacity; slab++) {
      trim(slab);
    }
  }

  private synchronized void trim(int slab) {
    if (resident.get(slab)
        && !touched.get(slab)
        && used.get(slab * SLAB_PAGES, (slab + 1) * SLAB_PAGES).isEmpty()) {
      source.discard(slabs.get(slab));
      resident.clear(slab);
    }
    touched.clear(slab);
  }
}
