package io.curvefs.client.meta;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Prefetches the inodes created just before and after an opened file, so the first epoch over a
 * dataset needs only a few requests per hundreds of files, in any read order. A batch is fetched
 * only once individual requests have cost as much as the batch, with exponential backoff while
 * batches yield nothing usable. Thread-safe.
 */
final class InodePrefetcher {
  /** The cost of one batch, in individual opens. */
  static final int BATCH_COST = 16;

  private static final int BATCH_COST_MAX = 1024;

  /** The batch size. A batch consists of the inodes whose numbers differ only in the low bits. */
  static final int BATCH_SIZE = 256;

  private final BatchFetcher fetcher;
  private final AtomicInteger opens = new AtomicInteger();
  private volatile int batchCost = BATCH_COST;

  interface BatchFetcher {
    /**
     * Fetches and caches the files.
     *
     * @return whether any of them can now be opened from the cache
     */
    boolean files(List<InodeId> inodes) throws ErrorCodeException;
  }

  InodePrefetcher(BatchFetcher fetcher) {
    this.fetcher = fetcher;
  }

  /**
   * Counts an individual open whose response stays valid long enough to make prefetching
   * worthwhile.
   */
  void countOpen() {
    opens.incrementAndGet();
  }

  /**
   * Handles a cache miss on open, and prefetches a batch if enough opens have accumulated.
   *
   * @return whether the file may now be cached
   */
  boolean prefetchOnMiss(InodeId file) {
    if (opens.get() < batchCost) {
      return false;
    }
    opens.set(0);
    long first = file.value() & -BATCH_SIZE;
    List<InodeId> adjacent = new ArrayList<>(BATCH_SIZE);
    for (long id = Math.max(1, first); id < first + BATCH_SIZE; id++) {
      adjacent.add(new InodeId(id));
    }
    try {
      boolean isUseful = fetcher.files(adjacent);
      batchCost = isUseful ? BATCH_COST : Math.min(2 * batchCost, BATCH_COST_MAX);
      return isUseful;
    } catch (ErrorCodeException e) {
      return false; // the individual open that follows reports the error
    }
  }
}
