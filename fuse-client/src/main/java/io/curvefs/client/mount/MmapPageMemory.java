package io.curvefs.client.mount;

import com.kenai.jffi.PageManager;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.SlabSource;
import io.curvefs.runtime.libc.NativeMemory;
import java.nio.ByteBuffer;

/**
 * Backs the mount's page pool with anonymous mappings. They use no physical memory until touched,
 * use huge pages where available, and are returned to the system when idle. They are never
 * unmapped, because a thread blocked on a hung disk may still use its pages. Thread-safe.
 */
final class MmapPageMemory implements SlabSource {
  /**
   * Slabs are carved from regions of this size, which keeps the number of mappings small. It must
   * stay below 512 MiB; see {@link NativeMemory#HUGE_PAGE_BYTES}.
   */
  private static final long REGION_BYTES = 256L << 20;

  private final PagePool pool;
  private long next;
  private long regionEnd;

  MmapPageMemory(long budgetBytes) {
    this.pool = new PagePool(budgetBytes, this);
  }

  PagePool pool() {
    return pool;
  }

  @Override
  public synchronized ByteBuffer allocate(int bytes) {
    if (next + bytes > regionEnd) {
      PageManager pages = PageManager.getInstance();
      int count = Math.toIntExact((REGION_BYTES + NativeMemory.HUGE_PAGE_BYTES) / pages.pageSize());
      long region = pages.allocatePages(count, PageManager.PROT_READ | PageManager.PROT_WRITE);
      if (region == -1 || region == 0) {
        throw new OutOfMemoryError("mmap failed");
      }
      next = NativeMemory.useHugePages(region, REGION_BYTES);
      regionEnd = next + REGION_BYTES;
    }
    ByteBuffer slab = NativeMemory.buffer(next, bytes);
    next += bytes;
    return slab;
  }

  @Override
  public void discard(ByteBuffer slab) {
    NativeMemory.discard(NativeMemory.address(slab) - slab.position(), slab.capacity());
  }
}
