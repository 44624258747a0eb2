package io.curvefs.client.mount;

import io.curvefs.cache.CacheMissBlockLoader;
import io.curvefs.cache.WarmupCacheAccess;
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
import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.client.file.FileDataListener;
import io.curvefs.client.file.FileIoProvider;
import io.curvefs.client.file.object.BlockSinkProvider;
import io.curvefs.client.file.object.BucketBlockLoader;
import io.curvefs.client.file.object.ImportedBlockLoader;
import io.curvefs.client.file.object.ObjectFileIoProvider;
import io.curvefs.client.file.writeback.Writeback;
import io.curvefs.client.file.writeback.journal.JournalSet;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.mount.options.DiskCacheOptions.CachePopulation;
import io.curvefs.client.mount.options.MemoryBudget;
import io.curvefs.client.mount.options.MountOptions;
import io.curvefs.client.state.MountState;
import io.curvefs.client.throttle.ByteRateLimiter;
import io.curvefs.objectstore.JournalClaimingObjectStore;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.TrackedObjectStore;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.objectstore.s3.SourceBuckets;
import io.curvefs.proto.CacheServer;
import io.curvefs.proto.FileSystem;
import io.curvefs.runtime.metrics.CpuPressure;
import io.curvefs.runtime.time.WallClock;
import io.curvefs.slice.Sites;
import io.micrometer.core.instrument.MeterRegistry;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ScheduledExecutorService;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The data path for files stored as objects in a bucket and read through the cache tiers.
 * Thread-safe.
 */
final class ObjectDataPath implements DataPath {
  private static final Logger log = LoggerFactory.getLogger(ObjectDataPath.class);

  /**
   * Added to the object store timeout when waiting for pages, because other requests may hold their
   * pages for that long.
   */
  private static final Duration PAGE_WAIT_MARGIN = Duration.ofSeconds(10);

  /** How long a successor waits for its site's endpoint before it serves without it. */
  private static final Duration SUCCESSOR_CHECK_MAX = Duration.ofSeconds(3);

  /** In the order in which they were opened. */
  private final Deque<AutoCloseable> resources = new ArrayDeque<>();

  private final Supplier<FileSystem> fileSystem;
  private final Supplier<S3Location> location;
  private final ObjectStore objects;
  private final SiteReplicaReader replica;
  private final BucketBlockLoader bucket;
  private final @Nullable DiskTier disk;
  private final MemcachedTier memcached;
  private final MemoryTier memory;

  /** Whether unused blocks may leave the memory: only if the user has not set its size. */
  private final boolean trimsMemory;

  private final boolean hasVolatileJournal;
  private final List<String> journalWarnings;
  private final TieredBlockCache cache;
  private final ObjectFileIoProvider data;

