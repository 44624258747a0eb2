package io.curvefs.cli.export;

import io.curvefs.runtime.metrics.UsableMemory;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Semaphore;

/** Bounds the number and the memory of the request bodies in flight. Thread-safe. */
final class PartBufferPool {
  private static final int PAGE_BYTES = 1 << 20;
  private static final int HOST_MEMORY_DIVISOR = 8;

  /** Half of the direct memory that the launcher allows. */
  private static final long BUDGET_BYTES_MAX = 32L << 30;

  private final int pagesMax;
  private final Semaphore bodies;
  private final Semaphore pages;
  private final Queue<ByteBuffer> free = new ConcurrentLinkedQueue<>();

  /**
   * Creates a pool, which allocates on demand.
   *
   * @param budgetBytes exceeded only by a single body that is larger
   */
  PartBufferPool(int bodiesMax, long budgetBytes) {
    pagesMax = (int) Math.max(1, Math.min(budgetBytes, BUDGET_BYTES_MAX) / PAGE_BYTES);
    bodies = new Semaphore(bodiesMax, true);
    pages = new Semaphore(pagesMax, true);
  }

  /** Returns a share of the host's memory, or of the limit of this process's cgroup. */
  static long defaultBudgetBytes() {
    return UsableMemory.bytes() / HOST_MEMORY_DIVISOR;
  }

  /** Waits for buffers that have exactly this many bytes remaining. */
  List<ByteBuffer> acquire(long bytes) {
    int count = (int) ((bytes + PAGE_BYTES - 1) / PAGE_BYTES);
    bodies.acquireUninterruptibly();
    pages.acquireUninterruptibly(Math.min(count, pagesMax));
    List<ByteBuffer> body = new ArrayList<>(count);
    for (long left = bytes; left > 0; left -= PAGE_BYTES) {
      ByteBuffer used = free.poll();
      ByteBuffer page = used == null ? ByteBuffer.allocateDirect(PAGE_BYTES) : used;
      body.add(page.clear().limit((int) Math.min(left, PAGE_BYTES)));
    }
    return body;
  }

  void release(List<ByteBuffer> body) {
    free.addAll(body);
    pages.release(Math.min(body.size(), pagesMax));
    bodies.release();
  }
}
