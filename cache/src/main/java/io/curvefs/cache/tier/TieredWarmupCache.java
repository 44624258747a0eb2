package io.curvefs.cache.tier;

import static java.util.stream.Collectors.toSet;

import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.HeldSpace;
import io.curvefs.cache.PersistentCacheTier;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.TierSpace;
import io.curvefs.cache.WarmupCacheAccess;
import io.curvefs.cache.WarmupHold;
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
final class TieredWarmupCache implements WarmupCacheAccess {
  private final MemoryTier memory;
  private final @Nullable DiskTier disk;
  private final @Nullable MemcachedTier memcached;
  private final LocalCacheMissLoader remote;
  private final TieredCacheOptions options;
  private final SingleFlight flights;
  private final BackgroundFetchScheduler scheduler;
  private final ReadPolicy policy;

  /**
   * Blocks that warmups have loaded but not yet stored. The thread that added an entry holds its
   * reference.
   */
  private final ConcurrentMap<SliceBlockId, PagedBytes> beingStored = new ConcurrentHashMap<>();

  TieredWarmupCache(
      MemoryTier memory,
      @Nullable DiskTier disk,
      @Nullable MemcachedTier memcached,
      LocalCacheMissLoader remote,
      TieredCacheOptions options,
      SingleFlight flights,
      BackgroundFetchScheduler scheduler,
      ReadPolicy policy) {
    this.memory = memory;
    this.disk = disk;
    this.memcached = memcached;
    this.remote = remote;
    this.options = options;
    this.flights = flights;
    this.scheduler = scheduler;
    this.policy = policy;
  }