  /**
   * Opens the data path to the file system's bucket.
   *
   * @param progress called periodically while a large write-back journal is being read
   * @throws IOException with a one-line message that names the problem and the fix
   */
  ObjectDataPath(
      NamespaceClient namespace,
      MetaClient meta,
      Path mountPoint,
      MountOptions options,
      MemoryBudget budget,
      DirtyMemoryLimiter writeBuffer,
      FileDataListener listener,
      Runnable progress)
      throws IOException {
    this.fileSystem = meta::fileSystem;
    FileSystem fileSystem = this.fileSystem.get();
    UUID uuid = UUID.fromString(fileSystem.getUuid());
    PagePool pool = writeBuffer.pool();
    boolean opened = false;
    try {
      this.location = locate(meta, options);
      this.replica =
          opened(
              new SiteReplicaReader(
                  this.fileSystem, options.site(), limits(options), InstantSource.system()));
      ObjectStore primary =
          TrackedObjectStore.following(
              S3ObjectStore.open(location, limits(options)).reissuingBlockPuts(),
              location,
              meta.runningWork());
      ThrottledObjectStore store =
          opened(
              new ThrottledObjectStore(
                  options.site() == null
                      ? primary
                      : new ReplicaReadingObjectStore(primary, replica),
                  ByteRateLimiter.of(options.uploadBytesPerSecond()),
                  ByteRateLimiter.of(options.downloadBytesPerSecond())));
      JournalOpener opener =
          new JournalOpener(options, fileSystem, mountPoint, this::evictableBytesOn, progress);
      JournalSet journals = opener.open();
      this.journalWarnings = opener.warnings();
      this.hasVolatileJournal = opener.isVolatile();
      this.objects =
          journals == null
              ? store
              : opened(
                  new JournalClaimingObjectStore(
                      store, uuid.toString(), journals.names(), journals::isDrained));
      boolean atSite = options.site() != null;
      DownloadLeases.Timeouts leases =
          atSite ? DownloadLeases.Timeouts.DISTANT : DownloadLeases.Timeouts.DEFAULTS;
      Runtime host = Runtime.getRuntime();
      MemcachedOptions shared =
          MemcachedOptions.forHost(uuid, host.maxMemory(), host.availableProcessors());
      this.memcached = new MemcachedTier(shared, pool, leases);
      Duration pageWaitMax = options.objectStoreMax().plus(PAGE_WAIT_MARGIN);
      DiskTierOptions onDisk = options.diskCache().tier(uuid, budget.diskQueueBytes(), pageWaitMax);
      RemovedFiles removed = inodes -> meta.reads().unlinked(inodes, RemovedFiles.TIMEOUT);
      memcached.findRemovedFilesWith(inode -> removed.among(Set.of(inode)).contains(inode));
      this.disk =
          onDisk == null ? null : DiskTier.open(onDisk, pool, InstantSource.system(), removed);
      this.bucket = opened(new BucketBlockLoader(namespace, meta, objects, WallClock.SYSTEM));
      CacheMissBlockLoader source =
          store.throttleImports(
              new ImportedBlockLoader(
                  meta,
                  opened(
                      new SourceBuckets(
                          this.fileSystem,
                          limits(options),
                          store.metrics(),
                          options.sourcePolicy())),
                  journals == null ? bucket : Writeback.source(journals, bucket)));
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
      this.cache =
          opened(new TieredBlockCache(pool, memory, disk, memcached, source, tiers, saves));
      if (journals != null) {
        opened(journals); // closed after its writers, and before the cache, whose threads read it
      }
      if (options.memcached()) {
        meta.onCacheKey(key -> memcached.signWith(key, OpenSslGcmTagCalculator.fastest()));
        meta.onCacheServers(servers -> memcached.setServers(members(servers)));
      }
      BlockSinkProvider.SinkProviderFactory places =
          journals == null
              ? BlockSinkProvider.BUCKET
              : Writeback.over(
                  journals,
                  CpuPressure.ofThisProcess()::isHigh,
                  options.writeback().deadline(),
                  budget.transferBytes() / 4 * 3);
      this.data =
          opened(
              new ObjectFileIoProvider(
                  namespace,
                  meta,
                  bucket,
                  cache,
                  writeBuffer,
                  WallClock.SYSTEM,
                  COMMIT_AGE,
                  listener,
                  places));
      opened = true;
    } finally {
      if (!opened) {
        close();
      }
    }
  }

  /** Returns 0 while the journal is being opened, which precedes the disk cache. */
  private long evictableBytesOn(long device) {
    return disk == null ? 0 : disk.evictableBytesOn(device);
  }

  @Override
  public boolean hasVolatileJournal() {
    return hasVolatileJournal;
  }

  private <T extends AutoCloseable> T opened(T resource) {
    resources.push(resource);
    return resource;
  }

  @Override
  public String location() {
    return display(location.get());
  }

  @Override
  public FileIoProvider fileIoProvider() {
    return data;
  }

