package io.curvefs.client.mount;

import io.curvefs.cache.CacheMissBlockLoader;
import io.curvefs.cache.page.PagePool;
import io.curvefs.client.activity.MountTroubleTracker;
import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.client.file.FileDataListener;
import io.curvefs.client.file.FileIoProvider;
import io.curvefs.client.file.WriteBackBacklogStats;
import io.curvefs.client.file.object.BlockSinkProvider;
import io.curvefs.client.file.object.BucketBlockLoader;
import io.curvefs.client.file.object.ImportedBlockLoader;
import io.curvefs.client.file.object.ObjectFileIoProvider;
import io.curvefs.client.file.writeback.Writeback;
import io.curvefs.client.file.writeback.journal.JournalSet;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.mount.options.MemoryBudget;
import io.curvefs.client.mount.options.MountOptions;
import io.curvefs.client.state.MountState;
import io.curvefs.client.tree.compact.CompactionStorage;
import io.curvefs.id.SliceId;
import io.curvefs.objectstore.JournalClaimingObjectStore;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.TrackedObjectStore;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.objectstore.s3.SourceBuckets;
import io.curvefs.proto.FileSystem;
import io.curvefs.runtime.flow.ByteRateLimiter;
import io.curvefs.runtime.metrics.CpuPressure;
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
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ScheduledExecutorService;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The data path for files stored as objects in a bucket and read through the cache tiers.
 * Thread-safe.
 */
final class ObjectDataPath implements DataPath {
  private static final Logger log = LoggerFactory.getLogger(ObjectDataPath.class);

  /** How long a successor waits for its site's endpoint before it serves without it. */
  private static final Duration SUCCESSOR_CHECK_MAX = Duration.ofSeconds(3);

  /** In the order in which they were opened. */
  private final Deque<AutoCloseable> resources = new ArrayDeque<>();

  private final Supplier<FileSystem> fileSystem;
  private final Supplier<S3Location> location;
  private final ObjectStore objects;
  private final SiteReplicaReader replica;
  private final BucketBlockLoader bucket;
  private final SourceBuckets sources;
  private final boolean hasVolatileJournal;
  private final List<String> journalWarnings;
  private final MountCaches caches;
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
          new JournalOpener(
              options, fileSystem, mountPoint, this::evictableBytesOn, meta.clock(), progress);
      JournalSet journals = opener.open();
      this.journalWarnings = opener.warnings();
      this.hasVolatileJournal = opener.isVolatile();
      this.objects =
          journals == null
              ? store
              : opened(
                  new JournalClaimingObjectStore(
                      store, uuid.toString(), journals.names(), journals::isDrained));
      this.bucket = opened(new BucketBlockLoader(namespace, meta, objects, meta.clock()));
      this.sources =
          opened(
              new SourceBuckets(
                  this.fileSystem, limits(options), store.metrics(), options.sourcePolicy()));
      CacheMissBlockLoader source =
          store.throttleImports(
              new ImportedBlockLoader(
                  meta, sources, journals == null ? bucket : Writeback.source(journals, bucket)));
      this.caches = opened(new MountCaches(namespace, meta, options, budget, pool, source));
      if (journals != null) {
        opened(journals); // closed after its writers, and before the cache, whose threads read it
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
                  caches.blocks(),
                  writeBuffer,
                  meta.clock(),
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
    return caches == null ? 0 : caches.evictableBytesOn(device);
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
    warnings.addAll(caches.warnings());
    return warnings;
  }

  @Override
  public Optional<String> waitCause() {
    return objects.metrics().failedAttempt().cause();
  }

  @Override
  public Optional<String> storeProblem() {
    if (objects.metrics().outageSeconds() > 0) {
      return waitCause().or(() -> Optional.of("it does not respond: check it and the network"));
    }
    return fileIoProvider()
        .backlog()
        .staged()
        .filter(staged -> staged.oldest().compareTo(MountTroubleTracker.STALL) >= 0)
        .map(WriteBackBacklogStats::failure);
  }

  @Override
  public MountCaches caches() {
    return caches;
  }

  @Override
  public CompactionStorage compactionStorage() {
    return new CompactionStorage(
        objects, sources::read, session -> new SliceId(data.sliceUploader().reserveSliceIds(1)));
  }

  @Override
  public void drop(boolean memoryOnly) throws IOException {
    bucket.dropWritten();
    caches.drop(memoryOnly);
  }

  @Override
  public void register(MeterRegistry registry) {
    MountMetricsRegistrar statistics = new MountMetricsRegistrar(registry);
    statistics.register(objects.metrics());
    statistics.register(replica);

    statistics.register(data.smallWrites(), bucket);
    caches.register(statistics);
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

  private static String display(S3Location location) {
    return location.endpoint() + "/" + location.bucket();
  }
}
