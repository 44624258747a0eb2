package io.curvefs.cache.tier;

import static java.util.stream.Collectors.toSet;

import io.curvefs.cache.BlockId;
import io.curvefs.cache.CacheTier;
import io.curvefs.cache.TierSpace;
import io.curvefs.cache.WarmupHold;
import io.curvefs.cache.WarmupTiers;
import io.curvefs.cache.WholeFileId;
import io.curvefs.cache.disk.DiskTier;
import io.curvefs.cache.memcached.MemcachedTier;
import io.curvefs.cache.memory.MemoryTier;
import io.curvefs.cache.page.PagedBytes;
import java.io.IOException;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentMap;
import org.jspecify.annotations.Nullable;

/** The tiers of a {@link TieredBlockCache} as warmups use them. Shares its loads with readers. */
final class TieredWarmupCache implements WarmupTiers {
  private final MemoryTier memory;
  private final @Nullable DiskTier disk;
  private final @Nullable MemcachedTier memcached;
  private final RemoteLoader remote;
  private final TieredCacheOptions options;
  private final SingleFlight flights;
  private final LoadScheduler scheduler;
  private final PartialReadTracker partialReads;

  /**
   * Blocks that warmups have loaded but not yet stored. The thread that added an entry holds its
   * reference.
   */
  private final ConcurrentMap<BlockId, PagedBytes> beingStored = new ConcurrentHashMap<>();

  TieredWarmupCache(
      MemoryTier memory,
      @Nullable DiskTier disk,
      @Nullable MemcachedTier memcached,
      RemoteLoader remote,
      TieredCacheOptions options,
      SingleFlight flights,
      LoadScheduler scheduler,
      PartialReadTracker partialReads) {
    this.memory = memory;
    this.disk = disk;
    this.memcached = memcached;
    this.remote = remote;
    this.options = options;
    this.flights = flights;
    this.scheduler = scheduler;
    this.partialReads = partialReads;
  }

  @Override
  public boolean exists(CacheTier tier) {
    return switch (tier) {
      case DISK -> disk != null;
      case MEMCACHED -> memcached != null && memcached.isEnabled();
    };
  }

  private DiskTier disk() throws IOException {
    if (disk == null) {
      throw new IOException("this mount has no disk cache: mount with cache_size above 0");
    }
    return disk;
  }

  private MemcachedTier memcached() throws IOException {
    if (memcached == null) {
      throw new IOException("this mount uses no memcached servers");
    }
    return memcached;
  }

  @Override
  public void warmWhole(WholeFileId file, long offset, List<BlockId> blocks) {
    if (disk != null && options.wholeFiles()) {
      disk.cacheWholeFile(file, offset, blocks, true);
    }
  }

  @Override
  public void expect(Collection<BlockId> ids) {
    ids.forEach(partialReads::expect);
  }

  @Override
  public int warm(BlockId id, CacheTier tier, WarmupHold hold) throws IOException {
    if (tier == CacheTier.MEMCACHED && memcached().contains(id)) {
      recordPresent(id, tier, hold);
      return 0;
    }
    return warmMissing(id, tier, hold);
  }

  @Override
  public void recordPresent(BlockId id, CacheTier tier, WarmupHold hold) {
    if (tier == CacheTier.MEMCACHED && memcached != null) {
      memcached.recordPresent(id, hold.job());
    }
  }

  @Override
  public int warmMissing(BlockId id, CacheTier tier, WarmupHold hold) throws IOException {
    return switch (tier) {
      case DISK -> warmDisk(disk(), id, hold);
      case MEMCACHED -> warmMemcached(memcached(), id, hold.job());
    };
  }

  private int warmDisk(DiskTier to, BlockId id, WarmupHold hold) throws IOException {
    partialReads.invalidate(id); // no longer expected: ranges will be read from disk
    if (to.hold(id, hold)) { // also serves as a cheap presence check
      return 0;
    }
    to.requireSpace(id); // avoid a wasted object store request
    loadAndStore(id, () -> remote.loadFromRemote(id), content -> to.store(id, content, hold));
    return id.length();
  }

  /** Stores a block in memcached, which cannot hold blocks and evicts by LRU. */
  private int warmMemcached(MemcachedTier to, BlockId id, int job) throws IOException {
    to.requireSpace(id, job); // avoid a wasted object store request
    try (SharedDownload download = new SharedDownload(id, to, scheduler)) {
      loadAndStore(
          id,
          () -> loadForMemcached(id, download),
          content -> {
            if (download.wasDelivered()) {
              to.recordPresent(id, job);
            } else {
              to.store(id, content, job);
            }
          });
    }
    return id.length();
  }