  @Override
  public List<String> warnings() {
    List<String> warnings = new ArrayList<>(journalWarnings);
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

  @Override
  public List<String> memcachedDown() {
    return memcached.serversDown();
  }

  @Override
  public WarmupCacheAccess tiers() {
    return cache.tiers();
  }

  @Override
  public void drop(boolean memoryOnly) throws IOException {
    bucket.dropWritten();
    if (memoryOnly) {
      cache.dropMemory();
    } else {
      cache.dropAll();
    }
  }

  @Override
  public void trimCache() {
    if (trimsMemory && disk != null) {
      memory.clearIfUnused(disk.lastKnownBytesMax());
    }
  }

  @Override
  public void register(MeterRegistry registry) {
    MountMetricsRegistrar statistics = new MountMetricsRegistrar(registry);
    statistics.register(objects.metrics());
    statistics.register(replica);
    statistics.register(cache);
    statistics.register(data.smallWrites(), bucket);
    statistics.register(disk);
    statistics.register(memcached);
  }

  @Override
  public void close() {
    while (!resources.isEmpty()) {
      AutoCloseable next = resources.pop();
      try {
        next.close();
      } catch (Exception e) { // still close the remaining resources
        log.warn("closing {} failed", next, e);
      }
    }
  }

  private static S3ConnectionLimits limits(MountOptions options) {
    return S3ConnectionLimits.forMount().withTotalTimeout(options.objectStoreMax());
  }

  /** Returns the location of the bucket, which follows changes to the file system and the site. */
  private Supplier<S3Location> locate(MetaClient meta, MountOptions options) throws IOException {
    String site = options.site();
    Supplier<S3Location> found;
    if (meta.state().origin() == MountState.Origin.MOUNT) {
      found = checkedLocation(fileSystem, options);
    } else if (site == null) { // a successor must serve through an outage
      found = new BucketLocationSupplier(fileSystem);
    } else {
      SiteBucketLocation atSite = new SiteBucketLocation(fileSystem, site);
      atSite.tryRefresh(at -> checkBucket(fileSystem.get(), at, SUCCESSOR_CHECK_MAX));
      found = atSite;
    }
    if (found instanceof SiteBucketLocation atSite) {
      ScheduledExecutorService thread = meta.scheduler().newScheduledPool("site", 1);
      resources.push(thread::shutdownNow);
      SiteBucketLocation.MarkerCheck check =
          at -> checkBucket(fileSystem.get(), at, options.startMax());
      atSite.follow(check, thread);
      meta.onSettings(() -> CompletableFuture.runAsync(() -> atSite.tryRefresh(check), thread));
    }
    return found;
  }

  /** Returns the location of the bucket after finding the file system there. */
  static Supplier<S3Location> checkedLocation(Supplier<FileSystem> fileSystem, MountOptions options)
      throws IOException {
    SiteBucketLocation.MarkerCheck check =
        at -> checkBucket(fileSystem.get(), at, options.startMax());
    Supplier<S3Location> home = new BucketLocationSupplier(fileSystem);
    String site = options.site();
    if (site == null || Sites.require(fileSystem.get(), site).getEndpoint().isEmpty()) {
      check.run(home.get());
    }
    if (site == null) {
      return home;
    }
    SiteBucketLocation atSite = new SiteBucketLocation(fileSystem, site);
    atSite.refresh(check);
    return atSite;
  }

  /** Finds the marker object, which proves that the bucket is the right one and is readable. */
  private static void checkBucket(FileSystem fileSystem, S3Location location, Duration timeout)
      throws IOException {
    String marker = ObjectKeys.marker(fileSystem.getUuid());
    try (ObjectStore check =
        S3ObjectStore.open(location, S3ConnectionLimits.forMount().withTotalTimeout(timeout))) {
      if (check.find(marker).isEmpty()) {
        throw new IOException(
            ("bucket %s has no objects of file system '%s' (%s): check whether it was emptied"
                    + " or is a different bucket with the same name")
                .formatted(display(location), fileSystem.getName(), marker));
      }
    } catch (ObjectStoreException e) {
      throw new IOException(
          "the bucket of file system '%s' cannot be used: %s"
              .formatted(fileSystem.getName(), e.getMessage()),
          e);
    }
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

  private static String display(S3Location location) {
    return location.endpoint() + "/" + location.bucket();
  }
}
