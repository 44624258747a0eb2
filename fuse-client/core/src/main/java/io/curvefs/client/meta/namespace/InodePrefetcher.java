package io.curvefs.client.meta.namespace;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.meta.cache.InodeCache;
import io.curvefs.client.meta.session.RpcFutures;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.InodeRanges;
import io.curvefs.runtime.time.Scheduler;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;

/**
 * Prefetches the inodes created just before and after an opened file, so the first epoch over a
 * dataset needs only a few requests per hundreds of files, in any read order. A batch is fetched
 * only once individual requests have cost as much as the batch, with exponential backoff while
 * batches yield nothing usable. Files that are already leased, as after a listing, are fetched at
 * the first miss: that takes no further lease, and costs about as much as their listing did.
 * Thread-safe.
 */
final class InodePrefetcher {
  /** The cost of one batch, in individual opens. */
  static final int BATCH_COST = 16;

  private static final int BATCH_COST_MAX = 1024;

  /** The batch size. A batch consists of the inodes whose numbers differ only in the low bits. */
  static final int BATCH_SIZE = InodeRanges.SIZE;

  /** Fewer listed files in a range are opened individually. */
  static final int LISTED_MIN = 8;

  private final Scheduler scheduler;
  private final BatchFetcher fetcher;
  private final Function<InodeId, List<InodeId>> listed;

  /** The misses that are being handled, by the first inode number of their batch. */
  private final Map<Long, CompletableFuture<Boolean>> inFlight = new ConcurrentHashMap<>();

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

  /**
   * @param listed see {@link InodeCache#leasedFilesWithoutChunks}
   */
  InodePrefetcher(
      Scheduler scheduler, BatchFetcher fetcher, Function<InodeId, List<InodeId>> listed) {
    this.scheduler = scheduler;
    this.listed = listed;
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
   * Handles a cache miss on open. Prefetches a batch if one is due, or waits for the one in flight.
   *
   * @return whether the file may now be cached
   */
  @CanIgnoreReturnValue
  boolean prefetchOnMiss(InodeId file) throws ErrorCodeException {
    long first = file.value() & -BATCH_SIZE;
    CompletableFuture<Boolean> own = new CompletableFuture<>();
    CompletableFuture<Boolean> earlier = inFlight.putIfAbsent(first, own);
    if (earlier != null) {
      return RpcFutures.await(scheduler, earlier);
    }
    boolean isUseful = false;
    try {
      isUseful = opens.get() >= batchCost ? fetchAdjacent(first) : fetchListed(file);
      return isUseful;
    } catch (ErrorCodeException e) {
      return false; // the individual open that follows reports the error
    } finally {
      inFlight.remove(first);
      own.complete(isUseful);
    }
  }

  private boolean fetchAdjacent(long first) throws ErrorCodeException {
    opens.set(0);
    List<InodeId> adjacent = new ArrayList<>(BATCH_SIZE);
    for (long id = Math.max(1, first); id < first + BATCH_SIZE; id++) {
      adjacent.add(new InodeId(id));
    }
    boolean isUseful = fetcher.files(adjacent);
    batchCost = isUseful ? BATCH_COST : Math.min(2 * batchCost, BATCH_COST_MAX);
    return isUseful;
  }

  private boolean fetchListed(InodeId file) throws ErrorCodeException {
    List<InodeId> files = listed.apply(file);
    if (files.size() < LISTED_MIN) {
      return false;
    }
    countOpen(); // a few listed files in each range must not hold off the full batches
    return fetcher.files(files);
  }
}
