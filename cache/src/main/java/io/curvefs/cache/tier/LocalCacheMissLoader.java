package io.curvefs.cache.tier;

import io.curvefs.cache.CacheMissBlockLoader;
import io.curvefs.cache.NotCachedException;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.memcached.DownloadLeases.NoLease;
import io.curvefs.cache.memcached.MemcachedAdmission.Source;
import io.curvefs.cache.memcached.MemcachedTier;
import io.curvefs.cache.memory.MemoryTier;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import io.curvefs.cache.page.PagesExhaustedException;
import io.curvefs.runtime.metrics.ServiceTier;
import io.curvefs.runtime.metrics.TierTrace;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.LongAdder;
import org.jspecify.annotations.Nullable;

/** Loads what this host does not have: from memcached, else from the source. Thread-safe. */
final class LocalCacheMissLoader {
  private final PagePool pool;
  private final MemoryTier memory;
  private final @Nullable MemcachedTier memcached;
  private final CacheMissBlockLoader source;
  private final TieredCacheOptions options;
  private final BackgroundFetchScheduler scheduler;
  private final ReadPolicy policy;
  private final LongAdder sourceLoads = new LongAdder();
  private final LongAdder sourceBytes = new LongAdder();

  /** Range reads that load whole blocks take at most a quarter of the pool, so hits get pages. */
  private final Semaphore widenedBytes;

  /** Extended ranges in flight. Reads inside one are not extended, or each would fetch it again. */
  private final Set<ExtendedRange> extending = ConcurrentHashMap.newKeySet();

  private record ExtendedRange(SliceBlockId id, int start, int end) {
    boolean overlaps(ExtendedRange other) {
      return id.equals(other.id) && start < other.end && other.start < end;
    }
  }

  LocalCacheMissLoader(
      PagePool pool,
      MemoryTier memory,
      @Nullable MemcachedTier memcached,
      CacheMissBlockLoader source,
      TieredCacheOptions options,
      BackgroundFetchScheduler scheduler,
      ReadPolicy policy) {
    this.pool = pool;
    this.memory = memory;
    this.memcached = memcached;
    this.source = source;
    this.options = options;
    this.scheduler = scheduler;
    this.policy = policy;
    long quarter = (long) pool.capacity() * PagePool.PAGE_BYTES / 4;
    this.widenedBytes =
        new Semaphore(
            (int) Math.min(Integer.MAX_VALUE, Math.max(SliceBlockId.BYTES_MAX, quarter)), true);
  }

  private boolean readRangeFromMemcached(SliceBlockId id, int offset, ByteBuffer dst)
      throws IOException {
    int length = dst.remaining();
    int transferred =
        memcached == null
            ? 0
            : memcached.readRange(
                id, offset, dst, (parts, start) -> memory.putRange(id, start, parts));
    if (transferred > length) {
      policy.countMissed(id, transferred - length); // what travels is what counts
    }
    return transferred > 0;
  }

  /**
   * Reads a range from memcached, or else from the source. A range cannot be stored in memcached,
   * so one range of each block, or any from a distant source, loads the whole block for all hosts.
   *
   * @param extraBytes how far to extend a range from the source
   * @param wholeBlock loads the block through the tiers
   */
  void loadRange(
      SliceBlockId id,
      int offset,
      ByteBuffer dst,
      int extraBytes,
      SingleFlight.BlockLoader wholeBlock)
      throws IOException {
    if (readRangeFromMemcached(id, offset, dst)) {
      return;
    }
    requireSource(id);
    int length = Math.min(dst.remaining() + extraBytes, id.length() - offset);
    if (sharesWholeBlock(id, offset, length) && acquireWidenedBytes(id)) {
      try {
        PagedBytes content = wholeBlock.load();
        try {
          content.copyTo(offset, dst, dst.remaining());
        } finally {
          content.release();
        }
      } finally {
        widenedBytes.release(id.length());
      }
    } else if (!awaitOtherHost(id) || !readRangeFromMemcached(id, offset, dst)) {
      if (length == dst.remaining() || !tryLoadExtended(id, offset, length, dst)) {
        loadRangeFromSource(id, offset, dst);
      }
    }
  }

