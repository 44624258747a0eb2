package io.curvefs.cache.memory;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.github.benmanes.caffeine.cache.Policy;
import com.github.benmanes.caffeine.cache.RemovalCause;
import io.curvefs.cache.CacheTierCounters;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.TierStatistics;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Caches blocks in pages from the pool. Thread-safe; never blocks for pages or I/O.
 *
 * <p>A block fetched for a stream stays in the {@link ReadAheadBuffer} until it has been read.
 * Other blocks, and those that leave the buffer, go to the cache. Its <em>recent</em> half
 * approximates LRU, and its <em>frequent</em> half admits by frequency (Caffeine's W-TinyLFU), so
 * that one pass over a large dataset does not evict blocks that every epoch reads.
 *
 * <p>Small blocks share pages, so that a file of 1 KB does not occupy 64 KiB. Each still counts as
 * a whole page, because it keeps its page allocated after the others are evicted.
 *
 * <p>Eviction releases only the tier's own reference; readers keep theirs. When the pool is
 * exhausted, the tier frees pages synchronously on the allocating thread.
 */
public final class MemoryTier implements AutoCloseable {
  private static final int UNUSED_PERIODS = 2;

  /** Ranges borrow unused pages, up to this fraction of the tier's size. */
  private static final int RANGES_PART = 8;

  private static final long RANGES_BYTES_MIN = 2L << 20;
  private static final long RANGES_BYTES_MAX = 256L << 20;

  /** Blocks up to this size share pages. */
  private static final int PACKED_BYTES_MAX = PagePool.PAGE_BYTES / 4;

  private final PagePool pool;
  private final long bytesMax;
  private final ReadAheadBuffer readAhead;
  private final LruBlockSegment recent;
  private final RecentRanges ranges;
  private final Cache<SliceBlockId, PagedBytes> frequent;
  private final Policy.Eviction<SliceBlockId, PagedBytes> frequentEviction;
  private final PagePool.PageReclaimer reclaimer =
      pages -> reclaim((long) pages * PagePool.PAGE_BYTES);
  private volatile boolean closed;

  /** The block whose page takes the next small blocks. This field holds no reference to it. */
  private volatile @Nullable PagedBytes packInto;

  private final CacheTierCounters counters = new CacheTierCounters();
  private final LongAdder heldBytes = new LongAdder();
  private long usesSeen;
  private long unusedPeriods;

  /** A tier whose read-ahead buffer is three eighths the size of its cache. */
  public MemoryTier(PagePool pool, long bytesMax) {
    this(pool, bytesMax, bytesMax / 8 * 3, System::nanoTime);
  }

  /**
   * Creates a tier.
   *
   * @param pool supplies the pages; should exceed the sum of both limits by the working memory of
   *     concurrent readers and writers
   * @param bytesMax size of the cache, 0 or more; briefly exceeded by blocks being added
   * @param aheadBytesMax size of the read-ahead buffer
   */
  public MemoryTier(PagePool pool, long bytesMax, long aheadBytesMax, LongSupplier nanoTime) {
    if (bytesMax < 0) {
      throw new IllegalArgumentException("invalid memory cache size: " + bytesMax + " bytes");
    }
    this.pool = pool;
    this.bytesMax = bytesMax;
    this.frequent =
        Caffeine.newBuilder()
            .maximumWeight(bytesMax - bytesMax / 2)
            .weigher((SliceBlockId id, PagedBytes content) -> content.heldBytes())
            // synchronous, so that pages are free when the evicting call returns
            .executor(Runnable::run)
            .removalListener(this::onRemoval)
            .build();
    this.frequentEviction = frequent.policy().eviction().orElseThrow();
    this.recent = new LruBlockSegment(bytesMax / 2, this::addToFrequent);
    this.readAhead = new ReadAheadBuffer(aheadBytesMax, nanoTime, this::addToRecent);
    long rangeBytes = Math.max(RANGES_BYTES_MIN, (bytesMax + aheadBytesMax) / RANGES_PART);
    this.ranges = new RecentRanges(Math.min(RANGES_BYTES_MAX, rangeBytes));
    pool.addReclaimer(reclaimer);
  }

  /**
   * Returns the content with a reference for the caller, or null on a miss.
   *
   * @param offset the start of the range that the reader will use
   * @param bytesWanted the length of that range
   */
  public @Nullable PagedBytes read(SliceBlockId id, int offset, int bytesWanted) {
    PagedBytes content = find(id);
    counters.recordRead(content != null, bytesWanted);
    if (content != null) {
      readAhead.recordConsumed(id, offset, bytesWanted);
      content.traceRead(bytesWanted, false);
    }
    return content;
  }

  /** Fills {@code dst} from a range of {@link #putRange}, if possible. Only hits are counted. */
  public boolean readRange(SliceBlockId id, int offset, ByteBuffer dst) {
    int length = dst.remaining();
    boolean isHit = ranges.read(id, offset, dst);
    if (isHit) {
      counters.recordRead(true, length);
    }
    return isHit;
  }

  /** Briefly keeps a range that starts at {@code offset}. The tier takes its own reference. */
  public void putRange(SliceBlockId id, int offset, PagedBytes content) {
    ranges.add(id, offset, content);
    if (closed || pool.shortage() > 0) {
      ranges.shrinkTo(0);
    }
  }

  /** Like {@link #read}, but not counted; for rechecking after a miss. */
  public @Nullable PagedBytes find(SliceBlockId id) {
    PagedBytes content = readAhead.find(id);
    if (content == null) {
      content = recent.read(id);
    }
    if (content != null) {
      return content;
    }
    content = frequent.getIfPresent(id);
    return content != null && content.tryRetain() ? content : null;
  }

  /** Whether the tier has the block. Does not count as a read. */
  public boolean contains(SliceBlockId id) {
    return readAhead.contains(id) || recent.contains(id) || frequent.asMap().containsKey(id);
  }

  /**
   * Reserves space for a block that a stream is about to read. The block then stays from {@link
   * #put} until all its bytes have been read, or until {@link #releaseAhead}.
   *
   * @return false if other streams occupy the read-ahead buffer
   */
  public boolean reserveAhead(SliceBlockId id) {
    return readAhead.reserve(id);
  }

  public boolean isReserved(SliceBlockId id) {
    return readAhead.isReserved(id);
  }

  /** Size of the cache, without the read-ahead buffer. */
  public long cacheCapacity() {
    return bytesMax;
  }

  /** Size of the read-ahead buffer. */
  public long readAheadCapacity() {
    return readAhead.bytesMax();
  }

  /** Keeps the reservations of a slow but active stream from expiring. */
  public void renewAhead(Collection<SliceBlockId> ids) {
    readAhead.renew(ids);
  }

  /** Releases a reservation, if there is one, and moves its block to the cache. */
  public void releaseAhead(SliceBlockId id) {
    readAhead.release(id);
  }

  /** Releases reservations that have been idle for too long. */
  public void expireAhead() {
    while (readAhead.releaseOldest(ReadAheadBuffer.EXPIRED)) {}
  }

  /** Counts bytes of a block as read by a caller that did not get it from {@link #read}. */
  public void recordConsumed(SliceBlockId id, int offset, int bytes) {
    readAhead.recordConsumed(id, offset, bytes);
  }

  /** Caches a block. The tier takes its own reference. */
  public void put(SliceBlockId id, PagedBytes content) {
    PagedBytes kept = retainPacked(content);
    heldBytes.add(kept.heldBytes());
    if (readAhead.fill(id, kept)) {
      kept.release();
    } else {
      addToRecent(id, kept);
    }
    if (closed) {
      clear();
    }
    int lacking = pool.shortage();
    if (lacking > 0) {
      reclaim((long) lacking * PagePool.PAGE_BYTES);
    }
  }

  private void addToRecent(SliceBlockId id, PagedBytes content) {
    if (frequent.asMap().containsKey(id) || !recent.add(id, content)) {
      releaseContent(content);
    }
  }

  /** Returns a new reference to the content, or to a copy of small content in a shared page. */
  private PagedBytes retainPacked(PagedBytes content) {
    if (content.length() <= PACKED_BYTES_MAX) {
      PagedBytes pageOwner = packInto;
      PagedBytes copy = pageOwner == null ? null : pageOwner.packCopyOf(content);
      if (copy != null) {
        return copy;
      }
      packInto = content;
    }
    return content.retain();
  }

  private void addToFrequent(SliceBlockId id, PagedBytes content) {
    // Not put(): replacing a value with itself would not notify the listener, which would leak a
    // reference.
    if (frequent.asMap().putIfAbsent(id, content) != null) {
      releaseContent(content);
    }
  }

  /**
   * Evicts the least useful blocks until {@code bytes} bytes of pages are freed or the tier is
   * empty. Blocks still referenced by readers are evicted too but do not count, because their pages
   * are freed later.
   */
  public void reclaim(long bytes) {
    long freed = ranges.shrinkTo(0);
    freed += reclaimCached(bytes - freed);
    while (freed < bytes && readAhead.releaseOldest(Duration.ZERO)) {
      freed += reclaimCached(bytes - freed);
    }
  }

  /** Evicts from the cache and returns the bytes freed. */
  private long reclaimCached(long bytes) {
    long freed = 0;
    while (freed < bytes) {
      List<Map.Entry<SliceBlockId, PagedBytes>> coldest = coldest(bytes - freed);
      if (coldest.isEmpty()) {
        break;
      }
      for (Map.Entry<SliceBlockId, PagedBytes> block : coldest) {
        freed += evict(block.getKey(), block.getValue());
      }
    }
    long[] freedRecent = {freed};
    boolean more = true;
    while (more && freedRecent[0] < bytes) {
      more =
          recent.evictOldest(
              (id, content) -> {
                counters.evictions.increment();
                freedRecent[0] += releaseContent(content) ? content.heldBytes() : 0;
              });
    }
    return freedRecent[0];
  }

  private List<Map.Entry<SliceBlockId, PagedBytes>> coldest(long bytes) {
    return frequentEviction.coldest(
        entries -> {
          List<Map.Entry<SliceBlockId, PagedBytes>> enough = new ArrayList<>();
          long[] found = {0};
          entries
              .takeWhile(entry -> found[0] < bytes)
              .forEach(
                  entry -> {
                    found[0] += entry.weight();
                    enough.add(Map.entry(entry.getKey(), entry.getValue()));
                  });
          return enough;
        });
  }

  /** Evicts one block and returns the bytes of pages freed immediately. */
  private int evict(SliceBlockId id, PagedBytes content) {
    // Retain briefly, so that the last reference is released here and not in the removal listener.
    if (!content.tryRetain()) {
      return 0;
    }
    if (frequent.asMap().remove(id, content)) {
      counters.evictions.increment();
    }
    return content.release() ? content.heldBytes() : 0;
  }

  public void invalidate(SliceBlockId id) {
    if (ranges.contains(id)) {
      ranges.shrinkTo(0);
    }
    readAhead.release(id);
    recent.remove(id, (same, content) -> releaseContent(content));
    frequent.invalidate(id);
  }

  public void clear() {
    ranges.shrinkTo(0);
    while (readAhead.releaseOldest(Duration.ZERO)) {}
    frequent.invalidateAll();
    while (recent.evictOldest((id, content) -> releaseContent(content))) {}
    frequent.invalidateAll(); // blocks that moved from the recent to the frequent half meanwhile
  }

  /**
   * Clears the tier if it was neither read nor filled since the call before the previous one.
   * Called periodically by one thread.
   *
   * @param diskBytesMax the capacity of the disk cache; a tier that holds more keeps its blocks,
   *     because they would have to be downloaded again
   */
  public void clearIfUnused(long diskBytesMax) {
    TierStatistics now = statistics();
    long uses = now.hits() + now.misses() + now.bytes();
    unusedPeriods = uses == usesSeen ? unusedPeriods + 1 : 0;
    usesSeen = uses;
    if (unusedPeriods == UNUSED_PERIODS && now.bytes() <= diskBytesMax) {
      clear();
    }
  }

  /** Returns a snapshot of the statistics, which is not taken atomically. */
  public TierStatistics statistics() {
    frequent.cleanUp();
    return counters.snapshot(
        (long) readAhead.size() + recent.size() + frequent.estimatedSize(), heldBytes.sum());
  }

  /** Releases all pages and stops caching. */
  @Override
  public void close() {
    closed = true;
    pool.removeReclaimer(reclaimer);
    clear();
  }

  private void onRemoval(
      @Nullable SliceBlockId id, @Nullable PagedBytes content, RemovalCause cause) {
    if (content != null) {
      if (cause.wasEvicted()) {
        counters.evictions.increment();
      }
      releaseContent(content);
    }
  }

  private boolean releaseContent(PagedBytes content) {
    heldBytes.add(-content.heldBytes());
    return content.release();
  }
}