  @Override
  public boolean exists(PersistentCacheTier tier) {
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
  public void warmWhole(FileContentVersionId file, long offset, List<SliceBlockId> blocks) {
    if (disk != null && options.wholeFiles()) {
      disk.cacheWholeFile(file, offset, blocks, true);
    }
  }

  @Override
  public void expect(Collection<SliceBlockId> ids) {
    ids.forEach(policy::expect);
  }

  @Override
  public int warm(SliceBlockId id, PersistentCacheTier tier, WarmupHold hold) throws IOException {
    return switch (tier) {
      case DISK -> warmDisk(disk(), id, hold);
      case MEMCACHED -> warmMemcached(id, hold, () -> {});
    };
  }

  @Override
  public int warmMemcached(SliceBlockId id, WarmupHold hold, Runnable whileLoaded)
      throws IOException {
    if (memcached().contains(id)) {
      recordPresent(id, PersistentCacheTier.MEMCACHED, hold);
      return 0;
    }
    return storeInMemcached(memcached(), id, hold.job(), whileLoaded);
  }

  @Override
  public void recordPresent(SliceBlockId id, PersistentCacheTier tier, WarmupHold hold) {
    if (tier == PersistentCacheTier.MEMCACHED && memcached != null) {
      policy.resetMisses(id);
      memcached.recordPresent(id, hold.job());
    }
  }

  @Override
  public int warmMissing(SliceBlockId id, PersistentCacheTier tier, WarmupHold hold)
      throws IOException {
    return switch (tier) {
      case DISK -> warmDisk(disk(), id, hold);
      case MEMCACHED -> storeInMemcached(memcached(), id, hold.job(), () -> {});
    };
  }

  private int warmDisk(DiskTier to, SliceBlockId id, WarmupHold hold) throws IOException {
    policy.resetMisses(id); // no longer expected: ranges will be read from disk
    if (to.hold(id, hold)) { // also serves as a cheap presence check
      return 0;
    }
    to.requireSpace(id); // avoid a wasted object store request
    loadAndStore(id, () -> remote.loadFromRemote(id), content -> to.store(id, content, hold));
    return id.length();
  }

  /** Stores a block in memcached, which cannot hold blocks and evicts by LRU. */
  private int storeInMemcached(MemcachedTier to, SliceBlockId id, int job, Runnable whileLoaded)
      throws IOException {
    policy.resetMisses(id); // no longer expected: ranges will be read from memcached
    to.requireSpace(id, job); // avoid a wasted object store request
    try (CrossHostDownload download = new CrossHostDownload(id, to, scheduler, options)) {
      loadAndStore(
          id,
          () -> loadForMemcached(id, download),
          content -> {
            try (download) { // other hosts need not wait for this host's disk
              if (download.wasDelivered()) {
                to.recordPresent(id, job);
              } else {
                to.store(id, content, job);
              }
            } finally {
              whileLoaded.run();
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
  private void loadAndStore(
      SliceBlockId id, SingleFlight.BlockLoader loader, BlockStoreAction storing)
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

  @Nullable PagedBytes findBeingStored(SliceBlockId id) {
    PagedBytes content = beingStored.get(id);
    return content != null && content.tryRetain() ? content : null;
  }

  /** Returns the block if it is in memory or being stored to a tier, otherwise null. */
  private @Nullable PagedBytes findInPages(SliceBlockId id) {
    PagedBytes content = memory.find(id);
    return content != null ? content : findBeingStored(id);
  }

  private PagedBytes loadForMemcached(SliceBlockId id, CrossHostDownload download)
      throws IOException {
    PagedBytes content = disk == null ? null : disk.read(id);
    if (content == null) {
      content = download.awaitOtherHosts(true);
    }
    return content != null ? content : remote.loadFromSource(id);
  }

  @Override
  public Set<SliceBlockId> present(PersistentCacheTier tier, Collection<SliceBlockId> ids)
      throws IOException {
    return switch (tier) {
      case DISK -> disk == null ? Set.of() : ids.stream().filter(disk::contains).collect(toSet());
      case MEMCACHED -> memcached == null ? Set.of() : memcached.present(ids);
    };
  }

  @Override
  public Set<SliceBlockId> held(PersistentCacheTier tier, Collection<SliceBlockId> ids) {
    return switch (tier) {
      case DISK -> disk == null ? Set.of() : ids.stream().filter(disk::isHeld).collect(toSet());
      case MEMCACHED -> Set.of();
    };
  }

  @Override
  public boolean evict(SliceBlockId id, PersistentCacheTier tier) throws IOException {
    memory.invalidate(id);
    return switch (tier) {
      case DISK -> disk().evict(id);
      case MEMCACHED -> memcached().evict(id);
    };
  }

  @Override
  public void evictFromMemory(SliceBlockId id) {
    memory.invalidate(id);
  }

  @Override
  public void releaseAndEvict(SliceBlockId id, PersistentCacheTier tier, int job)
      throws IOException {
    if (tier != PersistentCacheTier.DISK || !disk().releaseAndCheckHeld(id, job)) {
      evict(id, tier);
    }
  }

  @Override
  public void releaseHold(SliceBlockId id, int job) throws IOException {
    disk().releaseAndCheckHeld(id, job);
  }

  @Override
  public void releaseHolds(int job) {
    if (disk != null) {
      disk.release(job);
    }
  }

  @Override
  public void release(int job) {
    releaseHolds(job);
    resetJobUsage(job);
  }

  @Override
  public HeldSpace heldBy(int job) {
    return disk == null ? HeldSpace.NONE : disk.heldBy(job);
  }

  @Override
  public boolean diskMayHaveLost(int job) {
    return disk != null && disk.mayHaveLost(job);
  }

  @Override
  public List<String> memcachedDown() {
    return memcached == null ? List.of() : memcached.serversDown();
  }

  @Override
  public long unpinAll() throws IOException {
    return disk().unpinAll();
  }

  @Override
  public long generation(PersistentCacheTier tier) {
    return tier == PersistentCacheTier.MEMCACHED && memcached != null ? memcached.generation() : 0;
  }

  @Override
  public void resetJobUsage(int job) {
    if (memcached != null) {
      memcached.release(job);
    }
  }

  @Override
  public TierSpace capacity(PersistentCacheTier tier) {
    return switch (tier) {
      case DISK -> disk == null ? TierSpace.NONE : disk.capacity();
      case MEMCACHED -> memcached == null ? TierSpace.NONE : memcached.capacity();
    };
  }

  @Override
  public long blocksMax(PersistentCacheTier tier) {
    return tier == PersistentCacheTier.DISK && disk != null ? disk.blocksMax() : Long.MAX_VALUE;
  }

  @Override
  public boolean isIndexed(PersistentCacheTier tier) {
    return tier != PersistentCacheTier.DISK || disk == null || disk.isIndexed();
  }

  @Override
  public boolean holdsWhole(FileContentVersionId file) {
    return disk != null && disk.holdsWhole(file);
  }

  @Override
  public long blocksHeld(PersistentCacheTier tier) {
    return tier == PersistentCacheTier.DISK && disk != null ? disk.blocksHeld() : 0;
  }

  @Override
  public long blocksOf(PersistentCacheTier tier, long length, long bytes) {
    boolean keptWhole =
        tier == PersistentCacheTier.DISK
            && options.wholeFiles()
            && length >= FileContentVersionId.BYTES_MIN
            && bytes == length;
    return keptWhole
        ? FileContentVersionId.blocksOf(length)
        : WarmupCacheAccess.super.blocksOf(tier, length, bytes);
  }
}
