package io.curvefs.runtime.time;

/**
 * The size of a thread pool that queues tasks. Such a pool must work at any size, so a test shrinks
 * them all with {@code -Dcurvefs.pool_threads_max=1}; see docs/internals/concurrency.md.
 */
public final class PoolSize {
  private static final int THREADS_MAX =
      Integer.getInteger("curvefs.pool_threads_max", Integer.MAX_VALUE);

  private PoolSize() {}

  /** Returns the number of threads for a pool that asks for the given number. */
  public static int of(int threads) {
    return Math.min(threads, THREADS_MAX);
  }
}