  /** Fills {@code dst} from a longer range, and keeps that for the next reads. */
  private boolean tryLoadExtended(SliceBlockId id, int offset, int length, ByteBuffer dst)
      throws IOException {
    ExtendedRange range = new ExtendedRange(id, offset, offset + length);
    if (!policy.mayExtendRange(id)
        || extending.stream().anyMatch(range::overlaps)
        || !extending.add(range)) {
      return false;
    }
    try {
      PagedBytes content =
          PagedBytes.fill(
              pool, length, Duration.ZERO, into -> source.load(id, offset, length, into));
      try {
        countLoad(length);
        policy.countMissed(id, length - dst.remaining());
        content.setOrigin(ServiceTier.STORE);
        content.traceRead(dst.remaining(), true);
        content.copyTo(0, dst, dst.remaining());
        memory.putRange(id, offset, content);
        return true;
      } finally {
        content.release();
      }
    } catch (PagesExhaustedException e) {
      return false; // the read alone needs no pages
    } finally {
      extending.remove(range);
    }
  }

  private static void requireSource(SliceBlockId id) throws NotCachedException {
    if (id.isCacheOnly()) {
      throw new NotCachedException(id);
    }
  }

  /** If memcached cannot keep the block, every small read might transfer all of it. */
  private boolean sharesWholeBlock(SliceBlockId id, int offset, int length) {
    return (options.distantSource() || ReadPolicy.loadsForAllHosts(id, offset, length))
        && options.loadedToMemcached()
        && memcached != null
        && memcached.wouldStore(id, sourceKind());
  }

  private Source sourceKind() {
    return options.distantSource() ? Source.DISTANT_STORE : Source.STORE;
  }

  private boolean acquireWidenedBytes(SliceBlockId id) throws InterruptedIOException {
    try {
      return widenedBytes.tryAcquire(
          id.length(), options.pageWaitMax().toNanos(), TimeUnit.NANOSECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted while waiting to download block " + id);
    }
  }

  private void loadRangeFromSource(SliceBlockId id, int offset, ByteBuffer dst) throws IOException {
    int length = dst.remaining();
    ByteBuffer into = dst.duplicate();
    source.load(id, offset, length, List.of(into));
    if (into.hasRemaining()) {
      throw new IOException("only part of " + length + " bytes of block " + id + " was read");
    }
    dst.position(dst.limit());
    countLoad(length);
    TierTrace.current().served(ServiceTier.STORE, length);
  }

  /** Returns whether another host was downloading the block and has finished. */
  private boolean awaitOtherHost(SliceBlockId id) throws IOException {
    return memcached != null
        && options.usesDownloadLease(id)
        && memcached.leases().observe(id) == NoLease.HELD_ELSEWHERE
        && memcached.leases().awaitRelease(id, System.nanoTime());
  }

  /** Loads a whole block from memcached, or else from the source. */
  PagedBytes loadFromRemote(SliceBlockId id) throws IOException {
    if (memcached == null) {
      requireSource(id);
      return loadFromSource(id);
    }
    long began = System.nanoTime();
    PagedBytes content = memcached.read(id);
    if (content != null) {
      scheduler.recordHit(id, began, System.nanoTime(), memcached.readBytesMax());
      return content;
    }
    requireSource(id);
    try (CrossHostDownload download = new CrossHostDownload(id, memcached, scheduler, options)) {
      content = download.awaitOtherHosts(options.loadedToMemcached());
      if (content == null) {
        content = loadFromSource(id);
        if (options.loadedToMemcached()) {
          download.offer(content, sourceKind());
        }
      }
      return content;
    }
  }

  PagedBytes loadFromSource(SliceBlockId id) throws IOException {
    scheduler.recordMiss(id);
    PagedBytes content =
        PagedBytes.fill(
            pool,
            id.length(),
            options.pageWaitMax(),
            into -> {
              long began = System.nanoTime();
              source.load(id, 0, id.length(), into);
              scheduler.recordDownload(id, began, System.nanoTime());
            });
    countLoad(id.length());
    content.setOrigin(ServiceTier.STORE);
    return content;
  }

  private void countLoad(int bytes) {
    sourceLoads.increment();
    sourceBytes.add(bytes);
  }

  long sourceLoads() {
    return sourceLoads.sum();
  }

  long sourceBytes() {
    return sourceBytes.sum();
  }
}
