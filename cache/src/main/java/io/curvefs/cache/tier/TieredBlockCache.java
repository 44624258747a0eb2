package io.curvefs.cache.tier;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cache.BlockCache;
import io.curvefs.cache.CacheMissBlockLoader;
import io.curvefs.cache.CacheStatistics;
import io.curvefs.cache.CachedPlainFile;
import io.curvefs.cache.DiskCacheEntryId;
import io.curvefs.cache.DownloadLeaseStatistics;
import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.ReadMode;
import io.curvefs.cache.RunningPrefetch;
import io.curvefs.cache.SharedCacheAccess;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.TierStatistics;
import io.curvefs.cache.WarmupCacheAccess;
import io.curvefs.cache.disk.DiskTier;
import io.curvefs.cache.memcached.MemcachedTier;
import io.curvefs.cache.memory.MemoryTier;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import io.curvefs.cache.page.PagedBytesRange;
import io.curvefs.cache.readahead.ReadPattern;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.LongAdder;
import org.jspecify.annotations.Nullable;

/**
 * Serves reads of blocks from the fastest place that has them. It tries memory, then the disk cache
 * and memcached if they are configured, and finally the source, which is the bucket or the volumes.
 *
 * <p>On a miss, {@link ReadPolicy} decides whether to fetch only the requested range or the whole
 * block. Concurrent loads of the same block share one fetch.
 */
public final class TieredBlockCache implements BlockCache {
  private static final int CORES = Runtime.getRuntime().availableProcessors();

  /**
   * The most data that the disk cache can deliver at once: one block for each core, because
   * verifying a block's checksums occupies a core.
   */
  private static final long DISK_READ_BYTES_MAX = (long) CORES * SliceBlockId.BYTES_MAX;

  private final MemoryTier memory;
  private final @Nullable DiskTier disk;
  private final @Nullable MemcachedTier memcached;
  private final TieredCacheOptions options;
  private final @Nullable SaveAdmission saves;
  private final SingleFlight flights;
  private final BackgroundFetchScheduler scheduler;
  private final Prefetcher prefetcher;
  private final LocalCacheMissLoader remote;
  private final TieredWarmupCache warmups;
  private final LocalTierState state;
  private final ReadPolicy policy;

  private final LongAdder prefetchesIssued = new LongAdder();

  /**
   * Creates a cache without a {@code SaveAdmission}, so that even the blocks of a large save are
   * offered to the disk cache.
   */
  public TieredBlockCache(
      PagePool pool,
      MemoryTier memory,
      @Nullable DiskTier disk,
      @Nullable MemcachedTier memcached,
      CacheMissBlockLoader source,
      TieredCacheOptions options) {
    this(pool, memory, disk, memcached, source, options, null);
  }

  /**
   * Creates the cache.
   *
   * @param pool supplies the pages for loaded blocks
   * @param memory closed with this cache
   * @param disk closed with this cache; null for none
   * @param memcached closed with this cache; null for none
   * @param saves selects the written blocks for the disk; null for all
   */
  public TieredBlockCache(
      PagePool pool,
      MemoryTier memory,
      @Nullable DiskTier disk,
      @Nullable MemcachedTier memcached,
      CacheMissBlockLoader source,
      TieredCacheOptions options,
      @Nullable SaveAdmission saves) {
    this.saves = saves;
    this.memory = memory;
    this.disk = disk;
    this.memcached = memcached;
    this.options = options;
    this.state =
        new LocalTierState(pool, memory, disk, id -> isDuplicate(id, options.loadedToMemcached()));
    this.policy = new ReadPolicy(state);
    this.flights = new SingleFlight(thread -> disk != null && disk.isStuck(thread));
    this.scheduler = new BackgroundFetchScheduler(options.prefetchThreads(), CORES);
    this.prefetcher =
        new Prefetcher(
            scheduler,
            options.prefetchThreads() + options.prefetchQueueMax(),
            this::fetchAhead,
            Prefetcher.STOP_TIMEOUT);
    this.remote =
        new LocalCacheMissLoader(pool, memory, memcached, source, options, scheduler, policy);
    this.warmups =
        new TieredWarmupCache(memory, disk, memcached, remote, options, flights, scheduler, policy);
  }

  /** Returns the interface through which warmups use the same tiers. */
  public WarmupCacheAccess tiers() {
    return warmups;
  }

  @Override
  public ReadMode modeFor(SliceBlockId id, ReadPattern pattern) {
    return policy.modeFor(id, pattern);
  }

  @Override
  public boolean isWorthStreaming(SliceBlockId id, ReadPattern pattern) {
    return policy.isWorthStreaming(id, pattern);
  }

