package io.curvefs.client.mount;

import io.curvefs.cache.CacheMissBlockLoader;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.TierStatistics;
import io.curvefs.cache.disk.DiskTier;
import io.curvefs.cache.disk.DiskTierOptions;
import io.curvefs.cache.disk.RemovedFiles;
import io.curvefs.cache.memcached.DownloadLeases;
import io.curvefs.cache.memcached.MemcachedOptions;
import io.curvefs.cache.memcached.MemcachedTier;
import io.curvefs.cache.memcached.WeightedMemcachedAddress;
import io.curvefs.cache.memory.MemoryTier;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.tier.SaveAdmission;
import io.curvefs.cache.tier.TieredBlockCache;
import io.curvefs.cache.tier.TieredCacheOptions;
import io.curvefs.client.file.cached.VolumeFileVersion;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.mount.options.DiskCacheOptions.CachePopulation;
import io.curvefs.client.mount.options.MemoryBudget;
import io.curvefs.client.mount.options.MountOptions;
import io.curvefs.id.InodeId;
import io.curvefs.proto.CacheServer;
import io.curvefs.proto.MountCacheReport;
import io.curvefs.runtime.metrics.CpuPressure;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/** The memory, disk and memcached tiers of a mount. Thread-safe. */
final class MountCaches implements AutoCloseable {
  /**
   * Added to the object store timeout when waiting for pages, because other requests may hold their
   * pages for that long.
   */
  private static final Duration PAGE_WAIT_MARGIN = Duration.ofSeconds(10);

  private final @Nullable DiskTier disk;
  private final MemcachedTier memcached;
  private final MemoryTier memory;

  /** Whether unused blocks may leave the memory: only if the user has not set its size. */
  private final boolean trimsMemory;

  private final boolean onVolumes;
  private final TieredBlockCache cache;

  /**
   * Identifies the disk cache, which the mounts of a file system with the same directories share.
   */
  private final long diskId;

  MountCaches(
      NamespaceClient namespace,
      MetaClient meta,
      MountOptions options,
      MemoryBudget budget,
      PagePool pool,
      CacheMissBlockLoader source)
      throws IOException {
    this.onVolumes = meta.fileSystem().hasVolumeStorage();
    UUID uuid = UUID.fromString(meta.fileSystem().getUuid());
    boolean atSite = options.site() != null;
    DownloadLeases.Timeouts leases =
        atSite ? DownloadLeases.Timeouts.DISTANT : DownloadLeases.Timeouts.DEFAULTS;
    Runtime host = Runtime.getRuntime();
    MemcachedOptions shared =
        MemcachedOptions.forHost(uuid, host.maxMemory(), host.availableProcessors());
    this.memcached = new MemcachedTier(shared, pool, leases);
    Duration pageWaitMax = options.objectStoreMax().plus(PAGE_WAIT_MARGIN);
    DiskTierOptions onDisk =
        options.hasDiskCache(onVolumes)
            ? options.diskCache().tier(uuid, budget.diskQueueBytes(), pageWaitMax)
            : null;
    RemovedFiles removed = new KnownRemovals(namespace, meta);
    memcached.findRemovedFilesWith(inode -> removed.among(Set.of(inode)).contains(inode));
    this.disk =
        onDisk == null ? null : DiskTier.open(onDisk, pool, InstantSource.system(), removed);
    List<String> directories =
        options.diskCache().directories().stream().map(Path::toString).sorted().toList();
    this.diskId = (uuid.getLeastSignificantBits() ^ (long) directories.hashCode() << 1) | 1;
    this.trimsMemory = !options.hasMemoryCacheSize();
    this.memory =
        new MemoryTier(pool, budget.cacheBytes(), budget.readAheadBytes(), System::nanoTime);
    CachePopulation populate = options.diskCache().populate();
    TieredCacheOptions tiers =
        TieredCacheOptions.DEFAULTS.with(
            pageWaitMax,
            populate != CachePopulation.READ,
            options.writtenToMemcached(),
            options.passthrough(),
            options.diskCache().duplicates() || options.passthrough(),
            atSite);
    SaveAdmission saves =
        populate == CachePopulation.AUTO
            ? new SaveAdmission(CpuPressure.ofThisProcess()::isHigh, System::nanoTime)
            : null;
    this.cache = new TieredBlockCache(pool, memory, disk, memcached, source, tiers, saves);
    if (options.memcached()) {
      meta.onCacheKey(key -> memcached.encryptWith(key, OpenSslGcmCipher.fastest()));
      meta.onCacheServers(servers -> memcached.setServers(members(servers)));
    }
  }

