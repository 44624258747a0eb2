package io.curvefs.client.mount;

import com.kenai.jffi.PageManager;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.SlabSource;
import io.curvefs.runtime.libc.LibC;
import io.curvefs.runtime.libc.NativeMemory;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.nio.ByteBuffer;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;

/**
 * Backs the mount's page pool with anonymous mappings. They use no physical memory until touched,
 * use huge pages where available, and are returned to the system when idle. Thread-safe.
 */
final class MmapPageMemory implements SlabSource, AutoCloseable {
  private static final int TRIM_SECONDS = 15;
  private static final long HUGE_PAGE_BYTES = 2L << 20;

  // Advice values of madvise(2).
  private static final int MADV_DONTNEED = 4;
  private static final int MADV_HUGEPAGE = 14;

  /** Slabs are carved from regions of this size, which keeps the number of mappings small. */
  private static final long REGION_BYTES = 256L << 20;

  private final ScheduledExecutorService timer =
      Executors.newSingleThreadScheduledExecutor(new DefaultThreadFactory("memory-trim", true));
  private final PagePool pool;
  private long next;
  private long regionEnd;

  MmapPageMemory(long budgetBytes) {
    this.pool = new PagePool(budgetBytes, this);
    timer.scheduleWithFixedDelay(pool::trim, TRIM_SECONDS, TRIM_SECONDS, TimeUnit.SECONDS);
  }

  PagePool pool() {
    return pool;
  }

  @Override
  public synchronized ByteBuffer allocate(int bytes) {
    if (next + bytes > regionEnd) {
      PageManager pages = PageManager.getInstance();
      int count = Math.toIntExact((REGION_BYTES + HUGE_PAGE_BYTES) / pages.pageSize());
      long region = pages.allocatePages(count, PageManager.PROT_READ | PageManager.PROT_WRITE);
      if (region == -1 || region == 0) {
        throw new OutOfMemoryError("mmap failed");
      }
      next = (region + HUGE_PAGE_BYTES - 1) & -HUGE_PAGE_BYTES;
      regionEnd = next + REGION_BYTES;
      LibC.INSTANCE.madvise(next, REGION_BYTES, MADV_HUGEPAGE);
    }
    ByteBuffer slab = NativeMemory.buffer(next, bytes);
    next += bytes;
    return slab;
  }

  @Override
  public void discard(ByteBuffer slab) {
    LibC.INSTANCE.madvise(
        NativeMemory.address(slab) - slab.position(), slab.capacity(), MADV_DONTNEED);
  }

  /**
   * Stops trimming but keeps the mappings, because a thread blocked on a hung disk may still use
   * its pages.
   */
  @Override
  public void close() {
    timer.shutdownNow();
  }
}