  @Override
  public PagedBytes read(SliceBlockId id) throws IOException {
    PagedBytes content = memory.read(id, 0, id.length());
    return content != null ? content : loadOrJoin(id, 0, id.length());
  }

  @Override
  public void read(ReadMode mode, SliceBlockId id, int offset, ByteBuffer dst, int extraBytes)
      throws IOException {
    int length = dst.remaining();
    Objects.checkFromIndexSize(offset, length, id.length());
    if ((mode == ReadMode.RANGE && memory.readRange(id, offset, dst))
        || copy(memory.read(id, offset, length), offset, dst)) {
      return;
    }
    // A WHOLE read skips this step: its load joins a load in flight anyway, and also puts the block
    // into memory.
    if (mode != ReadMode.WHOLE && copy(findInFlight(id, offset, length), offset, dst)) {
      return;
    }
    boolean diskFirst = policy.triesDiskFirst(mode, id, length);
    if (diskFirst && readRangeFromDisk(id, offset, dst)) {
      return;
    }
    switch (policy.onMiss(mode, id, length)) {
      case BLOCK -> copy(loadOrJoin(id, offset, length), offset, dst);
      case BLOCK_TO_DISK -> {
        if (!readRangeFromDisk(id, offset, dst)) {
          PagedBytes content = loadThroughDisk(id);
          content.traceRead(length, true);
          copy(content, offset, dst);
        }
      }
      case RANGE -> {
        if (diskFirst || !readRangeFromDisk(id, offset, dst)) {
          remote.loadRange(id, offset, dst, extraBytes, () -> loadOrJoin(id, offset, length));
        }
      }
    }
  }

  @Override
  public @Nullable PagedBytesRange borrow(SliceBlockId id, int offset, int length) {
    PagedBytes content = memory.contains(id) ? memory.read(id, offset, length) : null;
    return content == null ? null : new PagedBytesRange(content, offset, length);
  }

  @Override
  public boolean isInMemory(SliceBlockId id) {
    return memory.contains(id);
  }

  /**
   * Copies from the content into the buffer, and releases the content. Returns false if it is null.
   */
  @CanIgnoreReturnValue
  private static boolean copy(@Nullable PagedBytes content, int offset, ByteBuffer dst) {
    if (content == null) {
      return false;
    }
    try {
      content.copyTo(offset, dst, dst.remaining());
      return true;
    } finally {
      content.release();
    }
  }

  /**
   * Returns a block that a warmup is storing, or waits for one that another thread is loading.
   * Returns null if neither is the case.
   */
  private @Nullable PagedBytes findInFlight(SliceBlockId id, int offset, int bytesWanted)
      throws IOException {
    PagedBytes content = warmups.findBeingStored(id);
    if (content != null) {
      content.traceRead(bytesWanted, false);
      return content;
    }
    return flights.isLoading(id) ? loadOrJoin(id, offset, bytesWanted) : null;
  }

  /**
   * Loads a block and stores it in the disk cache, if possible, instead of in memory. This serves a
   * sequential reader that could not get any read-ahead memory.
   */
  private PagedBytes loadThroughDisk(SliceBlockId id) throws IOException {
    DiskTier to = Objects.requireNonNull(disk);
    return flights.load(
        id,
        () -> {
          PagedBytes content = remote.loadFromRemote(id);
          to.write(id, content);
          return content;
        });
  }

  private boolean readRangeFromDisk(SliceBlockId id, int offset, ByteBuffer dst)
      throws IOException {
    return disk != null && disk.readRange(id, offset, dst);
  }

  private PagedBytes loadOrJoin(SliceBlockId id, int offset, int bytesWanted) throws IOException {
    PagedBytes content = flights.load(id, () -> load(id));
    memory.recordConsumed(id, offset, bytesWanted);
    content.traceRead(bytesWanted, true);
    return content;
  }

  /**
   * Loads a block from the lower tiers, or else from the source. Runs on one thread per block at a
   * time.
   */
  private PagedBytes load(SliceBlockId id) throws IOException {
    // another load may have finished just before this one started
    PagedBytes content = memory.find(id);
    if (content == null) {
      content = loadFromLowerTiers(id);
      policy.resetMisses(id);
    }
    memory.put(id, content); // even if already cached, to fill its read-ahead reservation
    return content;
  }

  private PagedBytes loadFromLowerTiers(SliceBlockId id) throws IOException {
    PagedBytes content = warmups.findBeingStored(id);
    if (content == null && disk != null) {
      long began = System.nanoTime();
      content = disk.read(id);
      if (content != null && RunningPrefetch.current() != null) {
        // Only prefetches record their hits, so that readers do not take the scheduler's lock.
        scheduler.recordHit(id, began, System.nanoTime(), DISK_READ_BYTES_MAX);
      }
    }
    if (content == null) {
      content = remote.loadFromRemote(id);
      if (disk != null && !isDuplicate(id, options.loadedToMemcached())) {
        disk.offer(id, content);
      }
    }
    return content;
  }

