package io.curvefs.client.meta;

import io.curvefs.error.RefusedException;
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
final class Neighbours {
  /** The cost of one batch, in individual opens. */
  static final int PRICE = 16;

  private static final int PRICE_MAX = 1024;

  /** The batch size. A batch consists of the inodes whose numbers differ only in the low bits. */
  static final int FILES = 256;

  private final Requests requests;
  private final AtomicInteger opens = new AtomicInteger();
  private volatile int price = PRICE;

  /** Fetches a batch of files. The implementation also caches the responses. */
  interface Requests {
    /**
     * Fetches and caches the files.
     *
     * @return whether any of them can now be opened from the cache
     */
    boolean files(List<InodeId> inodes) throws RefusedException;
  }

  Neighbours(Requests requests) {
    this.requests = requests;
  }

  /**
   * Counts an individual open whose response stays valid long enough to make prefetching
   * worthwhile.
   */
  void opened() {
    opens.incrementAndGet();
  }

  /**
   * Handles a cache miss on open, and prefetches a batch if enough opens have accumulated.
   *
   * @return whether the file may now be cached
   */
  boolean open(InodeId file) {
    if (opens.get() < price) {
      return false;
    }
    opens.set(0);
    long first = file.value() & -FILES;
    List<InodeId> beside = new ArrayList<>(FILES);
    for (long id = Math.max(1, first); id < first + FILES; id++) {
      beside.add(new InodeId(id));
    }
    try {
      boolean isOfUse = requests.files(beside);
      price = isOfUse ? PRICE : Math.min(2 * price, PRICE_MAX);
      return isOfUse;
    } catch (RefusedException e) {
      return false; // the individual open that follows reports the error
    }
  }
}