  @FunctionalInterface
  private interface BlockStoreAction {
    void store(PagedBytes content) throws IOException;
  }

  /**
   * Loads the block unless it is already in pages, and stores it. Concurrent readers share this
   * copy instead of loading their own.
   */
  private void loadAndStore(BlockId id, SingleFlight.BlockLoader loader, BlockStoreAction storing)
      throws IOException {
    PagedBytes content;
    scheduler.await(id);
    try {
      content =
          flights.load(
              id,
              () -> {
                PagedBytes found = findInPages(id);
                PagedBytes loaded = found != null ? found : loader.load();
                beingStored.put(id, loaded);
                return loaded;
              });
    } finally {
      scheduler.done(id);
    }
    try {
      storing.store(content);
    } finally {
      beingStored.remove(id, content);
      content.release();
    }
  }

  @Nullable PagedBytes findBeingStored(BlockId id) {
    PagedBytes content = beingStored.get(id);
    return content != null && content.tryRetain() ? content : null;
  }

  /** Returns the block if it is in memory or being stored to a tier, otherwise null. */
  private @Nullable PagedBytes findInPages(BlockId id) {
    PagedBytes content = memory.find(id);
    return content != null ? content : findBeingStored(id);
  }

  private PagedBytes loadForMemcached(BlockId id, SharedDownload download) throws IOException {
    PagedBytes content = disk == null ? null : disk.read(id);
    if (content == null) {
      content = download.awaitOtherHosts(true);
    }
    return content != null ? content : remote.loadFromSource(id);
  }

  @Override
  public Set<BlockId> present(CacheTier tier, Collection<BlockId> ids) throws IOException {
    return switch (tier) {
      case DISK -> disk == null ? Set.of() : ids.stream().filter(disk::contains).collect(toSet());
      case MEMCACHED -> memcached == null ? Set.of() : memcached.present(ids);
    };
  }

  @Override
  public Set<BlockId> held(CacheTier tier, Collection<BlockId> ids) {
    return switch (tier) {
      case DISK -> disk == null ? Set.of() : ids.stream().filter(disk::isHeld).collect(toSet());
      case MEMCACHED -> Set.of();
    };
  }

  @Override
  public boolean evict(BlockId id, CacheTier tier) throws IOException {
    memory.invalidate(id);
    return switch (tier) {
      case DISK -> disk().evict(id);
      case MEMCACHED -> memcached().evict(id);
    };
  }

  @Override
  public void evictFromMemory(BlockId id) {
    memory.invalidate(id);
  }

  @Override
  public void releaseAndEvict(BlockId id, CacheTier tier, int job) throws IOException {
    if (tier != CacheTier.DISK || !disk().releaseAndCheckHeld(id, job)) {
      evict(id, tier);
    }
  }

  @Override
  public void release(int job) {
    if (disk != null) {
      disk.release(job);
    }
    if (memcached != null) {
      memcached.release(job);
    }
  }

  @Override
  public long unpinAll() throws IOException {
    return disk().unpinAll();
  }

  @Override
  public long generation(CacheTier tier) {
    return tier == CacheTier.MEMCACHED && memcached != null ? memcached.generation() : 0;
  }

  @Override
  public void resetJobUsage(int job) {
    if (memcached != null) {
      memcached.release(job);
    }
  }

  @Override
  public TierSpace capacity(CacheTier tier) {
    return switch (tier) {
      case DISK -> disk == null ? TierSpace.NONE : disk.capacity();
      case MEMCACHED -> memcached == null ? TierSpace.NONE : memcached.capacity();
    };
  }

  @Override
  public long blocksMax(CacheTier tier) {
    return tier == CacheTier.DISK && disk != null ? disk.blocksMax() : Long.MAX_VALUE;
  }

  @Override
  public boolean isIndexed(CacheTier tier) {
    return tier != CacheTier.DISK || disk == null || disk.isIndexed();
  }

  @Override
  public boolean holdsWhole(WholeFileId file) {
    return disk != null && disk.holdsWhole(file);
  }

  @Override
  public long blocksHeld(CacheTier tier) {
    return tier == CacheTier.DISK && disk != null ? disk.blocksHeld() : 0;
  }

  @Override
  public long blocksOf(CacheTier tier, long length, long bytes) {
    boolean keptWhole =
        tier == CacheTier.DISK
            && options.wholeFiles()
            && length >= WholeFileId.BYTES_MIN
            && bytes == length;
    return keptWhole
        ? WholeFileId.blocksOf(length)
        : WarmupTiers.super.blocksOf(tier, length, bytes);
  }
}
