package io.curvefs.cache.memory;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.github.benmanes.caffeine.cache.Policy;
import com.github.benmanes.caffeine.cache.RemovalCause;
import io.curvefs.cache.BlockId;
import io.curvefs.cache.TierCounters;
import io.curvefs.cache.TierStatistics;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Blocks held in pages of the pool. Thread-safe, never blocks for pages or I/O.
 *
 * <p>A block that is fetched for a stream stays in the {@link ReadAheadBuffer} until it has been
 * read. Other blocks, and those that leave the buffer, are cached: half of the cache holds the most
 * <em>recent</em> ones, and the <em>lasting</em> half admits by frequency (Caffeine's W-TinyLFU),
 * so that one pass over a large dataset does not evict what every epoch reads.
 *
 * <p>The tier's own reference to a content ends with eviction; readers keep theirs. When the pool
 * runs dry the tier gives pages back at once, in the thread that lacks them.
 */
public final class MemoryTier implements AutoCloseable {
  private final PagePool pool;
  private final ReadAheadBuffer ahead;
  private final RecentBlocks recent;
  private final Cache<BlockId, PagedBytes> lasting;
  private final Policy.Eviction<BlockId, PagedBytes> lastingOrder;
  private final PagePool.Reclaimer reclaimer = pages -> shed((long) pages * PagePool.PAGE_BYTES);
  private volatile boolean closed;

  private final TierCounters counters = new TierCounters();
  private final LongAdder heldBytes = new LongAdder();

  /** A tier whose read-ahead buffer is three eighths the size of its cache. */
  public MemoryTier(PagePool pool, long bytesMax) {
    this(pool, bytesMax, bytesMax / 8 * 3, System::nanoTime);
  }

  /**
   * @param pool where the pages come from and go; should be larger than both limits by what readers
   *     and writers need at the same time
   * @param bytesMax size of the cache, 0 or more; briefly exceeded by blocks being added
   * @param aheadBytesMax size of the read-ahead buffer
   */
  public MemoryTier(PagePool pool, long bytesMax, long aheadBytesMax, LongSupplier nanoTime) {
    if (bytesMax < 0) {
      throw new IllegalArgumentException("invalid memory cache size: " + bytesMax + " bytes");
    }
    this.pool = pool;
    this.lasting =
        Caffeine.newBuilder()
            .maximumWeight(bytesMax - bytesMax / 2)
            .weigher((BlockId id, PagedBytes content) -> content.heldBytes())
            .executor(Runnable::run) // pages are free when the call that evicts them returns
            .removalListener(this::onRemoval)
            .build();
    this.lastingOrder = lasting.policy().eviction().orElseThrow();
    this.recent = new RecentBlocks(bytesMax / 2, this::keepLasting);
    this.ahead = new ReadAheadBuffer(aheadBytesMax, nanoTime, this::keepRecent);
    pool.onShortage(reclaimer);
  }

  /**
   * The content with a reference for the caller, or null.
   *
   * @param bytesWanted how much of it the reader is about to use, for the statistics
   */
  public @Nullable PagedBytes read(BlockId id, int bytesWanted) {
    PagedBytes content = find(id);
    counters.read(content != null, bytesWanted);
    if (content != null) {
      ahead.consumed(id, bytesWanted);
    }
    return content;
  }

  /** As {@link #read}, but not counted: for a second look after a miss. */
  public @Nullable PagedBytes find(BlockId id) {
    PagedBytes content = ahead.find(id);
    if (content == null) {
      content = recent.read(id);
    }
    if (content != null) {
      return content;
    }
    content = lasting.getIfPresent(id);
    return content != null && content.tryRetain() ? content : null;
  }

  /** Whether the tier has the block. Does not count as a read. */
  public boolean contains(BlockId id) {
    return ahead.contains(id) || recent.contains(id) || lasting.asMap().containsKey(id);
  }

  /**
   * Reserves space for a block that a stream is about to read. The block then stays from {@link
   * #put} until all its bytes have been read, or until {@link #releaseAhead}.
   *
   * @return false if other streams occupy the read-ahead buffer
   */
  public boolean reserveAhead(BlockId id) {
    return ahead.reserve(id);
  }

  public boolean isReserved(BlockId id) {
    return ahead.isReserved(id);
  }

  /** Size of the read-ahead buffer. */
  public long aheadBytesMax() {
    return ahead.bytesMax();
  }

  /** Keeps reservations from expiring: their stream is slow, but alive. */
  public void renewAhead(Collection<BlockId> ids) {
    ahead.renew(ids);
  }

  /** Ends a reservation, if there is one. The block moves on to the cache. */
  public void releaseAhead(BlockId id) {
    ahead.release(id);
  }

  /** Ends the reservations that have not been used for a long time. */
  public void expireAhead() {
    while (ahead.releaseOldest(ReadAheadBuffer.EXPIRED)) {}
  }

  /** Counts bytes of a block as read by a caller that did not get it from {@link #read}. */
  public void consumed(BlockId id, int bytes) {
    ahead.consumed(id, bytes);
  }

  /** Keeps a block. The tier takes a reference of its own. */
  public void put(BlockId id, PagedBytes content) {
    heldBytes.add(content.heldBytes());
    if (!ahead.fill(id, content)) {
      keepRecent(id, content.retain());
    }
    if (closed) {
      clear();
    }
    int lacking = pool.shortage();
    if (lacking > 0) {
      shed((long) lacking * PagePool.PAGE_BYTES);
    }
  }

  private void keepRecent(BlockId id, PagedBytes content) {
    if (lasting.asMap().containsKey(id) || !recent.add(id, content)) {
      letGo(content);
    }
  }

  private void keepLasting(BlockId id, PagedBytes content) {
    // Not put: replacing a value by itself would not tell the listener, and a reference would leak.
    if (lasting.asMap().putIfAbsent(id, content) != null) {
      letGo(content);
    }
  }

  /**
   * Evicts until {@code bytes} bytes of pages are free or nothing is left, least useful first.
   * Blocks that readers still hold go too but do not count, for their pages come back later.
   */
  public void shed(long bytes) {
    long freed = shedCached(bytes);
    while (freed < bytes && ahead.releaseOldest(Duration.ZERO)) {
      freed += shedCached(bytes - freed);
    }
  }

  /** Returns the bytes that have become free. */
  private long shedCached(long bytes) {
    long freed = 0;
    while (freed < bytes) {
      List<Map.Entry<BlockId, PagedBytes>> coldest = coldest(bytes - freed);
      if (coldest.isEmpty()) {
        break;
      }
      for (Map.Entry<BlockId, PagedBytes> block : coldest) {
        freed += evict(block.getKey(), block.getValue());
      }
    }
    long[] freedRecent = {freed};
    boolean more = true;
    while (more && freedRecent[0] < bytes) {
      more =
          recent.passOnOldest(
              (id, content) -> {
                counters.evictions.increment();
                freedRecent[0] += letGo(content) ? content.heldBytes() : 0;
              });
    }
    return freedRecent[0];
  }

  private List<Map.Entry<BlockId, PagedBytes>> coldest(long bytes) {
    return lastingOrder.coldest(
        entries -> {
          List<Map.Entry<BlockId, PagedBytes>> enough = new ArrayList<>();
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

  /** Bytes of pages that became free now. */
  private int evict(BlockId id, PagedBytes content) {
    // Held for a moment, so that this thread and not the removal listener sees the last reference
    // go.
    if (!content.tryRetain()) {
      return 0;
    }
    if (lasting.asMap().remove(id, content)) {
      counters.evictions.increment();
    }
    return content.release() ? content.heldBytes() : 0;
  }

  /** Forgets one block. */
  public void forget(BlockId id) {
    ahead.release(id);
    PagedBytes content = recent.remove(id);
    if (content != null) {
      letGo(content);
    }
    lasting.invalidate(id);
  }

  /** Forgets every block. */
  public void clear() {
    while (ahead.releaseOldest(Duration.ZERO)) {}
    lasting.invalidateAll();
    boolean more = true;
    while (more) {
      more = recent.passOnOldest((id, content) -> letGo(content));
    }
    lasting.invalidateAll(); // what passed from recent to lasting in between
  }

  /** A snapshot; blocks and bytes may stem from slightly different moments. */
  public TierStatistics statistics() {
    lasting.cleanUp();
    return counters.snapshot(
        (long) ahead.size() + recent.size() + lasting.estimatedSize(), heldBytes.sum());
  }

  /** Gives every page back and keeps nothing from now on. */
  @Override
  public void close() {
    closed = true;
    pool.forget(reclaimer);
    clear();
  }

  private void onRemoval(@Nullable BlockId id, @Nullable PagedBytes content, RemovalCause cause) {
    if (content != null) {
      if (cause.wasEvicted()) {
        counters.evictions.increment();
      }
      letGo(content);
    }
  }

  private boolean letGo(PagedBytes content) {
    heldBytes.add(-content.heldBytes());
    return content.release();
  }
}