  /**
   * Returns whether a copy in the disk cache would only duplicate the copy in a memcached server on
   * this same host.
   */
  private boolean isDuplicate(SliceBlockId id, boolean goesToMemcached) {
    return goesToMemcached && !options.localToDisk() && memcached != null && memcached.isLocal(id);
  }

  @Override
  public void prefetch(SliceBlockId id) {
    if (memory.contains(id) || flights.isLoading(id) || !policy.mayLoadForStream(id)) {
      return;
    }
    if (!state.tryReserve(id)) {
      prefetcher.countDropped();
    } else if (!prefetcher.submit(id)) {
      prefetcher.countDropped();
      memory.releaseAhead(id);
    }
  }

  private void fetchAhead(SliceBlockId id) {
    if (!memory.isReserved(id) || memory.contains(id) || flights.isLoading(id)) {
      return; // released while queued, or the reader loaded it first
    }
    prefetchesIssued.increment();
    new RunningPrefetch(
            prefetcher.sequenceOf(id), () -> flights.waiters(id) > 0, () -> memory.isReserved(id))
        .run(() -> loadAhead(id));
  }

  private void loadAhead(SliceBlockId id) {
    try {
      flights.load(id, () -> load(id)).release();
    } catch (IOException | CancellationException e) {
      memory.releaseAhead(id); // the reader retries, and gets the error
    }
  }

  @Override
  public void release(SliceBlockId id) {
    policy.onReleased(id);
    memory.releaseAhead(id);
  }

  @Override
  public void renew(Collection<SliceBlockId> ids) {
    memory.renewAhead(ids);
  }

  @Override
  public void expire() {
    memory.expireAhead();
  }

  @Override
  public long readAheadCapacity() {
    return memory.readAheadCapacity();
  }

  /**
   * Returns twice the prefetch window. As much data can be waiting for its reader as is in flight,
   * counting both this host's loads and those that other hosts perform for it.
   */
  @Override
  public long usefulReadAheadBytes() {
    return 2 * scheduler.windowBytes();
  }

  @Override
  public boolean hasPrefetchBacklog() {
    return prefetcher.pendingBytes() > scheduler.windowBytes();
  }

  @Override
  public boolean cacheWholeFile(FileContentVersionId file, long offset, List<SliceBlockId> blocks) {
    if (disk == null || !disk.cacheWholeFile(file, offset, blocks, false)) {
      return false;
    }
    try {
      disk.moveIntoCopies(blocks);
    } catch (IOException e) {
      // The blocks are still served from their own files, and are moved at the next open.
    }
    return true;
  }

  @Override
  public @Nullable CachedPlainFile localCopy(DiskCacheEntryId unit) {
    Path plain = disk == null ? null : disk.plainFile(unit);
    return plain == null ? null : new CachedPlainFile(plain, unit.bytes());
  }

  @Override
  public void offer(SliceBlockId id, PagedBytes content) {
    if (content.length() != id.length()) {
      throw new IllegalArgumentException(content.length() + " bytes offered as block " + id);
    }
    if (options.writtenToMemory()) {
      memory.put(id, content);
    }
    if (options.writtenToDisk() && disk != null && !isDuplicate(id, options.writtenToMemcached())) {
      disk.offer(id, content, queuedBytes -> saves == null || saves.admits(id, queuedBytes));
    }
  }

  @Override
  public CompletableFuture<@Nullable Void> share(SliceBlockId id, List<ByteBuffer> content) {
    return options.writtenToMemcached() && memcached != null
        ? memcached.writeThrough(id, content)
        : CompletableFuture.completedFuture(null);
  }

  @Override
  public @Nullable SharedCacheAccess shared() {
    return memcached;
  }

  @Override
  public void dropMemory() {
    policy.clear();
    memory.clear();
  }

  @Override
  public void dropAll() throws IOException {
    dropMemory();
    if (disk != null) {
      disk.dropAll();
    }
  }

  @Override
  public CacheStatistics statistics() {
    return new CacheStatistics(
        memory.statistics(),
        disk == null ? TierStatistics.NONE : disk.statistics(),
        memcached == null ? TierStatistics.NONE : memcached.statistics(),
        memcached == null ? DownloadLeaseStatistics.NONE : memcached.leases().statistics(),
        remote.sourceLoads(),
        remote.sourceBytes(),
        prefetchesIssued.sum(),
        prefetcher.dropped());
  }

  @Override
  public void close() {
    prefetcher.close();
    memory.close();
    if (disk != null) {
      disk.close();
    }
    if (memcached != null) {
      memcached.close();
    }
  }
}