  private record KnownRemovals(NamespaceClient namespace, MetaClient meta) implements RemovedFiles {
    @Override
    public Set<Long> among(Set<Long> inodes) throws IOException {
      return meta.reads().unlinked(inodes, TIMEOUT);
    }

    @Override
    public boolean isOutdated(SliceBlockId block) {
      if (block.inode() <= 0 || block.dataVersion() <= 0) {
        return false;
      }
      if (block.history() != VolumeFileVersion.historyOf(meta.fileSystem())) {
        return true;
      }
      Attributes known = namespace.lastCached(new InodeId(block.inode()));
      return known != null && known.dataVersion() > block.dataVersion();
    }
  }

  TieredBlockCache blocks() {
    return cache;
  }

  /** Whether reads use the caches now. For memory alone, a mount of volumes has the page cache. */
  boolean areEnabled() {
    return !onVolumes || disk != null || memcached.isEnabled();
  }

  long evictableBytesOn(long device) {
    return disk == null ? 0 : disk.evictableBytesOn(device);
  }

  /** Returns the size and the hits of the disk cache and memcached, without any I/O. */
  MountCacheReport.Builder report() {
    TierStatistics shared = memcached.statistics();
    MountCacheReport.Builder report =
        MountCacheReport.newBuilder().setSharedHits(shared.hits()).setSharedMisses(shared.misses());
    if (disk != null) {
      TierStatistics local = disk.statistics();
      report
          .setDiskId(diskId)
          .setDiskBytes(local.bytes())
          .setDiskBytesMax(disk.lastKnownBytesMax())
          .setDiskPinnedBytes(disk.pinnedBytes())
          .setDiskHits(local.hits())
          .setDiskMisses(local.misses());
    }
    return report;
  }

  /** Returns a line for each unusable cache directory. */
  List<String> warnings() {
    List<String> warnings = new ArrayList<>();
    if (disk != null) {
      disk.unavailableDirectories()
          .forEach(
              (directory, why) ->
                  warnings.add(
                      "cache_dir %s is unusable; nothing is cached there until it works: %s"
                          .formatted(directory, why)));
    }
    return warnings;
  }

  /** Returns the addresses of the memcached servers that are out of service. */
  List<String> memcachedDown() {
    return memcached.serversDown();
  }

  /** See {@link DataPath#drop}. */
  void drop(boolean memoryOnly) throws IOException {
    if (memoryOnly) {
      cache.dropMemory();
    } else {
      cache.dropAll();
    }
  }

  /** Frees cached data in memory that has not been used lately. Called periodically. */
  void trim() {
    if (trimsMemory && disk != null) {
      memory.clearIfUnused(disk.lastKnownBytesMax());
    }
  }

  void register(MountMetricsRegistrar statistics) {
    statistics.register(cache);
    statistics.register(disk);
    statistics.register(memcached);
  }

  @Override
  public void close() {
    cache.close();
  }

  private static List<WeightedMemcachedAddress> members(List<CacheServer> servers) {
    return servers.stream()
        .map(
            server ->
                new WeightedMemcachedAddress(
                    server.getHost(),
                    server.getPort(),
                    WeightedMemcachedAddress.weightOf(server.getWeight())))
        .toList();
  }
}
